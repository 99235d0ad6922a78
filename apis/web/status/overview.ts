// Groups problems by kind and table, for the home page and the `status` command.
import { EVERYTHING } from '../../../db/destination/dead-letters/scope.ts';
import { isOnlyForeign, namesOfForeign } from '../../../messages/message-kind.ts';
import { inTime } from '../../../runtime/abort.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { overviewOfQueues } from '../desk/overview.ts';
import { chosenAccess, QueueQuery } from '../desk/queue-choice.ts';
import type { QueueViewReader } from '../desk/queue-view.ts';
import { onDestination } from '../requests.ts';
import type { Services } from '../services.ts';
import type { Facts } from './facts.ts';
import { notesOfQueues } from './hazards.ts';
import { judge } from './judge.ts';
import { notesOfKnown } from './known-causes.ts';
import { noteOf } from './old-snapshots.ts';
import { withoutSymptoms } from './outage.ts';
import { findProblems, RULES } from './problems.ts';
import type { Finding } from './rule.ts';
import { Overview, type Problem } from './schema.ts';
import type { TableFacts } from './tables.ts';

/** In milliseconds. */
const EXPLAIN_TIMEOUT = 3_000;

const schema = {
  tags: ['messages'],
  summary: 'Say whether anything is wrong, for each kind and each attached table',
  description:
    'Null means that a value is unknown. The numbers are a few seconds old, or up to 30 seconds if the backlog is very large. ' +
    'For a member of teams, or if you choose queues, it only has the problems that affect those queues.',
  querystring: QueueQuery,
  response: { 200: Overview },
};

export function registerOverview(
  app: HttpServer,
  services: Services,
  readFacts: () => Promise<Facts>,
  readView: QueueViewReader,
): void {
  const { guard, monitor, kinds } = services;
  // Requests whose commits hang can take all connections. The reason for that is more useful than our timeout.
  async function explain(cause: unknown): Promise<never> {
    const reason = await inTime(monitor.probeWrites(), EXPLAIN_TIMEOUT).catch(() => undefined);
    throw reason ? new Error(reason) : cause;
  }
  const foreign = isOnlyForeign(kinds) ? ('only' as const) : namesOfForeign(kinds).length > 0 && ('some' as const);
  const read = () => onDestination(() => readFacts().catch(explain));
  app.get(
    '/v0/overview',
    { onRequest: guard.reading, config: FOR_TEAMS, schema },
    async (request): Promise<Overview> => {
      const facts = await read();
      const access = await chosenAccess(guard, request, request.query);
      if (access.scope !== EVERYTHING)
        return overviewOfQueues(facts, await readView(access), {
          kinds,
          access,
          ownership: await guard.readOwnership(),
        });
      const { oldSnapshots = [] } = facts;
      const showsNames = oldSnapshots.length > 0 && (await guard.isViewer(request));
      const notes = [
        ...oldSnapshots.map((one) => noteOf(one, showsNames)),
        ...notesOfQueues(facts),
        ...notesOfKnown(facts),
      ];
      return { ...overviewOf(facts), ...(notes.length > 0 && { notes }), ...(foreign && { foreign }) };
    },
  );
}

export function overviewOf(facts: Facts): Overview {
  const all = withoutSymptoms(findProblems(facts)).filter(({ type }) => RULES[type].severity !== null);
  const unsure = all.flatMap((one) =>
    one.type === 'broker_unavailable' ? { ...one, severity: 'unknown' as const } : [],
  );
  const lanes = new Map(facts.kinds.map(({ kind, lane }) => [kind, lane?.name]));
  const inLane = ({ lane }: Finding, kind: string | null) => lane !== undefined && lane === lanes.get(kind ?? '');
  const inKind = (one: Finding, kind: string) => inLane(one, kind) || (one.kind === kind && one.table === undefined);
  const inTable = (one: Finding, { source, table, kind }: TableFacts) =>
    one.source === source &&
    (one.type === 'source_unavailable' || (one.table === table && (one.kind ?? kind) === kind));

  const kinds = facts.kinds.map((kind) => {
    const own = facts.tables.filter((table) => table.kind === kind.kind);
    const found = all.filter((one) => inKind(one, kind.kind) || own.some((table) => inTable(one, table)));
    return { ...kind, tables: own.map(({ source, table }) => ({ source, table })), ...judge([...found, ...unsure]) };
  });
  const tables = facts.tables.map((table) => {
    const found = all.filter((one) => inTable(one, table) || inLane(one, table.kind));
    if (table.dead > 0) found.push({ type: 'dead_letters', kinds: [], count: table.dead });
    // Running a source without an API is a valid setup, so this note does not affect the overall verdict.
    const text = `The state of table ${table.table} is unknown. Add source ${table.source} to SOURCE_API_URLS.`;
    const note: Problem = { code: 'not_watched', severity: 'unknown', text, name: table.table };
    return { ...table, ...judge([...found, ...unsure], facts.answers.has(table.source) ? [] : [note]) };
  });
  // List a problem at the top level if it belongs to none of the kinds or tables shown, so that it still appears.
  const hasRow = (one: Finding) =>
    one.table ? tables.some((table) => inTable(one, table)) : kinds.some(({ kind }) => inKind(one, kind));
  const { problems } = judge(all.filter((one) => !hasRow(one)));
  return { as_of: facts.now.toISOString(), verdict: judge(all).verdict, problems, kinds, tables };
}
