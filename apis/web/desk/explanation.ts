import type { FastifyReply, FastifyRequest } from 'fastify';
import pLimit from 'p-limit';
import Type, { type Static } from 'typebox';
import type { Selection } from '../../../db/destination/dead-letters/selection.ts';
import { type CountedGroup, explainLetters, MAX_COUNTED, SAMPLE } from '../../../desk/explain/letters.ts';
import { SAMPLE_SECONDS } from '../../../desk/sample/limits.ts';
import type { LiveSample } from '../../../desk/sample/take.ts';
import { writeWhere } from '../../../messages/fields/where.ts';
import { errorAnswers, invalidRequest } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { filterFields, readLetterFilter, withQueueNames } from '../dead-letters/filter.ts';
import { readerOf } from '../dead-letters/reader.ts';
import { withinTime } from '../requests.ts';
import { strict } from '../schemas.ts';
import type { Services } from '../services.ts';
import { Explanation, number } from './explanation-schema.ts';
import { QueueName } from './queue-choice.ts';
import type { QueueViewReader } from './queue-view.ts';
import { createSampler } from './sampler.ts';

export type { Explanation } from './explanation-schema.ts';

const { kind, kinds: ofKinds, queue, queues, queue_patterns, cause_key, source, died_from, died_before } = filterFields;
const narrowing = {
  ...{ cause_key, kind, kinds: ofKinds, source, died_from, died_before },
  state: Type.Optional(
    Type.Enum(['dead', 'retrying', 'dead_or_retrying'], { description: 'Default: `dead_or_retrying`.' }),
  ),
  exact: Type.Optional(
    Type.Boolean({
      description: `Counts all dead jobs even if there are more than ${number(MAX_COUNTED)}, which takes longer. The letters of other programs are always counted.`,
    }),
  ),
};
const ExplanationQuery = strict('ExplanationQuery', { queue, queues, queue_patterns, ...narrowing });
type ExplanationQuery = Static<typeof ExplanationQuery>;

const schema = {
  tags: ['desk'],
  summary: 'Say what the dead and retrying letters of a queue or a cause have in common',
  description: `It requires the login of a viewer, and \`queue\` or \`cause_key\`. The groups come from a sample of about ${number(SAMPLE.dead)} letters.`,
  querystring: ExplanationQuery,
  response: { 200: Explanation },
};

const sampleSchema = {
  tags: ['desk'],
  summary: 'Explain the letters of a queue by comparing them with a sample of its live traffic',
  description:
    'It binds a temporary queue as that queue is bound, counts the fields, and keeps no message. It responds once the sample has ended.',
  body: strict('SampleRequest', {
    queue: QueueName,
    seconds: Type.Number({
      minimum: SAMPLE_SECONDS.least,
      maximum: SAMPLE_SECONDS.most,
      description: 'How long to sample.',
    }),
    ...narrowing,
  }),
  response: {
    200: Explanation,
    ...errorAnswers({
      404: 'We know no such queue.',
      409: 'A sample could do harm or lacks a permission, or too many are being taken.',
    }),
  },
};

const LIMIT = { time: 50_000, message: 'Counting these letters takes too long. Select a shorter period.' };
/** Each explanation holds a sample in memory. */
const AT_ONCE = 2;

const shownGroup = ({ where, letters, retrying, recovered, sampled, basis, deploy }: CountedGroup) => ({
  where: where.map(writeWhere),
  ...{ letters, retrying, recovered, sampled },
  basis: basis ?? null,
  after_deploy: deploy?.toISOString() ?? null,
});

function shown(found: Awaited<ReturnType<typeof explainLetters>>, sample: LiveSample | undefined): Explanation {
  const { letters, retrying, recovered, earlier, unexplained, unread, groups, frequent, comparedWith } = found;
  const hasTraffic = comparedWith.includes('recovered') && frequent.length === 0;
  const isWeak = groups.some(({ basis }) => basis !== 'recovered') || (unexplained > 0 && !hasTraffic);
  return {
    ...{ letters, retrying, recovered, earlier, unexplained, unread },
    dead: letters - retrying,
    first_died_at: found.firstDiedAt?.toISOString() ?? null,
    last_died_at: found.lastDiedAt?.toISOString() ?? null,
    after_deploy: found.deploy?.toISOString() ?? null,
    compared_with: comparedWith,
    sample: sample
      ? {
          messages: sample.messages.length,
          seconds: Math.round(sample.took / 100) / 10,
          ended_by: sample.endedBy,
          unsampled_letters: found.direct,
        }
      : null,
    suggests_sample: !sample && isWeak && found.allowsSample,
    groups: groups.map(shownGroup),
    frequent: frequent.map(shownGroup),
    shared: found.shared.map(writeWhere),
    failed_in_row: found.isInRow,
    unknown_fates: found.unknownFates,
    estimated: found.isEstimate,
  };
}

/** `GET /v0/dead-letters/explanation` and `POST /v0/dead-letters/explanation/sample`. */
export function registerExplanation(app: HttpServer, services: Services, readView: QueueViewReader): void {
  const { kinds, deskPool: pool, guard, env } = services;
  const inTurn = pLimit(AT_ONCE);
  const sampler = createSampler(services, readView);
  app.addHook('preClose', (done) => {
    sampler.stop();
    done();
  });

  async function read(request: FastifyRequest, reply: FastifyReply, query: ExplanationQuery) {
    const reader = await readerOf({ pool, kinds, guard }, request, reply);
    const { exact = false, ...asked } = await withQueueNames(query, reader);
    const filter = readLetterFilter({ state: 'dead_or_retrying', ...asked }, kinds);
    if (!filter || (filter.queue ?? filter.queues ?? filter.cause_key) === undefined)
      throw invalidRequest('Name the queue or the cause_key whose letters you want explained.');
    const selection: Selection = { scope: reader.access.scope, filter };
    async function explain(sample?: LiveSample): Promise<Explanation> {
      const found = await withinTime(LIMIT, reader.signal, (signal) =>
        inTurn(() => explainLetters(selection, exact, { pool, kinds, env, signal }, sample?.messages)),
      );
      return shown(found, sample);
    }
    return { selection, closed: reader.signal, explain };
  }

  const asViewer = { onRequest: guard.requireRole('viewer'), config: FOR_TEAMS, schema };
  app.get('/v0/dead-letters/explanation', asViewer, async (request, reply) =>
    (await read(request, reply, request.query)).explain(),
  );

  const asOperator = { onRequest: guard.requireRole('operator'), config: FOR_TEAMS, schema: sampleSchema };
  app.post('/v0/dead-letters/explanation/sample', asOperator, async (request, reply) => {
    const { seconds, ...query } = request.body;
    const { selection, closed, explain } = await read(request, reply, query);
    return sampler.use(request, { queue: query.queue, seconds, selection, closed }, explain);
  });
}
