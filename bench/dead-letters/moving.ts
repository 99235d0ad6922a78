/** Lets the command `desk`, an amqplib loop and a shovel take turns at sending dead letters back to a service. */
import { reasonOf } from '../../runtime/errors.ts';
import { callManagement } from '../../test/harness/management.ts';
import type { Contender } from '../peers/plan.ts';
import { type Outcome, RATE_UNIT } from '../peers/table.ts';
import type { Services } from '../system.ts';
import { readAndRedrive } from './desk.ts';
import { LABELS } from './labels.ts';
import { withQueues } from './stage.ts';
import { addFigure, measure, startService, type Turn } from './turn.ts';

async function moveWithShovel(turn: Turn): Promise<void> {
  const shovel = (method: string, body?: object) =>
    callManagement(turn.services.rabbitmq.managementUrl, '/parameters/shovel/bench/back', method, body);
  const value = {
    'src-uri': 'amqp:///bench',
    'src-queue': 'billing.dlq',
    'dest-uri': 'amqp:///bench',
    'dest-queue': 'billing',
  };
  const service = await startService(turn);
  await measure(turn, LABELS.redrive, { finish: () => shovel('PUT', { value }).then(service.untilAccepted) });
  await shovel('DELETE');
}

async function moveWithLoop(turn: Turn): Promise<void> {
  const { channel } = turn;
  const service = await startService(turn);
  const startLoop = () =>
    channel.consume('billing.dlq', (one) => {
      if (!one) return;
      channel.sendToQueue('billing', one.content, one.properties, (error) => {
        if (!error) channel.ack(one);
      });
    });
  await measure(turn, LABELS.redrive, { finish: () => startLoop().then(service.untilAccepted) });
  await channel.waitForConfirms();
}

const MOVERS: Partial<Record<Contender, (turn: Turn) => Promise<void>>> = {
  ours: readAndRedrive,
  amqplib: moveWithLoop,
  shovel: moveWithShovel,
};

/** Divides each of our rates by that of the loop in the same round. */
function addRatios(outcomes: readonly Outcome[]): void {
  const [ours, loop] = ['ours', 'amqplib'].map((name) => outcomes.find(({ contender }) => contender === name));
  const ratesOf = (outcome: Outcome | undefined, title: string) => outcome?.rounds?.[`${title}, ${RATE_UNIT}`] ?? [];
  const loopRates = ratesOf(loop, LABELS.redrive);
  if (!ours) return;
  for (const title of [LABELS.reading, LABELS.redrive])
    for (const [round, rate] of ratesOf(ours, title).entries())
      addFigure(ours, `${title}, % of the amqplib loop's rate`, (100 * rate) / (loopRates[round] ?? NaN));
}

/** The broker of `services` needs the shovel plugin. A contender that fails drops out, and the others continue. */
export async function measureMoving(services: Services, count: number, rounds: number): Promise<Outcome[]> {
  const outcomes = (Object.keys(MOVERS) as Contender[]).map((contender): Outcome => ({ contender, figures: {} }));
  for (let round = 0; round < rounds; round += 1)
    for (const outcome of round % 2 === 0 ? outcomes : outcomes.toReversed()) {
      if (outcome.error !== undefined) continue;
      await withQueues(services, async (system, channel) =>
        MOVERS[outcome.contender]?.({ services, system, channel, count, outcome }),
      ).catch((error: unknown) => Object.assign(outcome, { figures: {}, rounds: {}, error: reasonOf(error) }));
    }
  addRatios(outcomes);
  return outcomes;
}
