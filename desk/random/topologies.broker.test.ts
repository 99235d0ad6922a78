// Reads, retries and redrives the dead letters of random topologies, and counts at their services. `TEST_SEED` draws others, and `TEST_ROUNDS` more.
import { connect } from 'amqplib';
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { closeQuietly } from '../../rabbitmq/connection.ts';
import { createClosers } from '../../runtime/lifecycle.ts';
import { createRandom, seedFor } from '../../test/faults/random.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { createVhost, eachBroker, messagesIn, type RunningBroker } from '../../test/harness/vhosts.ts';
import {
  deletedQueues,
  harmAtBystander,
  harmAtService,
  harmWhileUnhealthy,
  needlessUnknowns,
} from './topology-checker.fixture.ts';
import { declareTeam, type Declaring } from './topology-declarations.fixture.ts';
import { type Desk, openDesk } from './topology-desk.fixture.ts';
import { playIncidents } from './topology-incidents.fixture.ts';
import { drawOutages, playOutages, slowDown } from './topology-network.fixture.ts';
import { drawTeams, isRetried, missingClasses, staysDead, type TeamPlan } from './topology-plan.fixture.ts';
import { type Service, startService } from './topology-service.fixture.ts';
import { expectNoHarm, forAll, type World } from './topology-world.fixture.ts';

const SEED = Number(process.env.TEST_SEED ?? 1);
const ROUNDS = Number(process.env.TEST_ROUNDS ?? 1);

async function createWorld(broker: RunningBroker, teams: TeamPlan[]): Promise<World> {
  const closers = createClosers(silent);
  onTestFinished(() => closers.closeAll());
  const vhost = await createVhost(broker);
  closers.push('virtual host', vhost.delete);
  const connection = await connect(vhost.url, { noDelay: true });
  // A busy broker may not confirm the close in time. Deleting the virtual host then breaks the connection.
  closers.push('connection', () => closeQuietly(connection.on('error', () => undefined)));
  const declaring: Declaring = {
    channel: await connection.createChannel(),
    put: (collection, name, body) =>
      callManagement(broker.managementUrl, `/${collection}/${vhost.name}/${name}`, 'PUT', body),
  };
  for (const team of teams) await declareTeam(declaring, team);
  const services = await Promise.all(
    teams.flatMap((team) => team.services.map((plan) => startService(connection, team, plan))),
  );
  return { url: vhost.url, declaring, teams, services, desk: await openDesk(broker, vhost.url, teams, closers) };
}

/** One third of the letters dies before the consumers start, one while they read, and one while they are stopped. */
const thirdOf = ({ letters }: Service, third: number) => letters.filter((_, n) => n % 3 === third);

async function previewImports({ url, teams, services, desk }: World): Promise<void> {
  await forAll(services, (service) => service.failAt(thirdOf(service, 0)));
  await forAll(teams, async (team) => {
    const { name } = team.deadLetterQueue;
    const { length } = services.filter((one) => one.team === team).flatMap((one) => thirdOf(one, 0));
    const untilComplete = () => eventually(async () => expect(await messagesIn(url, name), name).toBe(length));
    await untilComplete();
    // Two reads would use up the lowest delivery limit.
    for (let runs = 0; runs < 2; runs += 1) {
      expect(await desk.previewImport(name), name).toMatchObject({ found: length });
      expectNoHarm(await deletedQueues(url, [team]));
      await untilComplete();
    }
  });
}

async function readLetters({ url, teams, services, desk }: World): Promise<void> {
  await Promise.all([desk.startConsumers(), forAll(services, (service) => service.failAt(thirdOf(service, 1)))]);
  await eventually(async () => {
    const kinds = new Set((await desk.letters()).map(({ kind }) => kind));
    expect(teams.map((team) => team.deadLetterQueue.name).filter((name) => !kinds.has(name))).toEqual([]);
  });
  await desk.stopConsumers();
  expectNoHarm(await deletedQueues(url, teams));
  await forAll(services, (service) => service.failAt(thirdOf(service, 2)));
  const retried = services.filter(({ team, plan }) => isRetried(team, plan) && plan.health !== 'healthy');
  await forAll(retried, (service) => service.fallIll());
  await desk.startConsumers();
  await forAll(retried, (service) => retryWhileUnhealthy(desk, service));
  await forAll(services, ({ plan, team, letters, flaky, finished }) =>
    eventually(async () => {
      // A letter also counts as stored until we have read its next death.
      expect(finished()).toEqual(expect.arrayContaining(flaky));
      const found = (await desk.letters(plan.name)).map(({ id, kind, state }) => `${id} ${state} in ${kind}`);
      const due = letters.map(
        (id) => `${id} ${flaky.includes(id) ? 'stored' : 'dead'} in ${team.deadLetterQueue.name}`,
      );
      expect(found.sort()).toEqual(due.sort());
    }),
  );
}

/** The service recovers once its retries have all been sent, or wait for it. */
async function retryWhileUnhealthy(desk: Desk, service: Service): Promise<void> {
  const { name } = service.plan;
  await eventually(async () => {
    const letters = await desk.letters(name);
    expect(letters.map(({ id }) => id)).toEqual(expect.arrayContaining(service.letters));
    const unsent = letters.filter(({ state, send }) => state === 'waiting' && send !== 'queued');
    if (!(await desk.holdsRetriesFor(name))) expect(unsent).toEqual([]);
  });
  await service.keepProducing();
  await eventually(async () => {
    const letters = await desk.letters(name);
    expectNoHarm(await harmWhileUnhealthy(service, letters));
  });
  await service.recover();
}

/** Resolves once the redrive has ended, or waits for the service. */
async function redrive({ desk }: World, service: Service): Promise<void> {
  const { plan, team } = service;
  const letters = (await desk.letters(plan.name)).filter(({ state }) => state === 'dead');
  const { targets, refusals } = await desk.previewRedrive(letters);
  const expected = staysDead(team, plan) ? [] : [{ queue: plan.name, count: letters.length }];
  expect(targets, `the dry run for ${plan.name} refuses ${JSON.stringify(refusals)}`).toMatchObject(expected);
  expect(service.received().filter((id) => service.letters.includes(id))).toEqual([]);

  const id = await desk.redrive(letters);
  await eventually(async () => {
    const { state, underWay, waitsFor } = (await desk.operation(id)) ?? {};
    const isWaiting = waitsFor?.startsWith(`queue ${plan.name} `);
    expect(
      isWaiting || (state === 'done' && underWay === 0),
      `the redrive for ${plan.name} waits for ${String(waitsFor)}`,
    ).toBe(true);
  });
  await service.keepProducing();
  if (plan.health === 'healthy') return;
  // A delivery that is on its way to the service is counted nowhere.
  await eventually(async () => expectNoHarm(await harmWhileUnhealthy(service, await desk.letters(plan.name))));
}

/** Nobody touches the first redrive again. A second one sends the letters that have failed once more. */
async function recover({ desk }: World, service: Service): Promise<void> {
  const { plan, team, letters, relapsing } = service;
  const untilDead = (dead: readonly string[]) =>
    eventually(async () => {
      const found = await desk.letters(plan.name);
      const wrong = found.filter(({ id, state }) => state !== (dead.includes(id) ? 'dead' : 'stored'));
      expect(wrong, [JSON.stringify(wrong[0]), ...service.mishaps].join('. ')).toEqual([]);
      return found.filter(({ state }) => state === 'dead');
    });
  // By now, the watcher has had time to draw wrong conclusions about the letters in the backlog.
  if (plan.health === 'slow')
    await eventually(async () => expectNoHarm(await harmWhileUnhealthy(service, await desk.letters(plan.name))));
  await service.recover();
  const dead = await untilDead(staysDead(team, plan) ? letters : relapsing);
  if (dead.length > 0 && !staysDead(team, plan)) {
    expect(service.received(), JSON.stringify(dead)).toEqual(expect.arrayContaining(relapsing));
    service.stopRelapsing();
    await desk.redrive(dead);
    await untilDead([]);
  }
  await service.catchUp();
}

for (const { title, broker } of eachBroker())
  for (let round = 1; round <= ROUNDS; round += 1)
    test.skipIf(!broker)(
      `${title}, no service of a random topology is worse off with us: TEST_SEED=${SEED}, round ${round}`,
      async () => {
        if (!broker) return;
        const teams = drawTeams(createRandom(seedFor(SEED, `round ${round}`)));
        const outages = drawOutages(createRandom(seedFor(SEED, `outages of round ${round}`)));
        onTestFailed(
          () =>
            void process.stderr.write(
              `The plan was:\n${[...teams, outages].map((part) => JSON.stringify(part)).join('\n')}\n`,
            ),
        );
        expect(missingClasses(teams)).toEqual([]);
        const world = await createWorld(broker, teams);
        const { url, services, desk } = world;

        await previewImports(world);
        const speedUp = slowDown(desk, createRandom(seedFor(SEED, `delays of round ${round}`)));
        await readLetters(world);
        await forAll(services, (service) => service.prepareForRedrive());
        await forAll(services, (service) => redrive(world, service));
        // The letters that wait also outlast a restart.
        await desk.restartConsumers();
        await forAll(services, (service) => recover(world, service));
        speedUp();
        await playOutages(world, outages);
        await playIncidents(world);
        await desk.stopConsumers();

        expectNoHarm([
          await deletedQueues(url, teams),
          needlessUnknowns(services, await desk.everUnknown()),
          ...(await forAll(services, async (service) => harmAtService(service, await desk.letters(service.plan.name)))),
          ...(await forAll(services, (service) => harmAtBystander(url, service))),
        ]);
      },
    );
