// Reads view `jobs` on an application's client. Each statement returns one JSON text.
import { fieldsOf, parsedOfKept, UUID_TEXT } from '../../../messages/body.ts';
import { hideInBody, maskOf } from '../../../messages/hide.ts';
import type { JobState, MessageOutcome } from '../../../messages/job-state.ts';
import { type AnyKind, type GroupKey, namesOf } from '../../../messages/message-kind.ts';
import { otherKindError, type Target } from '../../../messages/outcome.ts';
import { textOfKey } from '../../../messages/placement.ts';
import { hideInResult } from '../../../messages/result.ts';
import { ConfigurationError } from '../../../runtime/configuration.ts';
import { bindClient, type QueryValue, type SqlClient, textsIn, unknownClient } from '../../foreign-client.ts';
import { CLIENTS, DATA_READER, grantsAdvice, lacksExecute } from '../../schema/roles.ts';
import { quoted } from '../send-in.ts';

/** Never fails because of missing objects or permissions, which would abort the caller's transaction. */
const FIND_VIEW = `
  select case when not has_schema_privilege(to_regnamespace('ingestion')::oid, 'usage') then 'forbidden'
              when to_regclass('ingestion.messages') is null and to_regclass('ingestion.outbox') is not null then 'attached'
              when to_regproc('ingestion.stored_id') is null then 'unprepared'
              when has_table_privilege(to_regclass('ingestion.jobs')::oid, 'select') and not ${lacksExecute(CLIENTS.reader.functions)}
                then 'readable'
              else 'forbidden' end as target`;
export const ADVICE: Record<string, string> = {
  forbidden: `lacks a permission. Grant its database role usage on schema ingestion, select on ingestion.jobs and execute on the functions for reading. ${grantsAdvice('reader')}`,
  attached: 'needs a client of the destination, but this database is an attached source',
  unprepared: 'needs a migrated destination. If this database is the destination, run order-ingestion migrate',
};
const readable = new WeakSet<object>();

/** The ID under which the message with `w.id` and `w.alias` is stored. */
export const STORED_ID = 'ingestion.stored_id(w.id, w.alias)';

export async function requireView(query: QueryValue, caller: string): Promise<void> {
  if (readable.has(query.scope)) return;
  const found = await query(FIND_VIEW, []);
  const advice = ADVICE[String(found)];
  if (advice) throw new ConfigurationError(`${caller} ${advice}`);
  if (found !== 'readable') throw unknownClient(caller);
  readable.add(query.scope);
}

/** Joins the view to the IDs in `i`, as `j`. The limit makes PostgreSQL look up each one by its index. */
export const JOIN_JOBS = 'left join lateral (select * from ingestion.jobs where id = i.id limit 1) j on true';
/** The result stays a text, so that each caller parses a copy of its own. */
export const JOB = `json_strip_nulls(json_build_object(
  'id', i.id, 'kind', j.kind, 'state', j.state, 'attempt', j.attempt, 'progress', j.progress, 'dueAt', floor(extract(epoch from j.due_at) * 1000),
  'result', j.result::text, 'error', j.error, 'reason', j.reason, 'resultNotKept', j.result_not_kept,
  'replacedBy', case when j.state = 'replaced' then j.replaced_by end))`;
export type JobRow = Partial<Omit<MessageOutcome<string>, 'dueAt'>> & { id: string; dueAt?: number };

export function outcomeOf({ id, dueAt, result, ...row }: JobRow, kind: AnyKind | undefined): MessageOutcome {
  if (kind && row.kind && !namesOf(kind).includes(row.kind)) throw otherKindError('outcome', { id, kind });
  const parsed: unknown = JSON.parse(result ?? 'null');
  return {
    id,
    state: 'unknown',
    attempt: 0,
    progress: null,
    error: null,
    ...row,
    kind: kind?.name ?? row.kind ?? null,
    dueAt: dueAt === undefined ? null : new Date(dueAt),
    result: kind?.hide ? hideInResult(kind.hide, parsed) : parsed,
  };
}

/** The prefix keeps plugins and type parsers from recognizing JSON, which they would parse and change. */
export const readJson = async <Value>(query: QueryValue, text: string, values: string[]): Promise<Value> =>
  JSON.parse(String(await query(`select 'json' || (${text})`, values)).slice('json'.length)) as Value;

/** Joins the data to `i` and `j`, as `body`. The body of a message that has succeeded stays for a while even without `keep.data`. */
const JOIN_BODY = `left join lateral (
  select body from ingestion.message_bodies where message_id = i.id
     and (j.state not in ('stored', 'replaced') or exists (select from ingestion.kept_data where message_id = i.id)) limit 1) b on true`;
/** Without a policy, row-level security would make the data look as if it had not been kept. */
const MAY_READ_DATA = `
  select bool_and(has_table_privilege(t::oid, 'select') and (not row_security_active(t::oid) or exists (
           select from pg_policy, unnest(polroles) grantee where polrelid = t and (grantee = 0 or pg_has_role(grantee, 'usage')))))::text
    from unnest('{ingestion.${Object.keys(DATA_READER.tables).join(',ingestion.')}}'::regclass[]) t`;

export async function requireData(query: QueryValue, caller: string): Promise<void> {
  if ((await query(MAY_READ_DATA, [])) !== 'true')
    throw new ConfigurationError(`${caller} lacks the permission to read data. ${grantsAdvice('reader')}`);
}

const readOne = (withData: boolean) => `
  select json_build_array(${JOB}, ${withData ? `encode(body, 'base64')` : 'null'})::text
    from (select ${STORED_ID} as id from (select $1::text::uuid, nullif($2::text, '')::uuid) w (id, alias) offset 0) i
         ${JOIN_JOBS} ${withData ? JOIN_BODY : ''}`;

export async function readOutcome(
  client: SqlClient,
  { id, alias = '', kind }: Target,
  withData = false,
): Promise<MessageOutcome> {
  const query = bindClient(client, 'outcome');
  await requireView(query, 'outcome');
  if (withData) await requireData(query, 'outcome');
  const [row, body] = await readJson<[JobRow, string | null]>(query, readOne(withData), [id, alias]);
  return { ...outcomeOf(row, kind), ...(withData && kind && { data: dataOf(kind, row.id, body) }) };
}

/** The options of {@link findMessages}. */
export interface FindMessagesOptions<Of extends AnyKind = AnyKind> {
  /**
   * Selects the jobs of this kind, including those under its `aliases`.
   *
   * @defaultValue All kinds.
   */
  kind?: Of | undefined;
  /**
   * Selects the jobs in this state.
   *
   * @defaultValue All states.
   */
  state?: JobState | undefined;
  /**
   * Selects the jobs of this group. If you also pass `kind`, that kind must have `group`. A job from `ingestion.send_job` has no group
   * until a consumer has seen it.
   *
   * @defaultValue All jobs, with or without a group.
   */
  group?: NonNullable<GroupKey> | undefined;
  /**
   * The most jobs on a page, from 1 to 1,000.
   *
   * @defaultValue `100`
   */
  limit?: number | undefined;
  /**
   * The `next` of the previous page, which must have had the same `state`.
   *
   * @defaultValue The list begins with its first page.
   */
  after?: string | null | undefined;
  /**
   * Adds `data` to each job. It requires `kind`. A page then ends early after 4 MiB of data, so follow `next`.
   *
   * @defaultValue `false`
   */
  withData?: boolean | undefined;
}

/** The options of {@link countMessages}: `kind` and `group`, as in {@link FindMessagesOptions}. Both can be omitted. */
export type CountMessagesOptions = Pick<FindMessagesOptions, 'kind' | 'group'>;
/** The number of jobs in each unfinished state, and the number of dead letters. */
export type MessageCounts = Record<'scheduled' | 'waiting' | 'running' | 'retrying' | 'dead', number>;

/** A page of jobs from {@link findMessages}. */
export interface MessagesPage<Result = unknown> {
  /** The jobs on this page. */
  messages: MessageOutcome<Result>[];
  /** Pass this as `after` to get the next page. It is null on the last page. */
  next: string | null;
}

/** A page of jobs from {@link findMessages} with the option `withData`. */
export interface MessagesPageWithData<Result = unknown, Data = unknown> extends MessagesPage<Result> {
  /**
   * The jobs on this page. `data` is what the handler gets, except that hidden values are `[hidden]`. It is null if the job has succeeded
   * without `keep.data`, was replaced or erased, or does not match the schema.
   */
  messages: (MessageOutcome<Result> & { data: Data | null })[];
}

const groupIn = (parameter: string) => `ingestion.storable(nullif(${parameter}::text, ''))`;
const filterOf = ({ kind, group = '' }: CountMessagesOptions): [names: string, group: string] => [
  JSON.stringify(kind ? namesOf(kind) : []),
  quoted(textOfKey(group)) ?? '',
];

const FOUND = `
  ingestion.find_jobs(${textsIn('$1')}, nullif($2::text, ''), ${groupIn('$3')}, $4::text::integer,
                      nullif($5::text, '')::bigint, nullif($6::text, '')::uuid) with ordinality as i (id, at, n) ${JOIN_JOBS}`;
const FIND = `select coalesce(json_agg(json_build_array(${JOB}, i.at || '_' || i.id) order by i.n), '[]')::text from ${FOUND}`;
/** A page ends early once its bodies have this many bytes. */
export const PAGE_BYTES = 4 * 1024 * 1024;
const FIND_WITH_DATA = `
  select coalesce(json_agg(json_build_array(job, place, case when fits then encode(body, 'base64') end, fits) order by n), '[]')::text from (
    select ${JOB} as job, i.at || '_' || i.id as place, i.n, body,
           (sum(octet_length(body)) over (order by i.n rows between unbounded preceding and 1 preceding) >= ${PAGE_BYTES}) is not true as fits
      from ${FOUND} ${JOIN_BODY}) f`;
/** A cursor names its state, because the states are sorted differently. */
const CURSOR = new RegExp(`^([a-z]*)_(\\d{1,17})_(${UUID_TEXT})$`);

export async function findThrough(client: SqlClient, options: FindMessagesOptions): Promise<MessagesPage> {
  const { kind, state = '', limit = 100, after, withData } = options;
  const [, stateOfCursor, at = '', id = ''] = CURSOR.exec(after ?? '') ?? [];
  if (typeof after === 'string' && stateOfCursor !== state)
    throw new TypeError('findMessages: options.after must be the next of an earlier page with the same state');
  const query = bindClient(client, 'findMessages');
  await requireView(query, 'findMessages');
  if (withData) await requireData(query, 'findMessages');
  const [names, group] = filterOf(options);
  const values = [names, state, group, String(limit + 1), at, id];
  type Found = [job: JobRow, place: string, body?: string | null, fits?: boolean];
  const rows = await readJson<Found[]>(query, withData ? FIND_WITH_DATA : FIND, values);
  const page = rows.slice(0, limit).filter(([, , , fits]) => fits !== false);
  const last = rows.length > page.length && page.at(-1);
  return {
    messages: page.map(([row, , body]) => ({
      ...outcomeOf(row, kind),
      ...(withData && kind && { data: dataOf(kind, row.id, body) }),
    })),
    next: last ? `${state}_${last[1]}` : null,
  };
}

/** Returns the data as the handler gets it, without the hidden values, or null if it is missing or invalid. */
export function dataOf(kind: AnyKind, id: string, base64: string | null | undefined): unknown {
  if (!base64) return null;
  const parsed = parsedOfKept(id, Buffer.from(base64, 'base64'));
  let message: Record<string, unknown>;
  try {
    message = fieldsOf(kind.read(parsed));
  } catch {
    return null;
  }
  const data = 'data' in message ? message.data : message;
  if (!kind.hide) return data;
  // The schema or `upgrade` may have moved a hidden value to another field.
  const shown = fieldsOf(hideInBody(kind.hide, { ...fieldsOf(parsed), data })).data;
  return hideInResult(kind.hide, shown, maskOf(kind.hide, parsed));
}

export async function countThrough(client: SqlClient, options: CountMessagesOptions): Promise<MessageCounts> {
  const query = bindClient(client, 'countMessages');
  await requireView(query, 'countMessages');
  const text = `select to_json(c)::text from ingestion.count_jobs(${textsIn('$1')}, ${groupIn('$2')}) c`;
  return readJson(query, text, filterOf(options));
}
