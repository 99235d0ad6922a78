import type { Registry } from 'prom-client';
import type { Pool } from '../../db/pool.ts';
import type { AnyKind, Kinds, Query } from '../../messages/message-kind.ts';
import { pluginsOf } from '../../messages/plugin.ts';
import type { ApiDescription } from '../http/documentation.ts';
import type { HttpServer } from '../http/http-server.ts';
import type { PageAdditions } from '../pages/markup.ts';
import type { Accept } from './accept.ts';
import type { SourceListing } from './balance/unaccounted.ts';
import type { ListContent } from './feed/messages.ts';
import type { SignUp } from './access/routes.ts';
import type { AddedDetails } from './messages/details.ts';
import type { Services } from './services.ts';

/** @internal */
declare module '../../messages/plugin.ts' {
  interface Plugin {
    /** Loads the plugin's routes, pages and feed lists. Its scripts register with each page's `extension.js` in `apis/pages/browser/`. */
    web?: () => Promise<WebPart>;
  }
}

/** The routes, pages and hooks that a plugin adds to the web process. */
export interface WebPart {
  /** The tags of its routes in the OpenAPI document, and optionally another title for the document. */
  api?: Partial<Pick<ApiDescription, 'title' | 'tags'>>;
  routes?(app: HttpServer, context: RouteContext): void;
  pages?(kinds: Kinds): PageAdditions;
  /** Returns a function that reads the plugin's lists for the feed, by name. It is called whenever the totals have changed. */
  feed?(pool: Pool): () => Promise<Record<string, ListContent>>;
  details?: AddedDetails;
  /** Replaces `/v0/messages` in the `Location` of accepted requests. */
  messagePath?: string;
  /** Lists the rows of the plugin's sources for the balance. */
  sourceListing?: SourceListing;
  /** The sources whose messages the plugin receives, so that the balance lists them before their first message. */
  sources?(kinds: Kinds): readonly ReceivingSource[];
  /**
   * Returns a function for one dry run, if the plugin can tell in advance why a dead letter of this kind would stay dead. That function takes a parsed
   * body, and rejects if a server is unavailable.
   */
  checkRedrive?(kind: AnyKind, env: NodeJS.ProcessEnv): ((body: unknown) => Promise<string | undefined>) | undefined;
}

export interface ReceivingSource {
  source: string;
  by: 'webhook' | 'queue';
  queue?: {
    name: string;
    /** Counts the ready messages. Rejects if the broker is unavailable or refuses. */
    readBacklog(env: NodeJS.ProcessEnv): Promise<number | 'missing' | 'unsupported'>;
  };
}

export interface RouteContext extends Pick<
  Services,
  'kinds' | 'lanes' | 'pool' | 'guard' | 'attemptLog' | 'logger' | 'tickets' | 'metrics' | 'tracing'
> {
  registry: Registry;
  accept: Accept;
  /** Runs statements in the destination, in a session like that of a handler. Rejects with an `ApiError` if the database fails. */
  query: <T>(work: (query: Query) => T | Promise<T>) => Promise<T>;
  signUp: SignUp;
}

export const webPartsOf = (kinds: Kinds): Promise<WebPart[]> =>
  Promise.all(pluginsOf(kinds).flatMap(({ web }) => web?.() ?? []));

export const receivingSourcesOf = async (kinds: Kinds): Promise<ReceivingSource[]> =>
  (await webPartsOf(kinds)).flatMap((part) => part.sources?.(kinds) ?? []);
