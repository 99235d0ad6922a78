import Type, { type Static } from 'typebox';
import { eraseMessages, type FoundMessage } from '../../../db/destination/erasure/erase.ts';
import { readProgress } from '../../../db/destination/erasure/pending.ts';
import { KAFKA_QUEUE } from '../../../rabbitmq/topology.ts';
import { counted } from '../../../runtime/progress.ts';
import { ApiError, errorAnswers, invalidRequest } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import type { Feed } from '../feed/feed.ts';
import { onDestination, plainText } from '../requests.ts';
import { named, nullable, strict } from '../schemas.ts';
import type { Services } from '../services.ts';
import { cleanFeed } from './feed.ts';
import { selectedIds, Selection, type SelectionServices } from './selection.ts';

const tags = ['desk'];

export const EraseCommand = strict('EraseCommand', {
  selection: Selection,
  reason: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: 1_000,
      pattern: '\\S',
      description: 'Required, except for a dry run. The audit log keeps it forever, so it must not name a person.',
    }),
  ),
  follow_ups: Type.Optional(
    Type.Boolean({ default: true, description: 'Whether to erase the follow-ups of these messages, and theirs.' }),
  ),
  dry_run: Type.Optional(Type.Boolean({ default: false, description: 'Only report what the request would do.' })),
});

const State = Type.Enum(['waiting', 'stored', 'deleted', 'dead', 'discarded']);
const Ids = (description: string) => Type.Array(Type.String(), { description });
export const Erasure = named('Erasure', {
  id: nullable(Type.Integer(), 'For GET /v0/erasures/{id}. Null for a dry run, and if nothing was selected.'),
  messages: Type.Array(
    Type.Object({
      message_id: Type.String(),
      kind: Type.String(),
      state_before: State,
      state: State,
      is_follow_up: Type.Boolean({ description: 'It was only selected as a follow-up.' }),
      row_exists: Type.Boolean({
        description: 'Its source row has not been deleted, so its key is kept and its next change is processed.',
      }),
    }),
    { description: 'The erased messages.' },
  ),
  pending_deletions: Ids(
    'Deletions of source rows, and their follow-ups, that wait or are dead. Only their history was erased, because they still have to take effect.',
  ),
  unknown: Ids('IDs that the destination does not have. They are removed from the other stores all the same.'),
  follow_ups_left: Ids('Follow-ups that were not erased, because `follow_ups` was false.'),
  out_of_reach: Type.Array(Type.String(), { description: 'Where the content may still be.' }),
});
export type Erasure = Static<typeof Erasure>;

export const ErasureProgress = named('ErasureProgress', {
  pending: Type.Integer({ description: 'Messages that still have to be removed from the attempt log and the queues.' }),
  problem: nullable(Type.String(), 'The stores that could not be cleaned. Web processes keep trying.'),
});
export type ErasureProgress = Static<typeof ErasureProgress>;

const eraseSchema = {
  tags,
  summary: 'Erase the content of messages',
  description:
    'The destination is changed at once: waiting and dead messages become discarded, and cannot be restored. The attempt log and the ' +
    'queues follow in the background. A request can be repeated.',
  body: EraseCommand,
  response: { 200: Erasure },
};
const progressSchema = {
  tags,
  summary: 'Show whether an erasure has reached the attempt log and the queues',
  params: Type.Object({ id: Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER }) }),
  response: { 200: ErasureProgress, ...errorAnswers({ 404: 'There is no such erasure.' }) },
};

type ErasureServices = SelectionServices & Pick<Services, 'pool' | 'guard' | 'queues' | 'logger'> & { feed: Feed };

/** `POST /v0/erasures` and `GET /v0/erasures/{id}`. */
export function registerErasures(app: HttpServer, services: ErasureServices): void {
  const { pool, deskPool, feed, guard, queues, logger } = services;
  const onRequest = guard.requireRole('operator');

  app.post('/v0/erasures', { onRequest, schema: eraseSchema }, async (request): Promise<Erasure> => {
    const { selection, reason, follow_ups: withFollowUps = true, dry_run: isDryRun = false } = request.body;
    const comment = plainText('reason', reason);
    if (comment === null && !isDryRun) throw invalidRequest('An erasure needs a "reason" for the audit log.');
    const by = comment === null || isDryRun ? undefined : { actor: guard.actorOf(request).name, comment };
    const messageIds = await selectedIds(selection, services);
    const erasure = await onDestination(() => eraseMessages(deskPool, { messageIds, withFollowUps, by }));
    if (by) await cleanFeed(pool, feed).catch((err: unknown) => logger.warn({ err }, 'the feed will be cleaned later'));
    const found = new Set(erasure.messages.map(({ messageId }) => messageId));
    return {
      id: erasure.request ?? null,
      messages: erasure.messages.filter((one) => !one.isPendingDeletion).map(shownErased),
      pending_deletions: erasure.messages.flatMap((one) => (one.isPendingDeletion ? one.messageId : [])),
      unknown: messageIds.filter((id) => !found.has(id)),
      follow_ups_left: erasure.followUps,
      out_of_reach: [...(await readOutOfReach(queues)), ...OUT_OF_REACH],
    };
  });

  app.get('/v0/erasures/:id', { onRequest, schema: progressSchema }, async ({ params: { id } }) => {
    const progress = await onDestination(() => readProgress(pool, id));
    if (progress) return progress;
    throw new ApiError(404, 'ERASURE_UNKNOWN', `There is no erasure ${id}. Check the ID.`);
  });
}

const shownErased = ({ messageId, kind, state, isFollowUp, rowExists }: FoundMessage): Erasure['messages'][number] => ({
  message_id: messageId,
  kind,
  state_before: state,
  state: state === 'waiting' || state === 'dead' ? 'discarded' : state,
  is_follow_up: isFollowUp,
  row_exists: rowExists,
});

const OUT_OF_REACH = [
  'your own tables: source rows, their copies, and the results of handlers',
  'the services that handlers have called, and what other programs have taken from our queues, even if they have not acknowledged it',
  'messages that a consumer has received, until their first attempt has ended',
  'Kafka, if attempts are published to it',
  'log collectors, the logs of containers, traces, and notifications that were already sent',
  'backups, and the files of the servers until they reuse the space: WAL, dead tuples, the logs of quorum queues',
];

/** Names the messages in our own queues that cannot be searched right now. */
async function readOutOfReach(queues: Services['queues']): Promise<string[]> {
  const [inLanes, forKafka] = await Promise.all([queues.readReady(), queues.readyIn(KAFKA_QUEUE)]);
  const some = (count: number | undefined, where: string) => (count ? [`${counted(count, 'message')} ${where}`] : []);
  return [
    ...some(inLanes, 'in the queues of the lanes. If one of them has the same data, erase it once it was processed'),
    ...some(forKafka, 'in kafka_events, on the way to Kafka'),
  ];
}
