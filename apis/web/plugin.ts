import type { Registry } from 'prom-client';
import type { Pool } from '../../db/pool.ts';
import type { AttemptRecord } from '../../messages/attempt-record.ts';
import type { Kinds, Query } from '../../messages/message-kind.ts';
import { pluginsOf } from '../../messages/plugin.ts';
import type { QueueNotice, QueueReport } from '../../rabbitmq/foreign/report.ts';
import type { Hazard } from '../../rabbitmq/hazards/hazard.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { ApiDescription } from '../http/documentation.ts';
import type { HttpServer } from '../http/http-server.ts';
import type { PageAdditions } from '../pages/markup.ts';
import type { Accept } from './accept.ts';
import type { SourceListing } from './balance/unaccounted.ts';
import type { Audience } from './feed/attempts.ts';
import type { ListContent } from './feed/messages.ts';
import type { SignUp } from './access/routes.ts';
import type { AddedDetails } from './messages/details.ts';
import type { Services } from './services.ts';
import type { AddedTotals } from './totals/shown.ts';

/** @internal */
declare module '../../messages/plugin.ts' {
  interface Plugin {
    /** Loads the plugin's server-side additions to the web process. Its browser scripts hook into a page through that page's `extension.js`. */
    web?: () => Promise<WebPart>;
  }
}

/** The routes, pages and hooks that a plugin adds to the web process. */
export interface WebPart {
  /** OpenAPI tags for the plugin's routes, and an optional override for the document title. */
  api?: Partial<Pick<ApiDescription, 'title' | 'tags'>>;
  routes?(app: HttpServer, context: RouteContext): void;
  pages?(kinds: Kinds): PageAdditions;
  /** Returns a callback that loads the plugin's feed lists, keyed by name. The callback runs whenever the totals change. */
  feed?(pool: Pool): () => Promise<Record<string, ListContent>>;
  /** Returns a task that shows the feed those attempts of the plugin that have no records. */
  feedTask?(context: FeedContext): Task;
  details?: AddedDetails;
  totals?: AddedTotals;
  /** Returns the fields that the plugin adds to an attempt in the feed. */
  attemptFields?: (record: AttemptRecord) => object;
  /** Lets the balance list the rows in the plugin's sources. */
  sourceListing?: SourceListing;
  /** Declares the sources that the plugin receives from, so that they appear in the balance before any message arrives. */
  sources?(kinds: Kinds): readonly ReceivingSource[];
  /** Rejects if a server is unavailable. */
  noticesOfQueues?(kinds: Kinds, env: NodeJS.ProcessEnv, pool: Pool): Promise<QueueNotice[]>;
  /** The function that this returns describes the feeders of these dead-letter queues, and the `named` queues. */
  describeQueues?(
    kinds: Kinds,
    env: NodeJS.ProcessEnv,
  ): (deadLetterQueues: readonly string[], named: readonly string[]) => Promise<QueueFacts[]>;
}

/** Rejects if the broker is unavailable. */
export type QueueInspector = (env: NodeJS.ProcessEnv, pool: Pool) => Promise<QueueReport[]>;

/** The broker's view of a queue. The counts are null without the management API. */
export interface QueueFacts {
  queue: string;
  consumers: number | null;
  backlog: number | null;
  /** The dead-letter queues that it feeds, among those that were asked for. */
  deadLetterQueues: string[];
  hazards: Hazard[];
}

export interface ReceivingSource {
  source: string;
  by: 'webhook' | 'queue';
  queue?: { name: string; url?: string | undefined; inspect: QueueInspector; sendsBack?: boolean };
}

export type FeedContext = Audience & Pick<Services, 'pool' | 'maxAttempts'> & Pick<Task, 'isIdle'>;

export interface RouteContext extends Pick<
  Services,
  'kinds' | 'lanes' | 'pool' | 'guard' | 'attemptLog' | 'logger' | 'tickets' | 'metrics' | 'tracing'
> {
  registry: Registry;
  accept: Accept;
  /** Runs queries in the destination. They behave like those sent through a handler's `query`. Rejects with an `ApiError` on database errors. */
  query: <T>(work: (query: Query) => T | Promise<T>) => Promise<T>;
  signUp: SignUp;
}

export const webPartsOf = (kinds: Kinds): Promise<WebPart[]> =>
  Promise.all(pluginsOf(kinds).flatMap(({ web }) => web?.() ?? []));

export const receivingSourcesOf = async (kinds: Kinds): Promise<ReceivingSource[]> =>
  (await webPartsOf(kinds)).flatMap((part) => part.sources?.(kinds) ?? []);
