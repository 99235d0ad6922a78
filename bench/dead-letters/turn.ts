/** The parts that all contenders share: the service, the letters, and how a figure is measured. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ConfirmChannel } from 'amqplib';
import { inWords, listOf, say } from '../figures.ts';
import { cpuBetween, cpuOf, sum } from '../machine.ts';
import { type Outcome, RATE_UNIT } from '../peers/table.ts';
import { medianBy, perSecond } from '../result.ts';
import type { Services, System } from '../system.ts';
import { PREFETCH } from './stage.ts';

/** One round of one contender, in an empty system. */
export interface Turn {
  services: Services;
  system: System;
  channel: ConfirmChannel;
  count: number;
  outcome: Outcome;
}

export async function until({ system, count }: Turn, what: string, isDone: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 120_000 + count * 5;
  while (!(await isDone())) {
    await system.checkAlive();
    if (performance.now() > deadline) throw new Error(`timed out while waiting for ${what}`);
    await sleep(25);
  }
}

export const countDeadLetters = async ({ channel }: Turn): Promise<number> =>
  (await channel.checkQueue('billing.dlq')).messageCount;

const BODY_BYTES = 234;
/** Only the first order has this word, so a search has to look at all of them. */
export const RARE_WORD = 'marzipan';
/** One order in this many comes from Norway. */
export const NORWAY_EVERY = 50;

function orderOf(n: number): Buffer {
  const order = {
    invoice: `INV-${n}`,
    line: { item: `A${n % 900}`, text: n === 1 ? RARE_WORD : 'red teapot', quantity: n % 12, price: (n % 2_000) / 100 },
    customer: { id: 10_000 + (n % 4_000), country: n % NORWAY_EVERY === 0 ? 'NO' : 'GB' },
    placed_at: new Date(1.7e12 + n * 1_000).toISOString(),
    channel: 'web',
    note: '',
  };
  const note = 'leave it with the neighbor '.repeat(4).slice(0, BODY_BYTES - JSON.stringify(order).length);
  return Buffer.from(JSON.stringify({ ...order, note }));
}

/** Starts a service that consumes throughout. It rejects all orders, and resolves once they are dead-lettered. From then on, it accepts them. */
export async function startService(turn: Turn) {
  const { channel, count } = turn;
  let isFixed = false;
  let accepted = 0;
  await channel.consume('billing', (one) => {
    if (!one) return;
    if (isFixed) channel.ack(one);
    else channel.reject(one, false);
    accepted += Number(isFixed);
  });
  for (let n = 1; n <= count; n += 1) {
    const properties = { messageId: String(n), persistent: true, contentType: 'application/json' };
    channel.sendToQueue('billing', orderOf(n), properties);
    if (n % PREFETCH === 0) await channel.waitForConfirms();
  }
  await until(turn, 'all letters in billing.dlq', async () => (await countDeadLetters(turn)) === count);
  isFixed = true;
  const untilAccepted = () => until(turn, 'the service to get all letters', () => Promise.resolve(accepted >= count));
  return { untilAccepted, hasDuplicates: () => accepted > count };
}

/** Adds this round's value, and makes the figure the median of the rounds. */
export function addFigure(outcome: Outcome, label: string, value: number): void {
  const values = [...(outcome.rounds?.[label] ?? []), value];
  outcome.rounds = { ...outcome.rounds, [label]: values };
  outcome.figures[label] = medianBy(values, Number) ?? NaN;
}

interface Work {
  /** The clock starts when this resolves. */
  begin?: () => Promise<unknown>;
  finish: () => Promise<unknown>;
  /** Waits for the work that follows later. It only counts toward the CPU time. */
  rest?: () => Promise<unknown>;
}

/** Adds the rate and the CPU time of the work to the figures of the contender. */
export async function measure({ system, count, outcome }: Turn, title: string, { begin, finish, rest }: Work) {
  await system.settleDown();
  const before = await system.readCpu();
  await begin?.();
  const began = performance.now();
  await finish();
  const rate = perSecond(count, performance.now() - began);
  await rest?.();
  const { cpu = {} } = cpuBetween(before, await system.readCpu(), count);
  addFigure(outcome, `${title}, ${RATE_UNIT}`, rate);
  // The amqplib loop runs in this process.
  addFigure(
    outcome,
    `${title}, CPU µs per message`,
    outcome.contender === 'amqplib' ? sum(Object.values(cpu)) : cpuOf(cpu),
  );
  say(
    `dead-letters, ${outcome.contender}: ${title}: ${inWords(count)} at ${inWords(rate)}/s; CPU µs per message: ${listOf(cpu)}`,
  );
}
