// The interface between a source and its process. `attached.ts` implements it for attached tables, and plugins can provide their own.
import type { Registry } from 'prom-client';
import type { Static, TObject, TProperties } from 'typebox';
import type { Pool } from '../../db/pool.ts';
import type { Closers } from '../../runtime/lifecycle.ts';
import type { rabbitmqSettings, sourceSettings } from '../../runtime/settings.ts';
import type { ProcessReport } from '../../runtime/reports.ts';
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
  /** The lanes this source publishes to. */
  usedLanes: readonly string[];
  /** Creates any missing database objects. Rejects if the database is not usable yet. */
  prepare: () => Promise<unknown>;
  /** Whether to publish continuously when `PUBLISH` is unset. */
  isContinuous: boolean;
  /** Lets only one process publish at a time. It is optional, because concurrent publishing only causes duplicates, which consumers ignore. */
  lease?: Lease | undefined;
  api: OwnApi;
  /** Stops long-running work that open requests may be waiting for, so that the HTTP server can close. */
  stop?: () => Promise<void>;
}

export type OpenSource = (
  context: SourceContext & {
    /** Contains the plugin's settings, which have already been validated. */
    env: NodeJS.ProcessEnv;
    settings: Static<TObject<typeof sourceSettings & typeof rabbitmqSettings>>;
    registry: Registry;
    closers: Closers;
  },
) => Source;

/** The routes and fields that a source adds to the common API. */
export interface OwnApi extends Pick<ApiDescription, 'description' | 'tags' | 'examples'> {
  routes: (app: HttpServer, services: SourceServices) => Promise<void> | void;
  /** Overrides fields in the `GET /v0/process` response. */
  status?: { fields: TProperties; read: () => Promise<object> };
  /** Lets `verify` read a digest of each column. This is only safe if the source's routes expose the values anyway. */
  revealsColumns?: boolean;
}

export interface SourceServices extends Pick<Source, 'inlet' | 'openTables' | 'lease' | 'api'> {
  system: string;
  pool: Pool;
  database: SourceDatabase;
  publishing: Publishing;
  /** Maps each table to the age of its oldest unpublished change, in seconds. */
  lags?: ReadonlyMap<string, number>;
  /** The source's `RABBITMQ_PREFIX`, reported so that the web process can detect a mismatch. */
  prefix?: string;
  /** The API repeats the process's report, because the source may be unable to send it through the broker. */
  report?: () => ProcessReport | undefined;
}
