// The acceptance test of a framework. It asks the same of each one, and counts at the handler of its service.
import type { Static } from 'typebox';
import { expect } from 'vitest';
import type { Letter } from '../../apis/web/dead-letters/letter.ts';
import type { Queue } from '../../apis/web/desk/queue-schema.ts';
import type { Operation } from '../../cli/api-client/operations.ts';
import { eventually } from '../harness/eventually.ts';
import { messagesIn } from '../harness/vhosts.ts';
import { openDesk } from './desk.ts';
import type { Expectations } from './recording.ts';
import type { Run, Service, World } from './world.ts';

export const PROMISE = 'its failures are found, shown, bounded, redriven once and given back';

const DESK_PREFIX = 'ingestion.';
const RETRY = ['50ms', '50ms'];
/** No watch ends during the test, so a slow machine cannot make a canary pass. */
const WATCH = '1h';

type Scene = Awaited<ReturnType<typeof takeFailures>>;

export async function checkFramework(world: World, service: Service, expected: Expectations): Promise<void> {
  const scene = await takeFailures(world, service, expected);
  await (expected.rejectsEachAttempt ? checkCopies(scene) : checkLetters(scene));
  expect(await messagesIn(world.url, expected.queue), 'the backlog in the end').toBe(0);
  expect(Math.max(...(await scene.runsThat('elsewhere'))), 'the runs of a message in other services').toBeLessThan(2);
}

/** Lets two messages fail, checks that the plan finds their queue, and starts a desk with retries. */
async function takeFailures(world: World, service: Service, expected: Expectations) {
  const { queue, errorQueue, take, attempts = 1 } = expected;
  const desk = await openDesk(world);
  /** Waits for a check, unless the service has a fault, which would otherwise only show as a timeout. */
  async function until<T>(check: () => Promise<T>): Promise<T> {
    const result = await eventually(async () => (service.faults.length > 0 ? undefined : check()));
    if (service.faults.length > 0) throw service.faults[0];
    return result as T;
  }
  const runsThat = async (outcome: Run['outcome']) => countsOf(await service.runs(), outcome);

  await service.send(0, 1);
  await until(async () => expect(await runsThat('failed'), 'runs before the desk').toEqual([attempts, attempts]));
  const plan = await until(async () => {
    const found = await desk.plan();
    // `*` only takes a queue that is certain, which it is once RabbitMQ's statistics show the service.
    const listed = found.dead_letter_queues.find((one) => one.queue === errorQueue);
    if (take === '*') expect(listed, 'the queue in the plan').toMatchObject({ obstacle: null });
    return found;
  });
  expect(namesIn([...plan.dead_letter_queues, ...plan.error_queues]), 'the queues of the plan').toContain(errorQueue);
  expect(namesIn(plan.losing), 'the queues that lose messages').not.toContain(errorQueue);

  const api = await desk.take({ take: [take], retry: RETRY, watch: WATCH });
  const list = async (state: 'dead' | 'discarded') =>
    (await api.get<{ dead_letters: Static<typeof Letter>[] }>('/v0/dead-letters', { state, queue })).dead_letters;
  const read = ({ id }: Operation) => api.get<Operation>(`/v0/operations/${id}`);
  const redrive = (more = {}) =>
    api.post<Operation>('/v0/dead-letters/redrive', { selection: { filter: { queue } }, ...more });
  return {
    ...{ world, service, expected, attempts, desk, api, until, runsThat, list, read, redrive },
    /** Waits until this many letters are dead, all of them count for the service's queue, and no retry is left. */
    untilDead: (count: number) =>
      until(async () => {
        const { queues } = await api.get<{ queues: Queue[] }>('/v0/queues');
        const busy = queues.filter(({ dead, retrying }) => dead + retrying > 0);
        expect(busy, 'the queues at the desk').toMatchObject(count > 0 ? [{ queue, dead: count, retrying: 0 }] : []);
        const letters = await list('dead');
        expect(letters, 'the dead letters').toHaveLength(count);
        return letters;
      }),
    /** Redrives with a canary, and cancels that once it has stopped. Resolves with the reason. */
    async tryCanary() {
      const canary = await redrive({ canary: { max_dead_share: 0 } });
      await until(async () => expect((await read(canary)).state, 'the canary').toBe('stopped'));
      const { stopped_by: stop } = await read(canary);
      await api.post(`/v0/operations/${canary.id}/cancel`);
      return stop;
    },
  };
}

async function checkLetters(scene: Scene): Promise<void> {
  const { world, service, expected, attempts, until, untilDead, runsThat } = scene;
  const { queue, errorQueue, error, getsRetries = expected.failsBy === 'rejecting' } = expected;

  // The desk shows the error, and retries only if the framework has left that to us.
  const letters = await untilDead(2);
  const failures = attempts + (getsRetries ? RETRY.length : 0);
  expect(await runsThat('failed'), 'runs with --retry').toEqual([failures, failures]);
  for (const letter of letters) expect(letter.error_message, 'the error').toContain(error ?? 'rejected');
  expect(new Set(letters.map((letter) => letter.cause_key)).size, 'the number of causes').toBe(1);
  const others = (await world.list('queues')).flatMap(({ name }) =>
    [queue, errorQueue].includes(name) || name.startsWith(DESK_PREFIX) ? [] : name,
  );
  const countElsewhere = async () =>
    (await Promise.all(others.map((name) => messagesIn(world.url, name)))).reduce((sum, count) => sum + count, 0);
  const elsewhere = await countElsewhere();

  // A canary stops at its first letter. The framework makes all its attempts again for that one.
  const stop = await scene.tryCanary();
  expect(stop?.reasons, 'why the canary was not sent').toBeUndefined();
  expect(stop, 'the step of the canary').toMatchObject({ sent: 1, dead_again: 1 });
  await untilDead(2);
  expect(await runsThat('failed'), 'runs after the canary').toEqual([failures, failures + attempts]);

  // After the fix, each letter reaches its own service once, and no other queue.
  await service.setFixed(true);
  const redriven = await scene.redrive();
  await until(async () => expect(await runsThat('succeeded'), 'runs after the redrive').toEqual([1, 1]));
  expect(await countElsewhere(), 'the messages in other queues').toBeLessThanOrEqual(elsewhere);

  // A third message fails while we watch for the others. It becomes a separate letter, even if its body is the same.
  await service.setFixed(false);
  await service.send(2);
  await untilDead(1);
  expect((await scene.read(redriven)).messages, 'the redrive').toMatchObject({ sent: 2, dead_again: 0 });
  await scene.api.stop();

  // The framework's own tools work with a letter that we give back.
  expect(await scene.desk.giveBack(), 'the letters that were not given back').toEqual([]);
  expect(await messagesIn(world.url, errorQueue), 'the letters that were given back').toBe(1);
  await service.setFixed(true);
  await service.recover();
  await until(async () => expect(await runsThat('succeeded'), 'runs in the end').toEqual([1, 1, 1]));
  expect(await runsThat('failed'), 'failed runs in the end').toEqual([failures, failures, failures + attempts]);
}

/** The framework rejects every attempt. Only the last one of each message stays a dead letter. */
async function checkCopies(scene: Scene): Promise<void> {
  const { service, expected, attempts, api, until, untilDead, runsThat } = scene;
  await until(async () => expect(await scene.list('discarded'), 'the copies').toHaveLength(2 * (attempts - 1)));
  for (const letter of await untilDead(2)) expect(letter.error_message, 'the error').toContain(expected.error);
  expect(await runsThat('failed'), 'runs with --retry').toEqual([attempts, attempts]);

  // A canary must not pass while the service is broken.
  expect(await scene.tryCanary(), 'the step of the canary').toMatchObject({ dead_again: 1, not_sent: 1 });

  await untilDead(2);
  await service.setFixed(true);
  await scene.redrive();
  await until(async () => expect(await runsThat('succeeded'), 'runs after the redrive').toEqual([1, 1]));
  await api.stop();
  expect(await runsThat('failed'), 'failed runs in the end').toEqual([attempts, attempts]);
}

const namesIn = (queues: readonly (string | { queue: string })[]) =>
  queues.map((one) => (typeof one === 'string' ? one : one.queue));

/** Counts the runs of each message. The smallest count comes first. */
function countsOf(runs: readonly Run[], outcome: Run['outcome']): number[] {
  const messages = runs.flatMap((run) => (run.outcome === outcome ? run.message : []));
  return [...new Set(messages)].map((one) => messages.filter((other) => other === one).length).sort((a, b) => a - b);
}
