import { readTopCauses } from '../../../db/destination/by-kind.ts';
import { learnTables } from '../../../tables/schema/descriptions.ts';
import { readDrift } from '../../../tables/schema/drift.ts';
import { readVerifications } from '../../../tables/verify/verifications.ts';
import { withClient } from '../../../db/pool.ts';
import { causeUnder } from '../../../messages/cause.ts';
import { filledIn } from '../../../messages/table-names.ts';
import { shareReading } from '../../../runtime/abort.ts';
import type { HttpServer } from '../../http/http-server.ts';
import type { TableResult } from '../../../tables/verify/result.ts';
import { createReceivedReader } from '../balance/received.ts';
import { readSources } from '../balance/source-apis.ts';
import { currentName } from '../by-kind.ts';
import type { ReceivingSource } from '../plugin.ts';
import { onDestination } from '../requests.ts';
import type { Services } from '../services.ts';
import { factsOfKinds, type KindReads } from './kinds.ts';
import { Overview } from './schema.ts';
import { factsOfTables } from './tables.ts';
import { judge, type KindFacts } from './verdict.ts';

/** Every open page asks for the overview, so a reading is shared for a multiple of the time it took, within limits in milliseconds. */
const sharedFor = (rests: number, shortest: number, longest: number) => (took: number) =>
  Math.min(longest, Math.max(shortest, took * rests));

/** The names of unknown kinds come from messages, so there may be any number. Those with the most dead letters are listed. */
const MAX_UNKNOWN = 50;

const schema = {
  tags: ['messages'],
  summary: 'Say whether anything is wrong, for each kind and each attached table',
  description:
    'Null means that a value is unknown. The numbers are a few seconds old, or up to 30 seconds if the backlog is very large.',
  response: { 200: Overview },
};

export type OverviewServices = Pick<
  Services,
  'pool' | 'kinds' | 'lanes' | 'sources' | 'sourceApis' | 'env' | 'logger' | 'guard'
>;

/** `GET /v0/overview`. */
export function registerOverview(
  app: HttpServer,
  services: OverviewServices,
  readKinds: () => Promise<KindReads>,
  receiving: readonly ReceivingSource[],
): void {
  const { pool, kinds, sources = {}, sourceApis, guard, logger } = services;
  // Sources name their tables with the schema.
  const named = Object.entries(sources).flatMap(([source, { attached }]) =>
    (attached?.tables ?? []).map((target) => ({ ...target, table: filledIn(target.table, ''), source })),
  );
  const readAnswers = shareReading(() => readSources(sourceApis, logger), sharedFor(5, 1_500, 10_000));
  const readReceived = shareReading(createReceivedReader(services, receiving), sharedFor(5, 5_000, 15_000));
  const readDrifts = shareReading(
    () => withClient(pool, (client) => readDrift(client, kinds)),
    sharedFor(30, 5_000, 60_000),
  );

  async function readDestination() {
    const matched = await learnTables(pool, kinds);
    const known = [...named, ...matched].map(({ source, table, kind }) => ({ source, table, kind: kind.name }));
    const reads = await readKinds();
    const facts = withoutRareUnknown(factsOfKinds(reads, services));
    const listed = new Set(facts.map(({ kind }) => kind));
    const names = reads.states.map(({ kind }) => [kind, currentName(kind, kinds)] as const);
    const causes = await readTopCauses(pool, new Map(names.filter(([, name]) => listed.has(name))));
    const withCauses = facts.map((one) => {
      const top = causes.find(({ kind }) => kind === one.kind);
      const cause = top && { cause_key: top.causeKey, cause: causeUnder(top.causeKey, top), count: top.letters };
      return { ...one, top_cause: cause ?? null };
    });
    const verifications = await readVerifications<TableResult>(pool);
    return { ...reads, kinds: withCauses, known, verifications, drift: await readDrifts() };
  }

  const read = shareReading(
    async () => {
      const [reads, answers, received] = await Promise.all([
        onDestination(readDestination),
        readAnswers(),
        receiving.some(({ queue }) => queue) ? onDestination(readReceived) : [],
      ]);
      const facts = {
        isBrokerUp: ![...reads.queues.values()].includes(undefined),
        unavailableSources: [...answers].flatMap(([source, answer]) => (answer ? [] : source)),
        outdatedSources: [...answers].flatMap(([name, answer]) =>
          answer?.outdated ? { name, detail: answer.outdated } : [],
        ),
        unavailableQueues: received.flatMap(({ queues }) => queues.filter(({ state }) => state !== 'readable')),
        kinds: reads.kinds,
        tables: factsOfTables({ ...reads, answers }, kinds),
      };
      return judge(facts, new Date());
    },
    sharedFor(2, 1_500, 5_000),
  );
  app.get('/v0/overview', { onRequest: guard.reading, schema }, () => read());
}

function withoutRareUnknown(all: readonly KindFacts[]): KindFacts[] {
  const unknown = all.filter(({ configured }) => !configured).sort((a, b) => b.dead - a.dead);
  const rare = new Set(unknown.slice(MAX_UNKNOWN));
  return all.filter((kind) => !rare.has(kind));
}
