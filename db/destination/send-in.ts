// Sends messages in an application's transaction. See functions/send.sql for what happens in the destination.
import { randomUUID } from 'node:crypto';
import { BodyError, parseBody } from '../../messages/body.ts';
import { writeBody } from '../../messages/content.ts';
import { escapeUnicode, InvalidMessageError } from '../../messages/failure.ts';
import { exactNumber, writeJson } from '../../messages/json.ts';
import { timeOf, type When } from '../../messages/later.ts';
import { type AnyKind, firstNameOf } from '../../messages/message-kind.ts';
import { envelopeOf, idsOfKey, SEND_IN_SOURCE } from '../../messages/outgoing.ts';
import { placementOfBody } from '../../messages/placement.ts';
import { keptTitleOfBody } from '../../messages/title.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { faultOfOptions } from '../../runtime/options.ts';
import { bindClient, type QueryValue, type SqlClient, unknownClient } from '../foreign-client.ts';
import { grantsAdvice, lacksExecute } from '../schema/roles.ts';

/** The options of {@link sendIn}. */
export interface SendInOptions<Key = string> extends When {
  /**
   * An idempotency key. If a job of this kind already has the key, the call adds no job and returns that job's ID. For an array, pass a
   * function that returns the key of each entry.
   *
   * The key stays taken after the job has finished, until retention deletes the job. For a key that is free as soon as its job ends, use
   * the kind's option `unique`. Canceling a job also frees its key, and the next job with that key gets the same ID.
   *
   * A handler's `send`, `ingestion.send_job` and publishers without a `system` share these keys. However, a publisher cannot reuse the key
   * of a job that an operator has canceled.
   *
   * @defaultValue Each call adds a job.
   */
  key?: Key | undefined;
  /**
   * The W3C `traceparent` of the trace that the job continues. It is lost if the job goes through the outbox of a source database.
   *
   * @defaultValue The active OpenTelemetry span.
   */
  traceparent?: string | undefined;
}

/** The options of {@link sendIn} for an array. `key` must be a function of the entry, and `at` or `delay` can be one. */
export interface SendInArrayOptions<Entry> extends Omit<SendInOptions<(data: Entry) => string>, keyof When> {
  /** The time at which all jobs are due, or a function that returns it for each entry. Undefined means at once. */
  at?: When['at'] | ((data: Entry) => When['at']);
  /** How long all jobs wait, or a function that returns it for each entry. Undefined means at once. */
  delay?: When['delay'] | ((data: Entry) => When['delay']);
}
export type AnySendInOptions = { [Name in keyof SendInOptions]?: unknown };

/** The limit for all bodies of a call. They travel in one statement, so that the call is atomic even outside a transaction. */
export const MAX_BYTES = 64 * 1024 * 1024;
const TOO_LARGE = 'a call can send at most 64 MiB. Split the array';
/** Even without data, each body has an envelope of this size. */
const ENVELOPE_BYTES = JSON.stringify(envelopeOf({ id: randomUUID(), source: SEND_IN_SOURCE })).length;
export const MAX_ENTRIES = Math.floor(MAX_BYTES / ENVELOPE_BYTES);
/** Longer arrays are measured first, because validating them would block the process for seconds before they are refused. */
const LONG_ARRAY = 100_000;
/** The limit of `ingestion.send`, in bytes. */
export const LARGEST_IN_OUTBOX = 250_000;

/** Resolves with the IDs of the messages. Only an error of the database itself aborts the transaction. */
export async function sendThrough(
  client: SqlClient,
  kind: AnyKind,
  data: unknown,
  options: AnySendInOptions,
  traceparent: string | undefined,
): Promise<string[]> {
  const query = bindClient(client, 'sendIn');
  try {
    const messages = prepareAll(kind, data, options);
    if (messages.length === 0) return [];
    if (destinations.sendIn.has(client) || (await isDestination(client, query, 'sendIn'))) {
      const entries = JSON.stringify(messages.map((message) => forDestination(kind, message, traceparent)));
      const keys = options.key === undefined ? 0 : messages.length;
      await query(toDestination(keys), [kind.name, entries]);
    } else await query(TO_OUTBOX, [kind.name, JSON.stringify(messages.map(forOutbox))]);
    return messages.map(({ id }) => id);
  } catch (error) {
    if (!(error instanceof BodyError)) throw error;
    throw new InvalidMessageError(`cannot send a message of kind "${kind.name}": ${error.message}`);
  }
}

function prepareAll(kind: AnyKind, data: unknown, options: AnySendInOptions): Prepared[] {
  if (kind.verbatim) throw new BodyError('it copies a table, so only a source can send its messages');
  const fault = faultOfOptions('options', options, ['key', 'delay', 'at', 'traceparent']);
  if (fault !== undefined) throw new BodyError(fault);
  const { key } = options;
  const timeFor = timesOf(options);
  if (!Array.isArray(data)) return [prepare(kind, data, key, timeFor(data))];
  if (key !== undefined && typeof key !== 'function')
    throw new BodyError('each entry of an array needs its own key. Pass a function, as in key: (data) => data.id');
  if (data.length > MAX_ENTRIES)
    throw new BodyError(`data has ${data.length} entries, but the limit is ${MAX_ENTRIES}, and ${TOO_LARGE}`);
  if (data.length > LONG_ARRAY && isTooLarge(data)) throw new BodyError(TOO_LARGE);
  let bytes = 0;
  return Array.from(data, (entry, index) => {
    try {
      const message = prepare(kind, entry, key, timeFor(entry));
      if ((bytes += message.body.length) <= MAX_BYTES) return message;
      throw new BodyError(TOO_LARGE);
    } catch (error) {
      if (!(error instanceof BodyError)) throw error;
      if (index === 0 && !fitsSchema(kind, entry) && fitsSchema(kind, data))
        throw new BodyError('each entry of an array is a message. To send this array as one, wrap it: [data]');
      throw new BodyError(
        `each entry of the array is a message, and none was sent because of entry ${index}: ${error.message}`,
      );
    }
  });
}

function fitsSchema(kind: AnyKind, data: unknown): boolean {
  try {
    return kind.read(envelopeOf({ id: randomUUID(), source: SEND_IN_SOURCE, data })) !== undefined;
  } catch {
    return false;
  }
}

const valueFor = (data: unknown, option: unknown): unknown =>
  typeof option === 'function' ? option.call(undefined, data) : option;

/** All delays count from the same moment, so entries with equal delays keep their order. */
function timesOf({ at, delay }: AnySendInOptions): (data: unknown) => string | undefined {
  const now = Date.now();
  const timeFor = (data?: unknown) =>
    timeOf({ at: valueFor(data, at), delay: valueFor(data, delay) } as When, now)?.toISOString();
  if (typeof at === 'function' || typeof delay === 'function') return timeFor;
  const shared = timeFor();
  return () => shared;
}

function isTooLarge(entries: readonly unknown[]): boolean {
  let bytes = entries.length * (ENVELOPE_BYTES - '{}'.length);
  try {
    return entries.some((data) => (bytes += Buffer.byteLength(writeJson({ data }, exactNumber))) > MAX_BYTES);
  } catch {
    // Validation will name the entry that cannot be serialized.
    return false;
  }
}

function prepare(kind: AnyKind, data: unknown, option: unknown, at: string | undefined) {
  const key = valueFor(data, option);
  const { id, alias } = option === undefined ? { id: randomUUID() } : idsOfSent(kind, key);
  return { id, alias, at, body: writeBody(kind, envelopeOf({ id, source: SEND_IN_SOURCE, data }), key) };
}
type Prepared = ReturnType<typeof prepare>;

function idsOfSent(kind: AnyKind, key: unknown) {
  if (typeof key !== 'string' || key === '') throw new BodyError('key must be a text that is not empty');
  return idsOfKey(firstNameOf(kind), key);
}

/**
 * The messages are ASCII text, which every library and every database encoding leaves as it is. The number of keys is a literal, which is
 * cheaper to plan than a cast. No release distinguishes more than none, one and several.
 */
const toDestination = (keys: number) => `select ingestion.send_in($1::text, $2::text, ${Math.min(keys, 2)})::text`;

function forDestination(kind: AnyKind, { id, alias, at, body }: Prepared, traceparent: string | undefined) {
  const parsed = parseBody(body);
  const { group, priority, debounce } = placementOfBody(kind, parsed);
  const title = quoted(keptTitleOfBody(kind, parsed));
  return { id, alias, at, body: body.toString('base64'), group: quoted(group), title, priority, debounce, traceparent };
}

/** The argument for the SQL function `storable`. */
export const quoted = (text: string | undefined) => (text ? escapeUnicode(JSON.stringify(text)) : undefined);

/** Only a cancel can set the ID of an entry, so each entry becomes a cancel and then a message again. `case` enforces that order. */
const TO_OUTBOX = `
  select count(case when ingestion.complete_entry(ingestion.send($1::text, data::json), null, id)::text is not null
                    then ingestion.complete_entry(id, at, null)::text end)::text
    from json_to_recordset($2::text::json) as (id uuid, data text, at timestamptz)`;

function forOutbox({ id, at, body }: Prepared) {
  // `data` is the last field of the envelope. Parsing it would turn large numbers into strings.
  const data = /"data":(.*)\}$/s.exec(body.toString())?.[1] ?? 'null';
  if (Buffer.byteLength(data) <= LARGEST_IN_OUTBOX) return { id, at, data };
  throw new BodyError(`the data of a message in an outbox may have at most ${LARGEST_IN_OUTBOX} bytes`);
}

/** Clients that need no further check. An attached database is checked every time, because it may become the destination. */
const destinations = { sendIn: new WeakSet<SqlClient>(), cancelIn: new WeakSet<SqlClient>() };

/** Never fails because of missing objects or permissions, which would abort the caller's transaction. */
const findTarget = (needed: string) => `
  select case when not has_schema_privilege(to_regnamespace('ingestion')::oid, 'usage') then 'forbidden'
              when has_table_privilege(to_regclass('ingestion.sends')::oid, 'insert')
                then case when to_regproc('ingestion.${needed}') is null then 'unprepared'
                          when ${lacksExecute([needed])} then 'forbidden'
                          when row_security_active(to_regclass('ingestion.sends')::oid) then 'secured'
                          else 'destination' end
              when to_regclass('ingestion.sends') is not null then 'forbidden'
              when to_regclass('ingestion.messages') is null and to_regproc('ingestion.complete_entry') is not null
                then case when has_function_privilege(to_regprocedure('ingestion.send(text, json)')::oid, 'execute')
                           and has_function_privilege(to_regproc('ingestion.complete_entry')::oid, 'execute') then 'outbox' else 'forbidden' end
              else 'unprepared' end as target`;

const FIND_POLICY = `
  select case when exists (select from pg_policy, unnest(polroles) grantee
                            where polrelid = 'ingestion.sends'::regclass and (grantee = 0 or pg_has_role(grantee, 'usage')))
              then 'destination' else 'secured' end as target`;

/** Resolves with false for an attached database, and rejects for one that is neither. */
export async function isDestination(
  client: SqlClient,
  query: QueryValue,
  caller: 'sendIn' | 'cancelIn',
): Promise<boolean> {
  if (destinations[caller].has(client)) return true;
  let target = await query(findTarget(caller === 'sendIn' ? 'send_in' : 'cancel_in'), []);
  // The function of `cancelIn` writes as its owner, so it needs no policy.
  if (target === 'secured') target = caller === 'cancelIn' ? 'destination' : await query(FIND_POLICY, []);
  if (target === 'forbidden')
    throw new ConfigurationError(
      `${caller} lacks a permission. Grant its database role usage on schema ingestion, execute on the functions for sending and, ` +
        `in the destination, insert on ingestion.sends. ${grantsAdvice('sender')}`,
    );
  if (target === 'secured')
    throw new ConfigurationError(
      `row-level security on ingestion.sends blocks ${caller}, so its database role needs a policy. ${grantsAdvice('sender')}`,
    );
  if (target === 'unprepared')
    throw new ConfigurationError(
      `this database is not prepared for ${caller}. If it is the destination, run order-ingestion migrate or start a consumer. Otherwise, run order-ingestion attach`,
    );
  if (target === 'destination') destinations[caller].add(client);
  else if (target !== 'outbox') throw unknownClient(caller);
  return target === 'destination';
}
