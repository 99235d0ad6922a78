// Decides who may sample the live traffic of a queue, limits the samples of this process, and audits them.
import type { FastifyRequest } from 'fastify';
import { writeAudit } from '../../../db/destination/access/users.ts';
import type { Selection } from '../../../db/destination/dead-letters/selection.ts';
import { inTransaction } from '../../../db/pool.ts';
import { readOrigins, type ServiceQueue, serviceQueueOf } from '../../../desk/sample/place.ts';
import { type LiveSample, SampleRefusedError, takeSample } from '../../../desk/sample/take.ts';
import { follow } from '../../../runtime/abort.ts';
import { reasonOf } from '../../../runtime/errors.ts';
import { isProgrammingError } from '../../../runtime/programming-errors.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { ApiError } from '../../http/errors.ts';
import { onDestination } from '../requests.ts';
import type { Services } from '../services.ts';
import type { QueueViewReader } from './queue-view.ts';
import { unknownQueue } from './queues.ts';

/** The survey, the connection and the bindings may take this many milliseconds. */
const SETUP_TIMEOUT = 30_000;
const AT_ONCE = 4;

interface Asked {
  queue: string;
  seconds: number;
  /** The letters to explain. */
  selection: Selection;
  /** Is aborted once the client has gone. */
  closed: AbortSignal;
}

const refusal = (queue: string, reason: string): ApiError =>
  new ApiError(409, 'SAMPLE_REFUSED', `We take no sample of queue ${queue}, because ${reason}.`);

export function createSampler({ kinds, deskPool: pool, guard, env = {} }: Services, readView: QueueViewReader) {
  const running = new Set<string>();
  const stopping = new AbortController();

  async function requireOperator(request: FastifyRequest, queue: string): Promise<void> {
    const { queues } = await readView(await guard.accessOf(request));
    if (!queues.some((one) => one.queue === queue)) throw unknownQueue(queue);
    if (!(await guard.accessOf(request, 'operator')).has(queue))
      throw guard.refuse(request, `You are only a viewer of queue ${queue}.`);
  }

  /** The first letters of a queue may only arrive during its sample. */
  async function locate({ queue, selection }: Asked): Promise<ServiceQueue> {
    const origins = await onDestination(async () => {
      const known = await readOrigins(pool, selection);
      return known.length > 0
        ? known
        : (await guard.readOwnership()).locate(queue).map(({ kind }) => ({ kind, queue }));
    });
    const target = serviceQueueOf(origins, kinds, env);
    if ('reason' in target) throw refusal(queue, target.reason);
    return target;
  }

  async function take(actor: string, target: ServiceQueue, { queue, seconds, closed }: Asked): Promise<LiveSample> {
    const duration = seconds * 1_000;
    const late = AbortSignal.timeout(duration + responseTimeout(SETUP_TIMEOUT));
    const { signal, release } = follow(closed, stopping.signal, late);
    const entry = { actor, action: 'sample', detail: { seconds }, queues: [queue] };
    const beforeReading = () => onDestination(() => inTransaction(pool, (client) => writeAudit(client, entry)));
    try {
      return await takeSample(target, { duration, signal, beforeReading });
    } catch (error) {
      if (error instanceof SampleRefusedError) throw refusal(queue, error.message);
      if (error instanceof ApiError || isProgrammingError(error)) throw error;
      const reason = stopping.signal.aborted ? 'the web process is stopping' : reasonOf(error);
      throw new ApiError(503, 'SAMPLE_FAILED', `The sample of queue ${queue} has failed: ${reason}. Try again.`);
    } finally {
      release();
    }
  }

  return {
    /** Passes the sample to `explain`. Rejects with an `ApiError`. */
    async use<T>(request: FastifyRequest, asked: Asked, explain: (sample: LiveSample) => Promise<T>): Promise<T> {
      const { queue } = asked;
      await requireOperator(request, queue);
      const target = await locate(asked);
      if (running.has(queue)) throw refusal(queue, 'one is being taken. Try again when it has ended');
      if (running.size >= AT_ONCE)
        throw refusal(queue, `${AT_ONCE} others are being taken. Try again when one has ended`);
      running.add(queue);
      try {
        const sample = await take(guard.actorOf(request).name, target, asked);
        // Another kind may hide other fields, and read another broker.
        if ((await locate(asked)).kind.name !== target.kind.name)
          throw refusal(queue, 'its first letters have just arrived. Try again');
        return await explain(sample);
      } finally {
        running.delete(queue);
      }
    },
    /** Ends the running samples. */
    stop: () => stopping.abort(),
  };
}
