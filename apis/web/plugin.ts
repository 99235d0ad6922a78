import type { Registry } from 'prom-client';
import type { Pool } from '../../db/pool.ts';
import type { AttemptRecord } from '../../messages/attempt-record.ts';
import type { AnyKind, Kinds, Query } from '../../messages/message-kind.ts';
import { pluginsOf } from '../../messages/plugin.ts';
import type { QueueNotice, QueueReport } from '../../rabbitmq/foreign/report.ts';
import type { Hazard } from '../../rabbitmq/hazards/hazard.ts';
import { rememberingAll } from '../../runtime/remembering.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { ApiDescription } from '../http/documentation.ts';
import type { HttpServer } from '../http/http-server.ts';
import type { PageAdditions } from '../pages/markup.ts';
import type { Accept } from './accept.ts';
import type { SourceListing } from './balance/unaccounted.ts';
import type { LetterEditor } from './desk/editor.ts';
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
  /** Returns undefined unless the plugin sends the letters of this kind back to another program. */
  foreignLetters?(kind: AnyKind, env: NodeJS.ProcessEnv, kinds: Kinds): ForeignLetters | undefined;
}

/** The asynchronous members reject with `Unavailable` if a server is down. */
export interface ForeignLetters extends LetterEditor {
  check: RedriveChecker;
  /** Lists the queues that an operator can choose, as far as we can see them. */
  targets(): Promise<string[]>;
  /** Resolves with why an operator cannot choose this queue, and with the remedy. */
  faultOfTarget(queue: string): Promise<string | undefined>;
  /** Returns the body with which a letter goes to this queue in the redrive that begins `cycle`, or undefined if it cannot be sent. */
  redirect(envelope: unknown, queue: string, cycle: number): Buffer | undefined;
}

/**
 * Takes a parsed body, and says where a redrive would send it, or why it would stay dead. A brief check skips the permissions, because
 * probing them leaves errors in the broker's log. `to` is the queue that an operator has chosen, and `candidates` are those that the
 * evidence leaves open. Rejects if a server is unavailable.
 */
export type RedriveChecker = (
  body: unknown,
  options: { isCanary?: boolean; isBrief?: boolean; to?: string | undefined },
) => Promise<
  { refusal: string; candidates?: string[] } | { queue: string; consumers: number | null; hazards: Hazard[] }
>;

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
  queue?: { name: string; inspect: QueueInspector; sendsBack?: boolean };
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

/** Returns a function that finds a kind's `foreignLetters` by its name, and remembers them. */
export const foreignLettersIn = (kinds: Kinds, env: NodeJS.ProcessEnv | undefined) =>
  rememberingAll(async (name: string) => {
    const kind = kinds.get(name);
    return (
      kind && env && (await webPartsOf(kinds)).map((part) => part.foreignLetters?.(kind, env, kinds)).find(Boolean)
    );
  });

export const receivingSourcesOf = async (kinds: Kinds): Promise<ReceivingSource[]> =>
  (await webPartsOf(kinds)).flatMap((part) => part.sources?.(kinds) ?? []);
