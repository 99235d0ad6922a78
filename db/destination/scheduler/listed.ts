/** A message in a list of the desk. */
export interface ListedMessage {
  messageId: string;
  kind: string;
  source: string;
  /** The title in its row. Earlier releases only wrote one for dead letters and requests. */
  title: string | null;
  /** Only read if the row has no title, and null if it is large. */
  body: Buffer | null;
  acceptedAt: Date;
}

/** In bytes. A page has up to 200 messages, and their bodies are only read for a title. */
const LARGEST_BODY = 32 * 1024;

/** The columns of a `ListedMessage`, from `messages m`. */
export const LISTED_COLUMNS = `m.message_id as "messageId", m.kind, m.source, m.title, m.first_seen_at as "acceptedAt",
  (select b.body from ingestion.message_bodies b
    where m.title is null and b.message_id = m.message_id and octet_length(b.body) <= ${LARGEST_BODY}) as body`;

/** A position in a list that is sorted by time. `at` is in microseconds since 1970, as a string because a `Date` would round it. */
export interface TimePlace {
  at: string;
  messageId: string;
}

export const microsecondsOf = (time: string): string => `(extract(epoch from ${time}) * 1000000)::bigint::text`;

/** SQL that converts a parameter in microseconds to a timestamp. Null sorts before every time. */
export const timeAt = (parameter: string): string =>
  `coalesce(timestamptz 'epoch' + ${parameter}::float8 * interval '1 microsecond', '-infinity')`;

/** SQL for a page cursor, to compare with `(time, id)`. `valuesOf` returns its parameters `$1` and `$2`. */
export const AFTER = `(${timeAt('$1')}, $2::uuid)`;

export const valuesOf = (after: TimePlace | undefined): unknown[] => [
  after?.at ?? null,
  after?.messageId ?? '00000000-0000-0000-0000-000000000000',
];
