/** A message as listed on the desk. */
export interface ListedMessage {
  messageId: string;
  kind: string;
  source: string;
  /** The stored title, which a waiting message may lack. */
  title: string | null;
  /** Loaded only if there is no stored title. Null if the body exceeds `LARGEST_BODY`. */
  body: Buffer | null;
  acceptedAt: Date;
}

/** In bytes. Kept small because a page has up to 200 messages, and bodies are only needed to derive titles. */
const LARGEST_BODY = 32 * 1024;

/** The columns of a `ListedMessage`, from `messages m`. */
export const LISTED_COLUMNS = `m.message_id as "messageId", m.kind, m.source, m.title, m.first_seen_at as "acceptedAt",
  (select b.body from ingestion.message_bodies b
    where m.title is null and b.message_id = m.message_id and octet_length(b.body) <= ${LARGEST_BODY}) as body`;

/** A cursor for time-ordered lists. `at` is epoch microseconds, kept as a string because a `Date` would lose precision. */
export interface TimePlace {
  at: string;
  messageId: string;
}

export const microsecondsOf = (time: string): string => `(extract(epoch from ${time}) * 1000000)::bigint::text`;

/** SQL that converts an epoch-microseconds parameter to a timestamp. Null becomes '-infinity'. */
export const timeAt = (parameter: string): string =>
  `coalesce(timestamptz 'epoch' + ${parameter}::float8 * interval '1 microsecond', '-infinity')`;

/** SQL for a page cursor, to compare with `(time, id)`. `valuesOf` supplies `$1` and `$2`. */
export const AFTER = `(${timeAt('$1')}, $2::uuid)`;

export const valuesOf = (after: TimePlace | undefined): unknown[] => [
  after?.at ?? null,
  after?.messageId ?? '00000000-0000-0000-0000-000000000000',
];
