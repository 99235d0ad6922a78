// Shows whether anything is wrong. The verdict is printed last, so that it does not scroll out of view.
import { titleOfSource } from '../../messages/source-title.ts';
import { verdictOf } from './balance.ts';
import type { QueueQuery } from '../../apis/web/desk/queue-choice.ts';
import type { Balance } from '../../apis/web/balance/schema.ts';
import { EXIT, WebError } from './client.ts';
import type { KindOverview, Overview, Problem, ScheduleOverview, TableOverview } from '../../apis/web/status/schema.ts';
import { BLOCKED_COLUMNS, type BlockedGroup, type Lane, LANE_COLUMNS } from './lanes.ts';
import { mistake, readList } from './lists.ts';
import { isOpen, type Operation, OPERATION_COLUMNS } from './operations.ts';
import { chooseQueues, QUEUE_COLUMNS, readQueues } from '../desk/queues.ts';
import { CAUSE_COLUMNS, readCauses, shortId } from './selection.ts';
import type { Terminal } from './terminal.ts';
import { type Column, duration, fields, moment, number, section, table, wrap } from './text.ts';
import { DAY_COLUMNS, readDays } from './history.ts';

/** How many causes, queues, blocked groups and schema additions to show, and how many recent operations to search for unfinished ones. */
const MAX = { causes: 10, queues: 10, groups: 5, additions: 10, operations: 50 };

const waitingOf = ({ waiting, waiting_is_exact: isExact }: KindOverview): string =>
  `${number(waiting)}${isExact ? '' : '+'}`;

const kindColumns = (now: number, hasBroker: boolean): Column<KindOverview>[] => [
  { title: 'kind', of: ({ kind }) => kind },
  { title: 'rate/s', of: ({ rate }) => rate && Number(rate.toFixed(rate < 10 ? 1 : 0)), isRight: true },
  { title: 'waiting', of: waitingOf, isRight: true },
  { title: 'in waits', of: ({ in_waits: count }) => count, isOptional: true },
  { title: 'oldest', of: ({ oldest_waiting_at: at }) => at && duration((now - Date.parse(at)) / 1_000), isRight: true },
  { title: 'running', of: ({ running }) => running, isOptional: true },
  { title: 'retrying', of: ({ retrying }) => retrying },
  { title: 'scheduled', of: ({ scheduled }) => scheduled, isOptional: true },
  { title: 'blocked', of: ({ blocked }) => blocked, isOptional: true },
  { title: hasBroker ? 'stored' : 'succeeded', of: ({ stored }) => stored },
  { title: 'dead', of: ({ dead }) => dead },
];

const SCHEDULE_COLUMNS: Column<ScheduleOverview & { kind: string }>[] = [
  { title: 'kind', of: ({ kind }) => kind },
  { title: 'last run', of: ({ last_at: at }) => at && moment(at) },
  { title: 'state', of: ({ last_state: state }) => state },
  { title: 'next run', of: ({ next_at: at }) => at && moment(at) },
  { title: 'cron', of: ({ cron, time_zone: zone }) => `${cron} (${zone})`, isText: true },
];

const TABLE_COLUMNS: Column<TableOverview>[] = [
  { title: 'table', of: ({ table: name }) => name },
  { title: 'source', of: ({ source }) => source },
  { title: 'state', of: ({ state }) => state },
  { title: 'rows', of: ({ rows }) => rows, isRight: true },
  { title: 'unpublished', of: ({ unpublished }) => unpublished, isRight: true },
  { title: 'lag', of: ({ lag_seconds: lag }) => (lag === null ? null : duration(lag)), isRight: true },
  { title: 'dead', of: ({ dead }) => dead },
  { title: 'kind', of: ({ kind, table: name }) => (kind === name ? '' : kind), isText: true, isOptional: true },
];

const additionColumns = (now: number): Column<ReturnType<typeof additionsIn>[number]>[] => [
  { title: 'table', of: ({ table: name }) => name },
  { title: 'source', of: ({ source }) => source },
  { title: 'column', of: ({ column }) => column ?? '(new table)' },
  { title: 'age', of: ({ since }) => since && duration(Math.max(0, now - Date.parse(since)) / 1_000), isRight: true },
  { title: 'state', of: ({ waits }) => (waits === null ? '' : 'waits for a decision'), isText: true, isOptional: true },
];

/** Lists new tables and columns: those awaiting a decision first, then the newest. Deduplicates, because a table appears once per kind. */
const additionsIn = (tables: readonly TableOverview[]) =>
  [...new Map(tables.map((one) => [`${one.source} ${one.table}`, one])).values()]
    .flatMap(({ source, added = [] }) => added.map((one) => ({ ...one, source })))
    .sort((a, b) => Number(!a.waits) - Number(!b.waits) || (b.since ?? '').localeCompare(a.since ?? ''));

const BALANCE_COLUMNS: Column<Balance['sources'][number]>[] = [
  { title: 'source', of: ({ source }) => titleOfSource(source) },
  { title: 'rows', of: ({ rows }) => rows, isRight: true },
  { title: 'unpublished', of: ({ unpublished }) => unpublished, isOptional: true },
  { title: 'in flight', of: ({ in_flight: count }) => count, isRight: true },
  { title: 'scheduled', of: ({ scheduled = 0 }) => scheduled, isOptional: true },
  { title: 'blocked', of: ({ blocked = 0 }) => blocked, isOptional: true },
  { title: 'filtered', of: ({ filtered = 0 }) => filtered, isOptional: true },
  { title: 'replaced', of: ({ replaced = 0 }) => replaced, isOptional: true },
  { title: 'stored', of: ({ stored }) => stored },
  { title: 'dead', of: ({ dead }) => dead },
  { title: 'discarded', of: ({ discarded }) => discarded },
  { title: 'difference', of: ({ difference }) => difference, isRight: true },
];

export async function showStatus(
  terminal: Terminal,
  { kind, queue }: { kind?: string; queue?: string[] },
): Promise<number> {
  const { web, width, command } = terminal;
  const chosen = await chooseQueues(terminal, queue);
  // Send one request on its own first, so that the parallel requests below don't each try to log in.
  const overview = narrowed(await web.get<Overview>('/v0/overview', chosen), kind);
  // Lanes and groups belong to the whole system, which a member of teams may not read.
  const isWhole = !overview.some_queues;
  const [all, causes, blocked, latest, balance, days, queues] = await Promise.all([
    isWhole ? web.get<{ lanes: Lane[] }>('/v0/lanes') : { lanes: [] },
    readCauses(terminal, { state: 'dead', kind, ...chosen }, MAX.causes),
    isWhole
      ? readList<BlockedGroup>(terminal, { path: '/v0/blocked-groups', field: 'groups', limit: MAX.groups })
      : { rows: [], more: false },
    readList<Operation>(terminal, {
      path: '/v0/operations',
      field: 'operations',
      query: { kind, ...chosen },
      limit: MAX.operations,
    }),
    readBalance(terminal, chosen),
    kind === undefined ? undefined : readDays(terminal, kind),
    overview.foreign && kind === undefined ? readQueues(terminal, MAX.queues, chosen) : undefined,
  ]);
  const lanes = all.lanes.filter(({ kinds }) => kind === undefined || kinds.includes(kind));
  const groups = blocked.rows.filter(({ dead_letter: letter }) => kind === undefined || letter.kind === kind);
  const operations = latest.rows.filter(isOpen);
  const problems = problemsIn(overview);

  // Check the balance separately, because it may be a few seconds fresher than the overview.
  const ofBalance = balance.code === EXIT.wrong ? 'wrong' : balance.code === EXIT.failed ? 'unknown' : 'ok';
  const ofProblems = problems.map(({ severity }) => (severity === 'unknown' ? 'unknown' : 'wrong'));
  const verdict = (['wrong', 'unknown'] as const).find((one) => one === ofBalance || ofProblems.includes(one)) ?? 'ok';
  const isExplained = verdict === 'ok' || ofProblems.includes(verdict);
  const { as_of, kinds, tables, notes = [] } = overview;
  const answer = { verdict, as_of, problems, notes, kinds, tables, lanes, causes: causes.rows, blocked_groups: groups };
  const additions = additionsIn(tables);
  const schedules = kinds.flatMap((one) => (one.schedule ? { ...one.schedule, kind: one.kind } : []));

  const rest = ({ more }: { more: boolean }, words: string) => (more ? [`To see the others: ${command(words)}`] : []);
  const [largest] = causes.rows;
  // Without a broker, the kinds have all the numbers. Lanes and the balance only matter if something is wrong.
  const hasBroker = balance.balance?.broker !== false;
  // The same goes for the queues, if there are only the dead letters of other programs.
  const hasJobs = overview.foreign !== 'only' || !queues;
  const showsAll = hasBroker && hasJobs;
  const shownLanes = lanes.filter((lane) => showsAll || lane.paused_at !== null || lane.waits_for !== null);
  const books = [
    ...table(BALANCE_COLUMNS, balance.balance?.sources ?? [], width),
    ...balance.text.split('\n').flatMap((line) => wrap(line, width)),
  ];
  terminal.print(
    { ...answer, operations, days, queues: queues?.rows, books: { text: balance.text, balance: balance.balance } },
    () => [
      ...section('KINDS', table(kindColumns(Date.parse(as_of), hasBroker), hasJobs ? kinds : [], width)),
      ...section(
        'QUEUES',
        queues ? [...table(QUEUE_COLUMNS, queues.rows, width), ...rest(queues, 'dead-letters queues')] : [],
      ),
      ...section('ATTEMPTS', table(DAY_COLUMNS, days ?? [], width)),
      ...section('SCHEDULES', table(SCHEDULE_COLUMNS, schedules, width)),
      ...section('TABLES', table(TABLE_COLUMNS, tables, width)),
      ...section('NEW TABLES AND COLUMNS', [
        ...table(additionColumns(Date.parse(as_of)), additions.slice(0, MAX.additions), width),
        ...rest({ more: additions.length > MAX.additions }, 'status --json'),
      ]),
      ...section('LANES', table(LANE_COLUMNS, shownLanes, width)),
      ...section('BALANCE', showsAll || ofBalance !== 'ok' ? books : []),
      ...section('OPEN OPERATIONS', table(OPERATION_COLUMNS, operations, width)),
      ...section('BLOCKED GROUPS', [...table(BLOCKED_COLUMNS, groups, width), ...rest(blocked, 'groups blocked')]),
      ...section('DEAD LETTERS BY CAUSE', [
        ...table(CAUSE_COLUMNS, causes.rows, width),
        ...rest(causes, 'dead-letters causes'),
        ...(largest ? [`To see one: ${command(`dead-letters show --cause ${shortId(largest.cause_key)}`)}`] : []),
      ]),
      ...section(
        'NOTES',
        notes.flatMap(({ text }) => wrap(text, width)),
      ),
      { wrong: 'SOMETHING IS WRONG', unknown: 'NOT EVERYTHING COULD BE CHECKED', ok: 'Nothing is wrong.' }[verdict],
      ...fields(
        problems.map(({ severity, kind: of, text }) => [severity, of === null || !hasJobs ? text : `${of}: ${text}`]),
        width,
      ),
      ...(isExplained ? [] : ['See the balance above.']),
    ],
  );
  return { ok: EXIT.ok, wrong: EXIT.wrong, unknown: EXIT.failed }[verdict];
}

/** Narrows the overview to a single kind and its tables. Throws if there is no such kind. */
function narrowed(overview: Overview, name: string | undefined): Overview {
  if (name === undefined) return overview;
  if (overview.some_queues) throw mistake('A member of teams cannot see whole kinds. Use --queue instead of --kind.');
  const kinds = overview.kinds.filter(({ kind }) => kind === name);
  if (kinds.length > 0) return { ...overview, kinds, tables: overview.tables.filter(({ kind }) => kind === name) };
  throw mistake(`There is no kind "${name}". The kinds are: ${overview.kinds.map(({ kind }) => kind).join(', ')}`);
}

/**
 * Deduplicates the overview's problems, which are repeated under every affected kind and table. `kind` is null if the problem's text
 * already names a lane, table or source.
 */
function problemsIn({ problems, kinds, tables }: Overview): (Problem & { kind: string | null })[] {
  const isOfOnePart = ({ code }: Problem) => code !== 'broker_unavailable' && code !== 'not_watched';
  const all = [
    ...problems.map((problem) => ({ ...problem, kind: null })),
    ...kinds.flatMap(({ kind, problems: own }) =>
      own.filter(isOfOnePart).map((problem) => ({ ...problem, kind: problem.name === undefined ? kind : null })),
    ),
    // A table that its source cannot open may have no kind, so its problems are only listed under the table.
    ...tables.flatMap(({ problems: own }) =>
      own.flatMap((problem) => (isOfOnePart(problem) && problem.name !== undefined ? { ...problem, kind: null } : [])),
    ),
  ];
  return [...new Map(all.map((problem) => [`${problem.kind ?? ''} ${problem.text}`, problem])).values()];
}

/** Reports API errors instead of throwing, because the rest of the status is still useful without the balance. */
async function readBalance(
  { web }: Terminal,
  chosen: QueueQuery,
): Promise<{ code: number; text: string; balance: Balance | null }> {
  try {
    const balance = await web.get<Balance>('/v0/balance', chosen);
    return { ...verdictOf(balance), balance };
  } catch (error) {
    if (!(error instanceof WebError)) throw error;
    return { code: EXIT.failed, text: `Unknown: ${error.message}`, balance: null };
  }
}
