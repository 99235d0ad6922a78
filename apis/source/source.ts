// The interface between a source and its process. `attached.ts` implements it for attached tables, and a plugin can bring its own.
import type { Registry } from 'prom-client';
import type { Static, TObject, TProperties } from 'typebox';
import type { Pool } from '../../db/pool.ts';
import type { Closers } from '../../runtime/lifecycle.ts';
import type { rabbitmqSettings, sourceSettings } from '../../runtime/settings.ts';
import type { ApiDescription } from '../http/documentation.ts';
import type { HttpServer } from '../http/http-server.ts';
import type { SourceDatabase } from './database.ts';
import type { SourceContext, SourceInlet } from '../../tables/read/inlet.ts';
import type { Lease } from './lease.ts';
import type { Polling, Publishing } from './publishing.ts';
import type { OpenedTables } from '../../tables/read/tables.ts';

/** @internal */
declare module '../../messages/plugin.ts' {
  interface PluginSource {
    load: () => Promise<OpenSource>;
  }
}

export interface Source extends Polling {
  inlet: SourceInlet;
  /** Returns the source's current tables. The result may be cached briefly. */
  openTables: () => Promise<OpenedTables>;
  /** The lanes to which the source publishes. */
  usedLanes: readonly string[];
  /** Creates what is missing in its database, or rejects with the reason why the database cannot be used yet. */
  prepare: () => Promise<unknown>;
  /** Whether the source publishes continuously if the setting `PUBLISH` is not given. */
  isContinuous: boolean;
  /** Without a lease, several processes may publish at the same time. That only causes duplicates, which consumers ignore. */
  lease?: Lease | undefined;
  api: OwnApi;
  /** Ends the work for which requests may be waiting. It is called before the HTTP server closes. */
  stop?: () => Promise<void>;
}

export type OpenSource = (
  context: SourceContext & {
    /** The source reads the settings of its plugin from here. They have been checked. */
    env: NodeJS.ProcessEnv;
    settings: Static<TObject<typeof sourceSettings & typeof rabbitmqSettings>>;
    registry: Registry;
    closers: Closers;
  },
) => Source;

/** The routes and fields that a source adds to the common API. */
export interface OwnApi extends Pick<ApiDescription, 'description' | 'tags'> {
  routes: (app: HttpServer, services: SourceServices) => Promise<void> | void;
  /** Replaces fields in the answer of `GET /v0/process`. */
  status?: { fields: TProperties; read: () => Promise<object> };
  /** Lets `verify` read a digest of each column. This is only safe if the source's routes expose the values anyway. */
  revealsColumns?: boolean;
}

/** Dependencies of the routes of a source. */
export interface SourceServices extends Pick<Source, 'inlet' | 'openTables' | 'lease' | 'api'> {
  system: string;
  pool: Pool;
  database: SourceDatabase;
  publishing: Publishing;
  /** How many seconds the oldest change of each table has been waiting. */
  lags?: ReadonlyMap<string, number>;
  /** `RABBITMQ_PREFIX`, which the web process compares with its own. */
  prefix?: string;
}
