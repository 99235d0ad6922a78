// The last phase of `topologies.broker.test.ts`: services reject redriven letters while their dead-letter queue has a backlog, or is gone.
import { expect } from 'vitest';
import { eventually } from '../../test/harness/eventually.ts';
import { messagesIn, withChannel } from '../../test/harness/vhosts.ts';
import { storedDespiteFailure } from './topology-checker.fixture.ts';
import { declareDeadLetterQueue } from './topology-declarations.fixture.ts';
import { FILLER, type Letter } from './topology-desk.fixture.ts';
import { attemptsAt, backlogOf, staysDead, type TeamPlan } from './topology-plan.fixture.ts';
import { lateLettersOf } from './topology-service.fixture.ts';
import { expectNoHarm, forAll, type World } from './topology-world.fixture.ts';

/** This time never runs out by itself, so the test decides what happens during a watch, however busy the machine is. */
const WATCH = '1h';

function incidentOf({ url, declaring, desk, services: all }: World, team: TeamPlan) {
  const { name } = team.deadLetterQueue;
  const services = all.filter((one) => one.team === team && !staysDead(team, one.plan));
  const ids = services.flatMap(lateLettersOf);

  const untilLetters = (isExpected: (letter: Letter) => boolean) =>
    eventually(async () => {
      const letters = (await desk.letters()).filter(({ id }) => ids.includes(id));
      const wrong = letters.filter((letter) => !isExpected(letter));
      expect(wrong, JSON.stringify(wrong[0])).toEqual([]);
      expect(letters.map(({ id }) => id)).toEqual(ids.toSorted());
      return letters;
    });
  const untilDeliveredAgain = (times: number) =>
    eventually(() => {
      for (const service of services)
        for (const id of lateLettersOf(service))
          expect(service.timesEnded(id), id).toBe(attemptsAt(team, service.plan) + times);
    });
  async function rejectAll(): Promise<void> {
    for (const service of services) service.release();
    await untilDeliveredAgain(1);
  }

  return {
    async sendToStalledServices(): Promise<void> {
      await forAll(services, (service) => service.failAt(lateLettersOf(service)));
      const dead = await untilLetters(({ state }) => state === 'dead');
      for (const service of services) service.stall();
      await desk.redrive(dead);
      const isHeld = (id: string) => services.some((service) => service.holding().includes(id));
      await untilLetters(({ id, send }) => send === 'queued' || (send === 'watching' && isHeld(id)));
      await eventually(() => {
        for (const { holding, plan } of services) expect(holding(), plan.name).not.toEqual([]);
      });
    },

    /** Call this while no consumer runs, so that the depth of the queue shows that all deaths have arrived. */
    async rejectBehindBacklog(): Promise<void> {
      await withChannel(url, async (channel) => {
        for (let n = 0; n < backlogOf(team); n += 1)
          channel.sendToQueue(name, Buffer.from('{}'), { messageId: `${name}${FILLER}${n}` });
        await channel.waitForConfirms();
      });
      await rejectAll();
      await eventually(async () => expect(await messagesIn(url, name), name).toBe(backlogOf(team) + ids.length));
    },

    async outlastWatch(): Promise<void> {
      await untilLetters(({ send }) => send !== 'queued');
      await desk.endWatchTime(name);
      await eventually(async () => expect(await desk.hasWatchedPastEnd(name), name).toBe(true));
    },

    async rejectDuringOutage(): Promise<void> {
      await withChannel(url, (channel) => channel.deleteQueue(name));
      await rejectAll();
      await desk.endWatchTime(name);
      // We would miss a deletion that is undone between two counts.
      await untilLetters(({ state }) => state !== 'waiting');
      expectNoHarm(storedDespiteFailure(ids, await desk.everStored()));
      await untilLetters(({ state, send }) => state === 'dead' && send === 'unknown');
      await declareDeadLetterQueue(declaring, team);
    },

    async redriveAfterFix(): Promise<void> {
      const dead = await untilLetters(({ state }) => state === 'dead');
      expectNoHarm(storedDespiteFailure(ids, await desk.everStored()));
      for (const service of services) service.stopRelapsing();
      await desk.redrive(dead);
      await untilLetters(({ send }) => send === 'watching');
      await desk.endWatchTime(name);
      await untilLetters(({ state }) => state === 'stored');
      await untilDeliveredAgain(2);
    },
  };
}

export async function playIncidents(world: World): Promise<void> {
  const { desk, teams } = world;
  const backlogs = teams.filter((team) => backlogOf(team) > 0).map((team) => incidentOf(world, team));
  const outages = teams.filter(({ incident }) => incident === 'outage').map((team) => incidentOf(world, team));
  const all = [...backlogs, ...outages];

  await desk.restartConsumers(WATCH);
  await forAll(all, (one) => one.sendToStalledServices());
  await desk.stopConsumers();
  await forAll(backlogs, (one) => one.rejectBehindBacklog());
  const unblock = await desk.blockReaders();
  await desk.startConsumers(WATCH);
  await forAll(backlogs, (one) => one.outlastWatch()).finally(unblock);
  await forAll(outages, (one) => one.rejectDuringOutage());
  await forAll(all, (one) => one.redriveAfterFix());
}
