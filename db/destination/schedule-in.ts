// Creates, removes and lists schedules on an application's client. See functions/schedules.sql for what happens in the destination.
import { BodyError, parseBody } from '../../messages/body.ts';
import { dueTime, faultOfTimes, nextTime, type Standing, timesOf } from '../../messages/cron.ts';
import { escapeUnicode, InvalidMessageError } from '../../messages/failure.ts';
import { type AnyKind, namesOf, type Schedule } from '../../messages/message-kind.ts';
import { placementOfBody } from '../../messages/placement.ts';
import { idOfSchedule, templateOf } from '../../messages/runs.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { bindClient, type QueryValue, type SqlClient, textsIn, unknownClient } from '../foreign-client.ts';
import { grantsAdvice, lacksExecute } from '../schema/roles.ts';
import { ADVICE, dataOf, PAGE_BYTES, readJson, requireData } from './outcomes/read.ts';
import { quoted } from './send-in.ts';
import { milliseconds } from './sql-times.ts';

/** The options of {@link scheduleIn}. `cron` and `timeZone` are those of a {@link Schedule}. */
export interface ScheduleInOptions extends Omit<Schedule, 'data'> {
  /** Identifies the schedule among those of its kind, such as the ID of a mailbox. It can have up to 255 bytes. */
  key: string;
}

/** The options of {@link findSchedules}. */
export interface FindSchedulesOptions<Of extends AnyKind = AnyKind> {
  /** Selects the schedules of this kind, including those under its `aliases`. */
  kind: Of;
  /**
   * Selects the schedule with this key.
   *
   * @defaultValue All keys.
   */
  key?: string | undefined;
  /**
   * The most schedules on a page, from 1 to 1,000.
   *
   * @defaultValue `100`
   */
  limit?: number | undefined;
  /**
   * The `next` of the previous page.
   *
   * @defaultValue The list begins with its first page.
   */
  after?: string | null | undefined;
  /**
   * Adds `data` to each schedule, which needs the grants of a reader. A page then ends early after 4 MiB of data, so follow `next`.
   *
   * @defaultValue `false`
   */
  withData?: boolean | undefined;
}

/** A schedule that {@link scheduleIn} has created. */
export interface FoundSchedule<Data = unknown> {
  /** Its key. `hide` does not apply to it. */
  key: string;
  /** Its cron expression. */
  cron: string;
  /** The time zone of `cron`. */
  timeZone: string;
  /** The earliest time that has no run yet. It is in the past while that time waits for the previous run, or for a consumer. */
  nextAt: Date;
  /** The `scheduledAt` of the last run, or null before the first. */
  lastAt: Date | null;
  /** The ID of the last run, which you can pass to `outcome` or `cancelIn`. */
  lastId: string | null;
  /** Only set with `withData`. Hidden values are `[hidden]`. It is null if it no longer matches the schema. */
  data?: Data | null;
}

/** A page of schedules from {@link findSchedules}. */
export interface SchedulesPage<Data = unknown> {
  /** The schedules on this page, sorted by key. */
  schedules: FoundSchedule<Data>[];
  /** Pass this as `after` to get the next page. It is null on the last page. */
  next: string | null;
}

const may = (privilege: string, table: string) =>
  `has_table_privilege(to_regclass('ingestion.${table}')::oid, '${privilege}')`;
/** Never fails because of missing objects or permissions, which would abort the caller's transaction. */
const findTarget = (isAllowed: string) => `
  select case when not has_schema_privilege(to_regnamespace('ingestion')::oid, 'usage') then 'forbidden'
              when to_regclass('ingestion.messages') is null and to_regclass('ingestion.outbox') is not null then 'attached'
              when to_regproc('ingestion.find_schedules') is null then 'unprepared'
              when ${isAllowed} and not ${lacksExecute(['find_schedules', 'storable'])} then 'ready' else 'forbidden' end as target`;
const FOR_WRITING = findTarget(`${may('insert', 'sends')} and not ${lacksExecute(['change_schedule'])}`);
const FOR_READING = findTarget(`(${may('insert', 'sends')} or ${may('select', 'jobs')})`);

async function connect(client: SqlClient, caller: string, check: string): Promise<QueryValue> {
  const query = bindClient(client, caller);
  const found = String(await query(check, []));
  if (found === 'ready') return query;
  const purpose = check === FOR_WRITING ? 'sender' : 'reader';
  const advice = found === 'forbidden' ? `lacks a permission. ${grantsAdvice(purpose)}` : ADVICE[found];
  throw advice ? new ConfigurationError(`${caller} ${advice}`) : unknownClient(caller);
}

/** Bodies that begin beyond the size of a page are left out. */
const FIND = `
  select json_build_array(${milliseconds('clock_timestamp()')}, coalesce(json_agg(s order by key), '[]'))::text from (
    select id, key, cron, time_zone as "timeZone", ${milliseconds('since')} as since, ${milliseconds('next_at')} as "nextAt",
           ${milliseconds('last_at')} as "lastAt", last_id as "lastId",
           case when sum(octet_length(body)) over (order by key) - octet_length(body) < ${PAGE_BYTES} then encode(body, 'base64') end as body
      from ingestion.find_schedules(${textsIn('$1')}, ingestion.storable($2::text), $3::text::integer, $4::text::boolean)
     where key = ingestion.storable(nullif($5::text, '')) is not false) s`;
type Found = Standing & { id: string; key: string; lastAt: number | null; lastId: string | null; body: string | null };

const namesIn = (kind: AnyKind) => escapeUnicode(JSON.stringify(namesOf(kind)));

/** Also resolves with the destination's time. */
function read(query: QueryValue, { kind, key, after, withData = false }: FindSchedulesOptions, most: number) {
  const values = [namesIn(kind), quoted(key ?? after ?? '') ?? '""', String(most), String(withData), quoted(key) ?? ''];
  return readJson<[now: number, found: Found[]]>(query, FIND, values);
}

const CHANGE = `select ingestion.change_schedule(${textsIn('$1')}, $2::text::uuid, $3::text, nullif($4::text, '')::json)::text`;
const change = (query: QueryValue, kind: AnyKind, key: string, given = '') =>
  query(CHANGE, [namesIn(kind), idOfSchedule(kind, key), quoted(key) ?? '', given]);

export async function scheduleThrough(client: SqlClient, kind: AnyKind, data: unknown, options: ScheduleInOptions) {
  const { key } = options;
  const fault = faultOfTimes({ ...options }, 'options');
  if (fault !== undefined) throw new TypeError(`scheduleIn: ${fault}`);
  const content = contentOf(kind, key, data);
  const query = await connect(client, 'scheduleIn', FOR_WRITING);
  const [now, [stored]] = await read(query, { kind, key }, 1);
  const times = timesOf(options);
  const owed = stored && dueTime(stored, now);
  const dates = { since: new Date(now), next: new Date(nextTime(times, now)), owed: owed && new Date(owed) };
  await change(query, kind, key, escapeUnicode(JSON.stringify({ ...times, ...content, ...dates })));
}

function contentOf(kind: AnyKind, key: string, data: unknown) {
  try {
    if (kind.verbatim) throw new BodyError('it copies a table, so only a source can send its messages');
    const body = templateOf(kind, data, idOfSchedule(kind, key));
    return { body: body.toString('base64'), group: quoted(placementOfBody(kind, parseBody(body)).group) };
  } catch (error) {
    if (!(error instanceof BodyError)) throw error;
    throw new InvalidMessageError(`cannot schedule a message of kind "${kind.name}": ${error.message}`);
  }
}

export const unscheduleThrough = async (client: SqlClient, kind: AnyKind, key: string): Promise<boolean> =>
  (await change(await connect(client, 'unscheduleIn', FOR_WRITING), kind, key)) === 'true';

export async function findSchedulesThrough(client: SqlClient, options: FindSchedulesOptions): Promise<SchedulesPage> {
  const { kind, limit = 100, withData } = options;
  const query = await connect(client, 'findSchedules', FOR_READING);
  if (withData) await requireData(query, 'findSchedules');
  const [, found] = await read(query, options, options.key === undefined ? limit + 1 : 1);
  const page = found.slice(0, limit).filter(({ body }) => !withData || body);
  return {
    schedules: page.map(({ id, key, cron, timeZone, nextAt, lastAt, lastId, body }) => ({
      ...{ key, cron, timeZone, nextAt: new Date(nextAt), lastAt: lastAt === null ? null : new Date(lastAt), lastId },
      ...(body && { data: dataOf(kind, id, body) }),
    })),
    next: found[page.length]?.key ?? null,
  };
}
