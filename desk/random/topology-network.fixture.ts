// The network faults of `topologies.broker.test.ts`: slow connections, and connections of one consumer that become half-open.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { Random } from '../../test/faults/random.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { withChannel } from '../../test/harness/vhosts.ts';
import type { Desk } from './topology-desk.fixture.ts';
import { attemptsAt, staysDead } from './topology-plan.fixture.ts';
import type { Service } from './topology-service.fixture.ts';
import { expectNoHarm, forAll, type World } from './topology-world.fixture.ts';

/** A slow connection holds back this share of its packets, for up to this many milliseconds. */
const STALLS = { share: 0.01, longest: 300 };

/** Slows one consumer's connections to the broker, and the other's to the database. Returns a function that ends that. */
export function slowDown({ instances: [first, second] }: Desk, random: Random): () => void {
  const proxies = [first.proxies.broker, second.proxies.database];
  for (const proxy of proxies) proxy.delay(() => (random.chance(STALLS.share) ? random.between(0, STALLS.longest) : 0));
  return () => {
    for (const proxy of proxies) proxy.delay(() => 0);
  };
}

export interface Outage {
  server: 'broker' | 'database';
  /** The index of the consumer that loses its connections. */
  victim: 0 | 1;
  /** Each of the outage's two halves lasts this many milliseconds. Together, they are longer than a gap that the watcher ignores. */
  half: number;
}

export function drawOutages(random: Random): Outage[] {
  const victims = random.shuffle([0, 1] as const);
  return random
    .shuffle(['broker', 'database'] as const)
    .map((server, n) => ({ server, victim: victims[n] ?? 0, half: Math.round(random.between(1_700, 2_500)) }));
}

const markerOf = ({ server }: Outage) => `:${server}-outage-`;
const lettersOf = ({ plan }: Service, outage: Outage) => [0, 1, 2].map((n) => `${plan.name}${markerOf(outage)}${n}`);

/** Puts a letter into each dead-letter queue. Resolves with a function that waits until the desk has each of them. */
async function probe({ url, teams, desk }: World, label: string) {
  const idOf = (queue: string) => `${queue}:${label}`;
  const queues = teams.map(({ deadLetterQueue }) => deadLetterQueue.name);
  await withChannel(url, async (channel) => {
    for (const queue of queues) channel.sendToQueue(queue, Buffer.from(idOf(queue)), { messageId: idOf(queue) });
    await channel.waitForConfirms();
  });
  return () =>
    eventually(async () => {
      const ids = (await desk.letters()).map(({ id }) => id);
      const unread = queues.filter((queue) => !ids.includes(idOf(queue)));
      expect(unread, `these queues were not read ${label}`).toEqual([]);
    });
}

async function playOutage(world: World, services: readonly Service[], outage: Outage): Promise<void> {
  const { desk } = world;
  const { server, victim, half } = outage;
  const proxy = desk.instances[victim].proxies[server];
  const read = async () => (await desk.letters()).filter(({ id }) => id.includes(markerOf(outage)));

  // At first, requests arrive, but their answers are lost. For the broker, that begins when a connection publishes a letter.
  proxy.loseAnswersTo(server === 'broker' ? markerOf(outage) : '');
  await desk.redrive(await read());
  const untilRead = await probe(world, `during-the-outage-of-the-${server}`);
  await sleep(half);
  proxy.cut();
  await sleep(half);
  proxy.loseAnswersTo(undefined);
  proxy.restore();

  await untilRead();
  const letters = await eventually(async () => {
    const found = await read();
    expect(found.filter(({ state }) => state === 'waiting')).toEqual([]);
    return found;
  });
  expect(letters.filter(({ state }) => state !== 'stored')).toEqual([]);

  // The victim has to read every queue again by itself.
  const other = desk.instances[victim === 0 ? 1 : 0];
  await other.stop();
  const untilReadAgain = await probe(world, `after-the-outage-of-the-${server}`);
  await untilReadAgain();
  await other.start();

  // One lost connection excuses one repeat, and the letter's history has to show it.
  await forAll(services, (service) => service.catchUp());
  const miscounts = services.flatMap((service) =>
    lettersOf(service, outage).flatMap((id) => {
      const times = service.timesEnded(id) - attemptsAt(service.team, service.plan);
      const repeats = letters.find((letter) => letter.id === id)?.repeats ?? 0;
      const isRight = times === 1 || (times === 2 && repeats > 0);
      return isRight ? [] : `one redrive has delivered ${id} ${times} times, and has recorded ${repeats} repeats`;
    }),
  );
  expectNoHarm(miscounts);
}

/** Redrives letters while one consumer cannot reach a server. The other consumer sees everything, so no fate may be unknown. */
export async function playOutages(world: World, outages: readonly Outage[]): Promise<void> {
  const services = world.services.filter(({ team, plan }) => !staysDead(team, plan));
  const idsAt = (service: Service) => outages.flatMap((outage) => lettersOf(service, outage));
  await forAll(services, (service) => service.failAt(idsAt(service)));
  await eventually(async () => {
    const dead = (await world.desk.letters()).flatMap(({ id, state }) => (state === 'dead' ? id : []));
    expect(services.flatMap(idsAt).filter((id) => !dead.includes(id))).toEqual([]);
  });
  for (const service of services) service.stopRelapsing();
  for (const outage of outages) await playOutage(world, services, outage);
}
