// Lets an operator pause, stop and resume the retries of some queues while the desk runs.
import type { FastifyRequest } from 'fastify';
import Type, { type Static } from 'typebox';
import { findQueueIds } from '../../../desk/store/queues.ts';
import {
  changeRetries,
  endStoppedRetries,
  RETRY_CHANGES,
  type RetryChange,
} from '../../../desk/store/retry-controls.ts';
import { namesOfForeign } from '../../../messages/message-kind.ts';
import { ApiError, errorAnswers, invalidRequest } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { FOR_TEAMS } from '../access/guard.ts';
import { groupedBy } from '../by-kind.ts';
import { onDestination, plainText } from '../requests.ts';
import { named, strict } from '../schemas.ts';
import type { Services } from '../services.ts';
import { choiceOf, chosenAccess, queueFields, type QueueQuery } from './queue-choice.ts';
import type { Queue } from './queue-schema.ts';
import type { QueueViewReader } from './queue-view.ts';
import { unknownQueue } from './queues.ts';

const RetryCommand = strict('RetryCommand', {
  ...queueFields,
  comment: Type.Optional(Type.String({ maxLength: 1_000, description: 'A reason for the audit log and for status.' })),
});

export const RetriesChanged = named('RetriesChanged', {
  changed: Type.Array(Type.String(), { description: 'The queues whose retries have changed their state.' }),
  unchanged: Type.Array(Type.String(), { description: 'The queues whose retries were in that state already.' }),
  dead: Type.Integer({ description: 'How many waiting retries a stop has made dead letters.' }),
});
export type RetriesChanged = Static<typeof RetriesChanged>;

const SUMMARIES: Record<RetryChange, string> = {
  pause: 'Hold the retries of some queues. Redrives go on',
  stop: 'Make the waiting retries of some queues dead letters, and retry no new ones',
  resume: 'Let the paused or stopped retries of some queues continue',
};

const response = {
  200: RetriesChanged,
  ...errorAnswers({ 404: 'The list of queues has no such queue.', 409: 'None of the queues gets retries.' }),
};

/** A letter may still wait for a retry that an earlier config has given it. */
const canBeSteered = ({ retry_state: state, retrying }: Queue): boolean => state !== 'off' || retrying > 0;

/** `POST /v0/retries/pause`, `stop` and `resume`. */
export function registerRetries(
  app: HttpServer,
  { kinds, deskPool: pool, guard }: Services,
  readView: QueueViewReader,
): void {
  /** A pattern leaves out the queues on which the caller is only a viewer, but a name must be that of an operator's queue. */
  async function choose(request: FastifyRequest, asked: QueueQuery): Promise<string[]> {
    const { names, patterns } = choiceOf(asked);
    if (names.length + patterns.length === 0) throw invalidRequest('Name a queue, or give queue_patterns.');
    const { queues: visible } = await readView(await chosenAccess(guard, request, asked));
    const { has: mayChange } = await guard.accessOf(request, 'operator');
    for (const name of names) {
      if (!visible.some((one) => one.queue === name)) throw unknownQueue(name);
      if (!mayChange(name)) throw guard.refuse(request, `You are only a viewer of queue ${name}.`);
    }
    const own = visible.filter((one) => mayChange(one.queue));
    if (own.length === 0)
      throw new ApiError(404, 'QUEUE_UNKNOWN', `No queue that you can change matches ${patterns.join(' or ')}.`);
    if (!own.some(canBeSteered))
      throw new ApiError(
        409,
        'NO_RETRIES',
        'The desk does not retry the letters of this queue, so nothing was changed.',
      );
    return own.filter(canBeSteered).map((one) => one.queue);
  }

  /** A member only reads the audit log of queues that we have stored, and a queue may not have had a letter yet. */
  async function store(queues: readonly string[]): Promise<void> {
    const { locate } = await guard.readOwnership();
    for (const [kind, own] of groupedBy(queues.flatMap(locate), (one) => one.kind))
      await findQueueIds(
        pool,
        kind,
        own.map(({ name }) => name),
      );
  }

  for (const change of RETRY_CHANGES) {
    const schema = { tags: ['desk'], summary: SUMMARIES[change], body: RetryCommand, response };
    const options = { onRequest: guard.requireRole('operator'), config: FOR_TEAMS, schema };
    app.post(`/v0/retries/${change}`, options, async (request): Promise<RetriesChanged> => {
      const by = { actor: guard.actorOf(request).name, comment: plainText('comment', request.body.comment) };
      const queues = await choose(request, request.body);
      return onDestination(async () => {
        await store(queues);
        const changed = new Set(await changeRetries(pool, change, queues, by));
        const dead = change === 'stop' ? await endStoppedRetries(pool, { kinds: namesOfForeign(kinds), queues }) : 0;
        return { changed: [...changed].sort(), unchanged: queues.filter((one) => !changed.has(one)).sort(), dead };
      });
    });
  }
}
