import Type, { type Static } from 'typebox';
import { AttemptEvent, named, nullable, OutcomeCounts, strict, Time, Totals } from '../schemas.ts';

/** Schemas for the JSON frames on `/ws`. They are documented in `docs/events.md#live-feed`, and a test keeps that page in sync. */
const place = {
  copy_id: Type.String({ description: 'Identifies the process that sends the feed. Changes with every restart.' }),
  seq: Type.Integer({
    minimum: 0,
    description: 'Increases by one with each delta. A snapshot has the number of the last delta.',
  }),
};

/** Maximum length of a title in UTF-16 units. */
export const FEED_NAME_LENGTH = 240;
/** Maximum number of attempts in a snapshot and in a delta. */
export const SNAPSHOT_ATTEMPTS = 50;
export const DELTA_ATTEMPTS = 20;

const Connection = named('Connection', {
  state: Type.Enum(['up', 'away', 'connecting'], { description: 'connecting: not known yet, right after the start.' }),
  since: Time('When it entered this state'),
});

/** Totals and lists go stale during a destination outage. Attempts and rates go stale during a broker outage. */
const Connections = named('Connections', { endput: Connection, broker: Connection });

const perSecond = { succeeded: Type.Number(), retrying: Type.Number(), dead: Type.Number() };
/** Attempts per second. */
const Rates = named('Rates', {
  over_seconds: Type.Number({ description: 'The period over which the rates are measured.' }),
  outcomes: Type.Object(perSecond),
  from_retry: Type.Number({ description: 'Retries: attempt 2 and later ones.' }),
  sources: Type.Array(
    Type.Object({
      source: Type.String(),
      ...perSecond,
      first_attempts: Type.Number({ description: 'Messages that are new from the source: attempt 1 of cycle 0.' }),
    }),
    { description: 'The busiest sources of this period, at most 20.' },
  ),
});

const Bucket = named('Bucket', {
  at: Time('Start of the period'),
  ...OutcomeCounts.properties,
  ended_early: Type.Optional(
    Type.Integer({ description: 'Of those that succeeded: messages that ended before their last step.' }),
  ),
});
export type Bucket = Static<typeof Bucket>;

const Queues = named('Queues', {
  primary_ready: nullable(
    Type.Integer(),
    'Messages ready in all lanes, which include primary_queue. Null if the broker is unavailable.',
  ),
});

/** A list maintained by a plugin. The list's name is used as its field name in frames. */
export interface FeedList {
  /** The keys of all items, in the sequence in which they are shown. */
  keys: string[];
  /** All fields of the items that are new in the list or have changed. */
  changed: { key: string }[];
  /** The number of all items, including those that are not in the list. */
  count: number;
}

export interface ListContent {
  items: readonly { key: string }[];
  count: number;
}

export const Snapshot = named('Snapshot', {
  type: Type.Literal('snapshot'),
  ...place,
  at: Type.String({ description: 'ISO 8601, UTC.' }),
  because: Type.Enum(['first', 'other_copy', 'missed_too_much'], {
    description:
      'first: no `resume` in the hello. other_copy: `resume` names another process. missed_too_much: it is too old.',
  }),
  max_attempts: Type.Integer({ description: 'Setting MAX_ATTEMPTS, for display as "attempt 2 of 5".' }),
  connections: Connections,
  totals: nullable(Totals, 'Null until the totals were read for the first time.'),
  attempts: Type.Array(AttemptEvent, {
    maxItems: SNAPSHOT_ATTEMPTS,
    description: 'The latest attempts, newest first.',
  }),
  rates: Rates,
  history: Type.Object({
    bucket_seconds: Type.Number(),
    buckets: Type.Array(Bucket, { description: 'Oldest first, without gaps. The last one is complete.' }),
  }),
  queues: Queues,
});
export type Snapshot = Static<typeof Snapshot>;

/** The changes since the previous frame. Omitted fields are unchanged. */
export const Delta = named('Delta', {
  type: Type.Literal('delta'),
  ...place,
  at: Type.String({ description: 'ISO 8601, UTC.' }),
  connections: Type.Optional(Connections),
  totals: Type.Optional(Totals),
  attempts: Type.Optional(
    Type.Object({
      list: Type.Array(AttemptEvent, { maxItems: DELTA_ATTEMPTS, description: 'Newest first.' }),
      sampled: Type.Object({
        shown: Type.Integer({ description: 'Length of the list.' }),
        of: Type.Integer({ description: 'Number of attempts that ended since the previous frame.' }),
      }),
      outcomes: OutcomeCounts,
    }),
  ),
  arrivals: Type.Optional(
    Type.Array(Type.Pick(AttemptEvent, ['message_id', 'kind', 'source', 'title', 'at']), {
      maxItems: DELTA_ATTEMPTS,
      description: 'New messages with several steps, as soon as their first step is finished.',
    }),
  ),
  rates: Type.Optional(Rates),
  buckets: Type.Optional(Type.Array(Bucket, { description: 'Newly completed bars of the chart, oldest first.' })),
  queues: Type.Optional(Queues),
});
export type Delta = Static<typeof Delta>;

/** The reply to a `hello` if the missed frames are still buffered. Those frames are sent next. */
export const Resumed = named('Resumed', {
  type: Type.Literal('resumed'),
  ...place,
  missed: Type.Integer({ description: 'Number of missed frames that follow immediately.' }),
});
export type ServerFrame = Snapshot | Delta | Static<typeof Resumed>;

/** The only frame that a client sends. */
export const Hello = strict('Hello', {
  type: Type.Literal('hello'),
  resume: Type.Optional(
    Type.Object(
      {
        copy_id: Type.String({ minLength: 1, maxLength: 100 }),
        seq: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
      },
      { additionalProperties: false, description: 'The last frame that the client received.' },
    ),
  ),
});
export type Hello = Static<typeof Hello>;

export const LARGEST_CLIENT_FRAME = 1_024;
/** How long a client has to send its hello, in milliseconds. */
export const HELLO_TIMEOUT = 10_000;
/** Minimum interval between deltas in milliseconds: 20 a second. */
export const SHORTEST_INTERVAL = 50;
/** Maximum interval between deltas in milliseconds. Empty deltas serve as keepalives. */
export const LONGEST_INTERVAL = 5_000;
/** Milliseconds between pings. A client that has not answered by the next ping is disconnected. */
export const PING_INTERVAL = 15_000;

/** How often to revalidate a client's login with `DESK_READING=private`, in milliseconds. */
export const LOGIN_CHECK_INTERVAL = 30_000;

/** WebSocket close codes. Codes of 4000 and above are specific to this feed. */
export const CLOSE_CODES = {
  /** The server is shutting down. Reconnect. */
  going_away: 1001,
  /** The client sent an invalid hello, or a second frame. */
  bad_frame: 4400,
  /** With `DESK_READING=private`: the login is no longer valid. Reconnect with a valid token. */
  login_ended: 4401,
  no_hello: 4408,
  /** The client reads too slowly. Reconnect. */
  too_slow: 4429,
} as const;
