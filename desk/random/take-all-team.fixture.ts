// A running team of `take-all.broker.test.ts`: its service, its archive, and what each of them must have received.
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelModel, Message } from 'amqplib';
import { eventually } from '../../test/harness/eventually.ts';
import { messagesIn } from '../../test/harness/vhosts.ts';
import type { HeldLetter } from './take-all-desk.fixture.ts';
import { type ArchivePlan, isTaken, type SoloTeamPlan } from './take-all-plan.fixture.ts';
import { report, without } from './topology-checker.fixture.ts';
import { deathKeyOf, declareQueue, declareTeam, type Declaring } from './topology-declarations.fixture.ts';
import { attemptsAt, deadLetterExchangeOf } from './topology-plan.fixture.ts';
import { startService } from './topology-service.fixture.ts';

/** In milliseconds. */
const POLL_INTERVAL = 250;

async function startArchive(connection: ChannelModel, { queue, reads }: ArchivePlan) {
  const channel = await connection.createChannel();
  const mishaps: string[] = [];
  channel.on('error', (error: Error) => mishaps.push(`the archive of ${queue}: ${error.message}`));
  const received: string[] = [];
  function keep(message: Message): void {
    received.push(String(message.properties.messageId));
    channel.ack(message);
  }

  /** Both ways to read return a function that ends the reading. */
  async function subscribe() {
    const { consumerTag } = await channel.consume(queue, (message) => message && keep(message));
    return () => channel.cancel(consumerTag);
  }
  function poll() {
    const stopping = new AbortController();
    async function run(): Promise<void> {
      while (!stopping.signal.aborted) {
        const message = await channel.get(queue);
        if (message) keep(message);
        else await sleep(POLL_INTERVAL);
      }
    }
    const ended = run().catch((error: unknown) => mishaps.push(`the archive of ${queue}: ${String(error)}`));
    return () => {
      stopping.abort();
      return ended;
    };
  }

  let end: (() => Promise<unknown>) | undefined;
  async function start(): Promise<void> {
    end ??= reads === 'polls' ? poll() : await subscribe();
  }
  async function stop(): Promise<void> {
    await end?.();
    end = undefined;
  }
  await start();
  return { queue, received, mishaps, start, stop };
}

export type Team = Awaited<ReturnType<typeof startTeam>>;

export async function startTeam(connection: ChannelModel, declaring: Declaring, plan: SoloTeamPlan) {
  const { deadLetterQueue, secondQueue } = plan;
  const [servicePlan] = plan.services;
  const { name } = servicePlan;
  await declareTeam(declaring, plan);
  if (secondQueue) {
    await declareQueue(declaring, secondQueue);
    await declaring.channel.bindQueue(secondQueue.name, deadLetterExchangeOf(servicePlan), deathKeyOf(servicePlan));
  }
  const archive = plan.archive && (await startArchive(connection, plan.archive));
  const service = await startService(connection, plan, servicePlan);
  const { letters, flaky, published, timesEnded } = service;
  const attempts = attemptsAt(plan, servicePlan);
  const sent = () => letters.filter((id) => published.includes(id));
  const deathsOf = (id: string) => attempts - Number(flaky.includes(id));

  return {
    ...{ plan, service, archive },
    /** Publishes this share of the letters that are left, and resolves once each of them has failed. */
    async fail(share: number): Promise<void> {
      const left = without(letters, published);
      await service.failAt(left.slice(0, Math.ceil(left.length * share)));
    },

    /** Resolves once the archive has received the last letter. It would have received all others before that. */
    untilArchived: () =>
      eventually(() => {
        const last = sent().at(-1) ?? '';
        if (archive && !archive.received.includes(last)) throw new Error(`the archive has not received ${last}`);
      }),

    /** Lists the letters that the desk has yet to take or to retry. */
    unsettled(held: readonly HeldLetter[]): string[] {
      const open = (isTaken(plan) ? sent() : []).flatMap((id) => {
        const { state = 'missing' } = held.find((one) => one.id === id) ?? {};
        // A letter whose retry has succeeded only counts as stored some seconds later.
        const isSettled = timesEnded(id) >= attempts && (state === 'dead' || flaky.includes(id));
        return isSettled ? [] : `${id} (${state}, after ${timesEnded(id)} deliveries)`;
      });
      return report('the desk has not taken or retried these letters', open);
    },

    /** Call this once the service has caught up. */
    missedByService: (): string[] => [
      ...service.mishaps.map((mishap) => `${name}: ${mishap}`),
      ...report(`${name} has missed messages`, without(without(published, letters), service.finished())),
    ],

    /** Call this after `untilArchived`. */
    missedByArchive: (): string[] =>
      archive
        ? [
            ...archive.mishaps,
            ...report(`the archive of ${archive.queue} has missed letters`, without(sent(), archive.received)),
          ]
        : [],

    /** Checks the numbers of deliveries and of copies. Call it once all letters are settled. */
    async wrongCounts(url: string, held: readonly HeldLetter[]): Promise<string[]> {
      const found = published.flatMap((id) => {
        const due = letters.includes(id) ? attempts : 1;
        return timesEnded(id) === due ? [] : `${id} was delivered ${timesEnded(id)} times instead of ${due}`;
      });
      const ours = held.map(({ id }) => id).filter((id) => id.startsWith(name));
      found.push(
        ...report('the desk holds messages that are not its own', without(ours, isTaken(plan) ? letters : [])),
      );

      // Each death leaves a copy in each dead-letter queue, and the desk empties at most one of them.
      const deaths = letters.reduce((sum, id) => sum + deathsOf(id), 0);
      const queues = [deadLetterQueue.name, ...(secondQueue ? [secondQueue.name] : [])];
      const copiesIn = async (queue: string) =>
        queue === archive?.queue ? archive.received.length : messagesIn(url, queue);
      const copies = (await Promise.all(queues.map(copiesIn))).sort((a, b) => a - b).join(' and ');
      const due = queues.map((_, n) => (n === 0 && isTaken(plan) ? 0 : deaths)).join(' and ');
      if (copies !== due) found.push(`${queues.join(' and ')}: the team has ${copies} letters instead of ${due}`);
      return found;
    },
  };
}
