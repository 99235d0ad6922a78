// Runs `desk --take '*'` beside random services that deploy, and counts at them. `TEST_SEED` draws others, and `TEST_ROUNDS` more.
import { connect } from 'amqplib';
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { closeQuietly } from '../../rabbitmq/connection.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { createClosers } from '../../runtime/lifecycle.ts';
import { createRandom, seedFor } from '../../test/faults/random.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { createVhost, eachBroker, type RunningBroker } from '../../test/harness/vhosts.ts';
import { prepareDesk } from './take-all-desk.fixture.ts';
import { drawWorlds, missingClasses, type SoloTeamPlan, type WorldPlan } from './take-all-plan.fixture.ts';
import { startTeam, type Team } from './take-all-team.fixture.ts';
import { deletedQueues, harmAtBystander } from './topology-checker.fixture.ts';
import type { Declaring } from './topology-declarations.fixture.ts';

const SEED = Number(process.env.TEST_SEED ?? 1);
const ROUNDS = Number(process.env.TEST_ROUNDS ?? 1);
/** More polls than an operator makes who looks into a queue. */
const MANY_POLLS = 8;

interface ListedQueue {
  name: string;
  consumers?: number;
  message_stats?: { deliver_get?: number; get_empty?: number };
}

const forAll = <T, R>(all: readonly T[], work: (one: T) => Promise<R> | R) =>
  Promise.all(all.map(async (one) => work(one)));

function expectNoHarm(found: string[] | string[][]): void {
  if (found.flat().length > 0) throw new Error(found.flat().join('\n'));
}

async function createWorld(broker: RunningBroker, plan: WorldPlan) {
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
  const teams: Team[] = [];
  return {
    ...{ plan, teams, url: vhost.url },
    desk: await prepareDesk(broker, vhost.url, plan.view, closers),
    listQueues: async () => (await callManagement(broker.managementUrl, `/queues/${vhost.name}`)) as ListedQueue[],
    /** Starts a team, and lets its service work. */
    async add(teamPlan: SoloTeamPlan): Promise<Team> {
      const team = await startTeam(connection, declaring, teamPlan);
      teams.push(team);
      closers.push('archive', () => team.archive?.stop());
      // Retries that wait for a stopped service would continue only after a long backoff.
      if (teamPlan.isDownAtStart) await team.service.catchUp();
      else await team.fail(1 / 3);
      await team.untilArchived();
      return team;
    },
  };
}
type World = Awaited<ReturnType<typeof createWorld>>;

const untilSettled = ({ desk }: World, teams: readonly Team[]) =>
  eventually(async () => {
    const held = await desk.letters();
    expectNoHarm(teams.map((team) => team.unsettled(held)));
  });

const upAtStart = ({ teams }: World) => teams.filter(({ plan }) => !plan.isDownAtStart);

async function fallIll({ service }: Team): Promise<void> {
  await service.fallIll();
  await service.keepProducing();
}

/** Resolves once the statistics show each program that has run, and no longer count those that have stopped. */
const untilStatisticsShow = ({ teams, listQueues }: World) =>
  eventually(async () => {
    const listed = await listQueues();
    function expectRead(queue: string, isSubscribed: boolean, polls = 0): void {
      const { consumers, message_stats: totals } = listed.find(({ name }) => name === queue) ?? {};
      expect(consumers, `the consumers of ${queue}`).toBe(Number(isSubscribed));
      expect(totals?.deliver_get ?? 0, `the deliveries from ${queue}`).toBeGreaterThan(0);
      expect(totals?.get_empty ?? 0, `the polls of ${queue}`).toBeGreaterThanOrEqual(polls);
    }
    for (const { services, isDownAtStart, archive } of teams.map(({ plan }) => plan)) {
      expectRead(services[0].name, !isDownAtStart);
      if (archive?.stops === 'before the desk starts') expectRead(archive.queue, false);
      else if (archive?.reads === 'polls') expectRead(archive.queue, false, MANY_POLLS);
      else if (archive) expectRead(archive.queue, true);
    }
  });

async function start(world: World): Promise<void> {
  const { plan, teams, desk } = world;
  for (const team of plan.teams) if (!team.isLate) await world.add(team);
  await forAll(teams, async (team) => {
    if (team.plan.archive?.stops === 'before the desk starts') await team.archive?.stop();
    if (team.plan.isDownAtStart) await fallIll(team);
  });
  if (plan.view !== 'no statistics') await untilStatisticsShow(world);
  await desk.start();
  for (const team of plan.teams) if (team.isLate) await world.add(team);
  await world.add(plan.sentinels.start);
  await untilSettled(world, upAtStart(world));
}

/** Afterwards, messages wait for each service and each archive that is stopped. */
async function deploy(world: World): Promise<void> {
  const running = upAtStart(world);
  await forAll(world.teams, async ({ plan, archive }) => plan.archive?.stops === 'for the deploy' && archive?.stop());
  await forAll(running, (team) => team.fail(1 / 2));
  await untilSettled(world, running);
  await forAll(running, fallIll);
  await untilSettled(world, [await world.add(world.plan.sentinels.deploy)]);
}

/** No retry is in flight here, because a kill may repeat one. */
async function restart(world: World): Promise<void> {
  const { plan, desk } = world;
  await desk.end(plan.restart);
  const sentinel = await world.add(plan.sentinels.restart);
  await desk.start();
  await untilSettled(world, [sentinel]);
}

async function recover(world: World): Promise<void> {
  const { url, teams, desk } = world;
  await forAll(teams, async ({ service, archive }) => {
    await archive?.start();
    await service.recover();
    await service.catchUp();
  });
  // A service that has missed messages would wait for them before it publishes more.
  expectNoHarm(teams.map((team) => team.missedByService()));
  await forAll(teams, async (team) => {
    await team.fail(1);
    await team.untilArchived();
  });
  expectNoHarm(teams.map((team) => team.missedByArchive()));
  await untilSettled(world, teams);
  // The last copy of a letter may still be on its way to a second queue.
  await eventually(async () => {
    const held = await desk.letters();
    expectNoHarm(await forAll(teams, (team) => team.wrongCounts(url, held)));
  });
  await desk.end('stop');
  expectNoHarm([
    await deletedQueues(url, world.plan.teams),
    ...(await forAll(teams, ({ service }) => harmAtBystander(url, service))),
  ]);
}

/** Resolves with the failure, if there is one, so that the other virtual hosts run to their end. */
async function run(world: World): Promise<string[]> {
  for (const step of [start, deploy, restart, recover]) {
    try {
      await step(world);
    } catch (error) {
      return [`With ${world.plan.view}, in the step "${step.name}":\n${reasonOf(error)}`];
    }
  }
  return [];
}

for (const { title, broker } of eachBroker())
  for (let round = 1; round <= ROUNDS; round += 1)
    test.skipIf(!broker)(
      `${title}, desk --take '*' takes each ordinary dead-letter queue, and no other program misses a message: TEST_SEED=${SEED}, round ${round}`,
      async () => {
        if (!broker) return;
        const plans = drawWorlds(createRandom(seedFor(SEED, `round ${round}`)));
        onTestFailed(() => {
          for (const { view, restart: how, teams, sentinels } of plans) {
            const lines = [...teams, ...Object.values(sentinels)].map((team) => JSON.stringify(team));
            process.stderr.write(`The plan with ${view} and a ${how} was:\n${lines.join('\n')}\n`);
          }
        });
        expect(plans.flatMap(missingClasses)).toEqual([]);
        const worlds: World[] = [];
        for (const plan of plans) worlds.push(await createWorld(broker, plan));
        expectNoHarm(await forAll(worlds, run));
      },
    );
