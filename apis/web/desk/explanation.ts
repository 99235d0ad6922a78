import pLimit from 'p-limit';
import Type, { type Static } from 'typebox';
import { writeWhere } from '../../../messages/fields/where.ts';
import { invalidRequest } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { withinTime } from '../requests.ts';
import { named, nullable, strict, Time } from '../schemas.ts';
import type { Services } from '../services.ts';
import { type CountedGroup, explainLetters, MAX_COUNTED, SAMPLE } from '../../../desk/explain/letters.ts';
import { filterFields, readLetterFilter, withQueueNames } from '../dead-letters/filter.ts';
import { readerOf } from '../dead-letters/reader.ts';

const number = (count: number): string => count.toLocaleString('en-US');

const Group = named('ExplainedGroup', {
  where: Type.Array(Type.String(), { description: 'The values of `where` that select the group.' }),
  letters: Type.Integer({ description: 'How many of the letters they select. A letter can be in several groups.' }),
  recovered: Type.Integer({ description: 'How many of the compared letters from the same period they would select.' }),
});

export const Explanation = named('Explanation', {
  letters: Type.Integer(),
  first_died_at: nullable(Time('When the oldest of them died'), 'Null if there are no letters.'),
  last_died_at: nullable(Time('When the newest of them died'), 'Null if there are no letters.'),
  recovered: Type.Integer({
    description: `How many letters we compared them with, at most ${number(SAMPLE.recovered)}. Those failed in the same queues and period, and their automatic retry succeeded.`,
  }),
  groups: Type.Array(Group, {
    description: 'What dead letters have in common and recovered ones lack, unless it may be chance. Largest first.',
  }),
  unexplained: Type.Integer({ description: 'The letters that are in no group.' }),
  failed_in_row: Type.Boolean({
    description:
      'True if most unexplained letters failed one after another, with no recovered one between them, as in an outage.',
  }),
  frequent: Type.Array(Group, {
    description:
      'The most frequent values of the unexplained letters, if too few letters recovered among them. Healthy messages may have them, too.',
  }),
  unread: Type.Integer({
    description: 'The letters whose body is not JSON, or is hidden, too large, too deep or has too many values.',
  }),
  unknown_fates: Type.Integer({
    description: 'The letters that their service may have processed. They are counted, but not compared.',
  }),
  estimated: Type.Boolean({ description: 'True if the counts, except `letters`, are estimates from a sample.' }),
});
export type Explanation = Static<typeof Explanation>;

const { kind, kinds: ofKinds, queue, queues, queue_patterns, cause_key, source, died_from, died_before } = filterFields;
const schema = {
  tags: ['desk'],
  summary: 'Say what the dead letters of a queue or a cause have in common',
  description: `It requires the login of a viewer, and \`queue\` or \`cause_key\`. The groups come from a sample of about ${number(SAMPLE.dead)} letters.`,
  querystring: strict('ExplanationQuery', {
    ...{ queue, queues, queue_patterns, cause_key, kind, kinds: ofKinds, source, died_from, died_before },
    exact: Type.Optional(
      Type.Boolean({
        description: `Counts all dead jobs even if there are more than ${number(MAX_COUNTED)}, which takes longer. The letters of other programs are always counted.`,
      }),
    ),
  }),
  response: { 200: Explanation },
};

const LIMIT = { time: 50_000, message: 'Counting these letters takes too long. Select a shorter period.' };
/** Each explanation holds a sample in memory. */
const AT_ONCE = 2;

const shownGroup = ({ where, letters, recovered }: CountedGroup) => ({
  where: where.map(writeWhere),
  letters,
  recovered,
});

/** `GET /v0/dead-letters/explanation`. */
export function registerExplanation(app: HttpServer, { kinds, deskPool: pool, guard }: Services): void {
  const inTurn = pLimit(AT_ONCE);
  const options = { onRequest: guard.requireRole('viewer'), config: FOR_TEAMS, schema };
  app.get('/v0/dead-letters/explanation', options, async (request, reply): Promise<Explanation> => {
    const reader = await readerOf({ pool, kinds, guard }, request, reply);
    const { exact = false, ...asked } = await withQueueNames(request.query, reader);
    const filter = readLetterFilter({ ...asked, state: 'dead' }, kinds);
    if (!filter || (filter.queue ?? filter.queues ?? filter.cause_key) === undefined)
      throw invalidRequest('Name the queue or the cause_key whose letters you want explained.');
    const found = await withinTime(LIMIT, reader.signal, (signal) =>
      inTurn(() => explainLetters({ scope: reader.access.scope, filter }, exact, { pool, kinds, signal })),
    );
    return {
      ...{ letters: found.letters, recovered: found.recovered, unexplained: found.unexplained, unread: found.unread },
      first_died_at: found.firstDiedAt?.toISOString() ?? null,
      last_died_at: found.lastDiedAt?.toISOString() ?? null,
      groups: found.groups.map(shownGroup),
      frequent: found.frequent.map(shownGroup),
      failed_in_row: found.isInRow,
      unknown_fates: found.unknownFates,
      estimated: found.isEstimate,
    };
  });
}
