import Type, { type Static } from 'typebox';
import { readPreviewedIds, storeIds } from '../../../db/destination/dead-letters/previews.ts';
import { EVERYTHING } from '../../../db/destination/dead-letters/scope.ts';
import { eraseMessages, type FoundMessage, LATE_ATTEMPT_WINDOW } from '../../../db/destination/erasure/erase.ts';
import { readProgress } from '../../../db/destination/erasure/pending.ts';
import { findRunsOfKeyed } from '../../../db/destination/scheduler/keyed-schedules.ts';
import { MAX_IN_LIST } from '../../../messages/body.ts';
import { replyCodeOf } from '../../../rabbitmq/connection.ts';
import { BACKLOG_THAT_EXPLAINS } from '../../../rabbitmq/management.ts';
import { intakeQueue, KAFKA_QUEUE, laneQueue } from '../../../rabbitmq/topology.ts';
import { counted } from '../../../runtime/progress.ts';
import { ApiError, errorAnswers, invalidRequest } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { readSource } from '../balance/source-apis.ts';
import { requirePreview } from '../dead-letters/selection.ts';
import type { Feed } from '../feed/feed.ts';
import { onDestination, plainText } from '../requests.ts';
import { named, nullable, strict, Uuid } from '../schemas.ts';
import type { Services } from '../services.ts';
import { cleanFeed } from './feed.ts';
import { select, Selection, type SelectionServices } from './selection.ts';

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
  preview: Type.Optional(
    Uuid('The `preview` of a dry run. Only what it has shown is erased, and `incomplete` lists the rest.'),
  ),
  dry_run: Type.Optional(Type.Boolean({ default: false, description: 'Only report what the request would do.' })),
});

const State = Type.Enum(['waiting', 'stored', 'deleted', 'dead', 'discarded']);
const Ids = (description: string) => Type.Array(Type.String(), { description });
export const Erasure = named('Erasure', {
  id: nullable(Type.Integer(), 'For GET /v0/erasures/{id}. Null for a dry run, and if nothing was selected.'),
  preview: Type.Optional(Type.String({ description: 'Only a dry run has this. It lasts for a day.' })),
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
    'Changes and deletions of source rows, and their follow-ups, that may still have to remove data. Only their history was erased.',
  ),
  incomplete: Type.Array(
    Type.Object({ reason: Type.String(), message_ids: Ids('The messages concerned, if they are known.') }),
    { description: 'Why the erasure is not complete, and what to do.' },
  ),
  unknown: Ids('IDs that the destination does not have. They are removed from the other stores all the same.'),
  follow_ups_left: Ids('Follow-ups that were not erased, because `follow_ups` was false.'),
  schedules: Type.Optional(Ids('The removed schedules that the application had created. Missing if there are none.')),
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
  response: { 200: Erasure, ...errorAnswers({ 409: 'There is no such preview.' }) },
};
const progressSchema = {
  tags,
  summary: 'Show whether an erasure has reached the attempt log and the queues',
  params: Type.Object({ id: Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER }) }),
  response: { 200: ErasureProgress, ...errorAnswers({ 404: 'There is no such erasure.' }) },
};

type ErasureServices = SelectionServices &
  Pick<Services, 'pool' | 'guard' | 'lanes' | 'queues' | 'logger'> & { feed: Feed };

export function registerErasures(app: HttpServer, services: ErasureServices): void {
  const { pool, deskPool, feed, guard, lanes, queues, logger } = services;
  const onRequest = guard.requireRole('operator');

  app.post('/v0/erasures', { onRequest, schema: eraseSchema }, async (request): Promise<Erasure> => {
    const { selection, reason, preview, follow_ups: withFollowUps = true, dry_run: isDryRun = false } = request.body;
    const comment = plainText('reason', reason);
    if (comment === null && !isDryRun) throw invalidRequest('An erasure needs a "reason" for the audit log.');
    const by = comment === null || isDryRun ? undefined : { actor: guard.actorOf(request).name, comment };
    const previewed = preview === undefined ? undefined : await readPreviewed(deskPool, preview);
    // Read in the order that messages flow (outboxes, queues, destination), so that no message is missed.
    const outboxes = 'group' in selection ? await readOutboxes(services) : [];
    const backlogs = await readBacklogs(services);
    const backlogged = [...backlogs.keys()].flatMap((lane) => lanes.namesIn(lane));
    const { messageIds, orphans, doubtful, schedules, newSchedules } = await select(
      selection,
      services,
      by?.actor,
      previewed,
    );
    const repeated = await onDestination(() => findRunsOfKeyed(deskPool, messageIds, schedules));
    const erasure = await onDestination(() =>
      eraseMessages(deskPool, { messageIds, orphans, backlogged, withFollowUps, previewed, by }),
    );
    if (by) await cleanFeed(pool, feed).catch((err: unknown) => logger.warn({ err }, 'the feed will be cleaned later'));
    const found = new Set(erasure.messages.map(({ messageId }) => messageId));
    const left = [
      ...Object.entries(PENDING).map(([pending, why]) => ({
        reason: why,
        message_ids: erasure.messages.flatMap((one) => (one.pending === pending ? one.messageId : [])),
      })),
      { reason: REPEATED, message_ids: repeated },
      { reason: DOUBTFUL, message_ids: [...new Set(doubtful)].filter((id) => !found.has(id)) },
    ].filter(({ message_ids: ids }) => ids.length > 0);
    if (erasure.notPreviewed.length + newSchedules > 0)
      left.push({ reason: NOT_PREVIEWED, message_ids: erasure.notPreviewed });
    // The queues may still hold more messages of the group, or more versions of an erased row, so report any backlog for those kinds.
    const openKinds =
      'group' in selection ? [selection.kind] : erasure.messages.flatMap((one) => (one.isRow ? one.kind : []));
    const unsearched = new Set([...outboxes, ...openKinds.flatMap((kind) => backlogs.get(lanes.of(kind)) ?? [])]);
    return {
      id: erasure.request ?? null,
      ...(isDryRun && {
        preview: await onDestination(() => storeIds(deskPool, [...messageIds, ...found, ...schedules])),
      }),
      messages: erasure.messages.filter((one) => !one.pending).map(shownErased),
      pending_deletions: erasure.messages.flatMap((one) => (one.pending ? one.messageId : [])),
      incomplete: [...left, ...[...unsearched].map((why) => ({ reason: why, message_ids: [] }))],
      unknown: messageIds.filter((id) => !found.has(id) && (previewed?.has(id) ?? true)),
      follow_ups_left: erasure.followUps,
      ...(schedules.length > 0 && { schedules }),
      out_of_reach: [...(await readOutOfReach(queues)), ...OUT_OF_REACH],
    };
  });

  app.get('/v0/erasures/:id', { onRequest, schema: progressSchema }, async ({ params: { id } }) => {
    const progress = await onDestination(() => readProgress(pool, id));
    if (progress) return progress;
    throw new ApiError(404, 'ERASURE_UNKNOWN', `There is no erasure ${id}. Check the ID.`);
  });
}

async function readPreviewed(pool: Services['pool'], id: string): Promise<Set<string>> {
  await requirePreview(pool, EVERYTHING, id);
  return onDestination(() => readPreviewedIds(pool, id));
}

const shownErased = ({ messageId, kind, state, isFollowUp, rowExists }: FoundMessage): Erasure['messages'][number] => ({
  message_id: messageId,
  kind,
  state_before: state,
  state: state === 'waiting' || state === 'dead' ? 'discarded' : state,
  is_follow_up: isFollowUp,
  row_exists: rowExists,
});

const PENDING: Record<NonNullable<FoundMessage['pending']>, string> = {
  change:
    'Changes of source rows have not taken effect, and were kept because they may remove data. Delete or anonymize the rows if you have not. ' +
    'Let the changes finish, or restore and redrive them, and erase again.',
  'follow-up':
    'Follow-ups of source rows have not taken effect, and were kept because they may remove data. Let them finish, or cancel or discard those ' +
    'that remove nothing, and erase again.',
  repeat:
    'The latest version of a row, or the key of a deleted one, was kept because it has to run again if a late attempt restores older data. ' +
    `Erase again ${LATE_ATTEMPT_WINDOW} after its last change, and after the end of any handler that still runs for it.`,
};
const NOT_PREVIEWED =
  'Some messages or schedules were not in the dry run, and are left as they are. Check them with another dry run, and erase again.';
const REPEATED = 'Some messages are runs of a schedule that still has their data. Erase it by its kind and key.';
const DOUBTFUL =
  'Some messages may belong to the group, but are invalid, or their bodies or parents are deleted. Check them with messages show, and erase them by ID.';

/** Returns an explanation for each lane whose queues are unavailable or have a backlog. */
async function readBacklogs({ lanes, queues }: ErasureServices): Promise<Map<string, string>> {
  const backlogs = new Map<string, string>();
  const read = async (lane: string) => {
    const [intake, own] = await Promise.all([
      // A lane may have no intake queue.
      queues
        .readConfirmed(intakeQueue(lane))
        .catch((error: unknown) => (replyCodeOf(error) === undefined ? undefined : { ready: 0 })),
      queues.readConfirmed(laneQueue(lane)).catch(() => undefined),
    ]);
    // Each delivery in the lane's queue may be a full list.
    if (own && intake && own.ready * MAX_IN_LIST + intake.ready < (own.consumers > 0 ? BACKLOG_THAT_EXPLAINS : 1))
      return;
    const why = own && intake ? 'have a backlog' : 'are unavailable';
    backlogs.set(
      lane,
      `The queues of lane ${lane} ${why}, and cannot be searched. Erase again once consumers have caught up.`,
    );
  };
  await Promise.all([...lanes.all.keys()].map(read));
  return backlogs;
}

/** Returns an explanation for each source that is unavailable or has a backlog in its outbox. */
async function readOutboxes({ sourceApis }: ErasureServices): Promise<string[]> {
  const reasons = sourceApis.map(async (api) => {
    const answer = await readSource(api).catch(() => undefined);
    const waiting = answer?.tables.reduce((left, table) => left - table.unpublished, answer.unpublished) ?? 0;
    if (answer && waiting < (answer.state === 'failed' ? 1 : BACKLOG_THAT_EXPLAINS)) return [];
    const why = answer ? 'has a backlog' : 'is unavailable';
    return `Source ${api.system} ${why}, so its outbox may have messages of the group. Erase again once it has caught up.`;
  });
  return (await Promise.all(reasons)).flat();
}

const OUT_OF_REACH = [
  'your own tables: source rows, their copies, and the results of handlers',
  'the services that handlers have called, and what other programs have taken from our queues, even if they have not acknowledged it',
  'messages in an outbox, and those that a consumer has received, until their first attempt has ended',
  'Kafka, if attempts are published to it',
  'log collectors, the logs of containers, traces, and notifications that were already sent',
  'backups, and the files of the servers until they reuse the space: WAL, dead tuples, the logs of quorum queues',
];

/** Describes the messages that are still in our own queues, where they cannot be searched. */
async function readOutOfReach(queues: Services['queues']): Promise<string[]> {
  const [inLanes, forKafka] = await Promise.all([queues.readReady(), queues.readyIn(KAFKA_QUEUE)]);
  const some = (count: number | undefined, where: string) => (count ? [`${counted(count, 'message')} ${where}`] : []);
  return [
    ...some(inLanes, 'in the queues of the lanes. If one of them has the same data, erase it once it was processed'),
    ...some(forKafka, 'in kafka_events, on the way to Kafka'),
  ];
}
