// Runs all features together while faults occur, and while versions of the config replace each other.
// `TEST_SEED` draws other surroundings, kinds, messages, actions of operators and faults.
import { setTimeout as sleep } from 'node:timers/promises';
import { sendIn } from 'order-ingestion';
import { expect, onTestFailed, test } from 'vitest';
import { watchCursors } from '../../db/destination/scheduler/cursors.fixture.ts';
import { eventually } from '../harness/eventually.ts';
import { handoversIn } from './checker/steps.ts';
import { startBeats } from './features/beats.ts';
import { watchLeasesAhead } from './features/ahead.ts';
import { watchBudget } from './features/budget.ts';
import { startBursts } from './features/bursts.ts';
import { FAULTS, FAULTS_OF_DESTINATION } from './features/faults.ts';
import { holdOldSnapshot } from './features/old-snapshot.ts';
import { startOperator } from './features/operator.ts';
import { describePlan, drawPlan, missingFeatures, type Round } from './features/plan.ts';
import { readContinuations, readRuns, readSteps } from './features/reports.ts';
import {
  abortJob,
  deleteRowsOfOfflineTenant,
  endLongWait,
  endSchedule,
  keepChangingRows,
  keepTransactionOpen,
  outlastLeases,
  runJobsAhead,
  runLongJob,
  startFamilies,
  untilIsolated,
} from './features/scenes.ts';
import { createSenders } from './features/senders.ts';
import { startStage } from './features/stage.ts';
import { watchStandstills } from './features/standstills.ts';
import { tick } from './features/tick.ts';
import { createVerdict } from './features/verdict.ts';
import { type Deployment, DEPLOYMENTS, roleOf } from './features/versions.ts';
import { seed as seedOfAllFaults, wantedGround } from './form.ts';
import { createRandom, seedFor } from './random.ts';
import { groundsHere } from './transports.ts';
import { JOB_STATES } from '../../messages/job-state.ts';

const seed = Number(process.env.TEST_SEED ?? seedOfAllFaults);
/** CI runs this seed, so it has to cover every feature. Another one may miss a rare fate. */
const FIXED_SEED = 1;

// The fault matrix covers the other retry transports.
for (const { title, broker, transport } of groundsHere()) {
  if (transport !== 'ttl' || !wantedGround.test(title)) continue;
  test.skipIf(!broker)(`all features keep their guarantees during faults: TEST_SEED=${seed}, ${title}`, async () => {
    if (!broker) return;
    const plan = drawPlan(seed);
    onTestFailed(() => void process.stderr.write(`TEST_SEED=${seed} has drawn this plan:\n${describePlan(plan)}\n`));
    if (seed === FIXED_SEED)
      expect(plan.surroundings).toMatchObject({
        beginsWithBroker: false,
        oldSnapshot: { hasId: true },
        pooled: ['consumer 0', 'web'],
      });
    const stage = await startStage(broker, plan.kinds, plan.surroundings);
    onTestFailed(() => void process.stderr.write(`The logs and the runs of handlers are in ${stage.reports}\n`));
    const expectNothingBelowCursors = await watchCursors(stage.pools.destination);
    const expectLeasesAhead = await watchLeasesAhead(stage.pools.destination);
    const { oldSnapshot } = plan.surroundings;
    const expectSnapshotHeld = oldSnapshot && (await holdOldSnapshot(stage.urls.endput, oldSnapshot));
    const senders = createSenders(stage, plan.kinds);
    const background = startFamilies(stage, senders);
    const endBeats = startBeats(stage, seed);
    const bursts = startBursts(stage, createRandom(seedFor(seed, 'bursts')));
    const operator = startOperator(stage, senders.sent);
    const verdict = createVerdict(stage, plan.kinds, senders.sent, { operator, bursts });
    const standstills = watchStandstills(stage);
    const expectWithinBudget = watchBudget(stage, plan.surroundings);

    const play = ({ series, families, rows, faults }: Round) => {
      background.send(families);
      return [
        ...series.map(senders.sendSeries),
        senders.changeRows(rows),
        ...faults.map(async ({ after, fault, lane }) => {
          await sleep(after);
          await FAULTS[fault](stage, lane);
        }),
      ];
    };

    /** The deploy follows the start of the last fault, so that it can use the restarts that faults cause anyway. */
    const playWith = (versions: Deployment, round: Round) => [
      stage.deploy(versions, () => sleep(Math.max(...round.faults.map(({ after }) => after)) + 100)),
      ...play(round),
    ];

    background.send([plan.longWait.family]);
    // The first round has no faults, so that retention can delete its messages during the others.
    await verdict.checkAfter([
      runLongJob(stage, senders, plan.long),
      ...plan.aborted.map((job) => abortJob(stage, senders, job)),
      keepTransactionOpen(stage, senders, plan.uncommitted),
      senders.sendSeries({ after: 0, messages: plan.ahead }),
      bursts.debounce(),
      ...play(plan.calm),
    ]);
    await verdict.checkAfter([outlastLeases(stage, senders, plan.interrupted)]);
    await senders.sendSeries({ after: 0, messages: [plan.crashing[0]] });
    for (const round of plan.earlyRounds) await verdict.checkAfter(playWith(DEPLOYMENTS.early, round));
    await verdict.checkAfter([
      stage.deploy(DEPLOYMENTS.rollback, () => stage.addBroker()),
      senders.sendSeries({ after: 0, messages: [plan.crashing[1]] }),
      ...plan.duringSwitch.map(senders.sendSeries),
    ]);
    for (const [n, round] of plan.lateRounds.entries())
      await verdict.checkAfter(playWith(DEPLOYMENTS.late[n % 2 === 0 ? 0 : 1], round));
    await verdict.checkAfter([senders.correctRows(), untilIsolated(stage, plan.crashing)]);
    await verdict.checkAfter([
      keepChangingRows(stage),
      deleteRowsOfOfflineTenant(stage),
      keepTransactionOpen(stage, senders, plan.uncommittedAtSource),
      // A consumer that starts would resume the schedule.
      stage.deploy(DEPLOYMENTS.last).then(() => Promise.all([endSchedule(stage), runJobsAhead(stage, plan.ahead)])),
      endBeats(),
      bursts.end(),
      endLongWait(stage, senders, plan.longWait),
      background.untilSent(),
    ]);
    await verdict.untilDrained();

    // A message that has waited behind a dead letter all along proves nothing.
    const started = new Set(readRuns(stage.reports).map(({ name }) => name));
    const tried = senders.sent.filter(
      ({ name, end }) => started.has(name) || end === 'scheduled' || end === 'canceled',
    );
    if (seed === FIXED_SEED) expect(missingFeatures(plan, tried), 'features that no message has used').toEqual([]);
    if (seed === FIXED_SEED) expect(verdict.shownStates, 'the states of the view').toEqual(new Set(JOB_STATES));
    const given = readContinuations(stage.reports).flatMap(({ outcomes }) => outcomes.map(({ state }) => state));
    expect([...new Set(given)], 'the states that parents were given').toEqual(
      expect.arrayContaining(['stored', 'dead', 'discarded', 'unknown']),
    );

    expect(handoversIn(readSteps(stage.reports), roleOf), 'how messages have moved between versions').toContain(
      'old to new',
    );
    if (seed === FIXED_SEED) {
      expect(stage.logs().includes('leaving messages to a consumer'), 'whether the old version met new steps').toBe(
        true,
      );
      expect(operator.collected, 'erased messages that a parent had quoted').toEqual(new Set(['stored', 'dead']));
    }

    // No fault has lost data or lasted a minute, so a last one puts the rule for standstills to the test.
    await eventually(async () =>
      expect(
        (await standstills.readProblems()).filter((code) => code !== 'blocked' && code !== 'late'),
        'false alarms',
      ).toEqual([]),
    );
    const [one, other] = stage.consumers;
    await one.freeze(() =>
      other.freeze(async () => {
        const now = new Date();
        await sendIn(stage.pools.destination, tick, {});
        await eventually(() => expect(standstills.hasSeen('tick', now)).toBe(true));
      }),
    );
    standstills.expectReported();
    expectWithinBudget();
    if (seed === FIXED_SEED) await expectLeasesAhead();
    if (seed === FIXED_SEED) bursts.expectAllTried();
    await expectNothingBelowCursors();
    await stage.expectPoolerUndisturbed?.();
    const injected = [...plan.earlyRounds, ...plan.lateRounds].flatMap(({ faults }) => faults);
    // `outlastLeases` kills the destination, too.
    await expectSnapshotHeld?.(1 + injected.filter(({ fault }) => FAULTS_OF_DESTINATION.includes(fault)).length);
  });
}
