/** Reads another program's dead letters and sends them back, beside a shovel and an amqplib loop. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type ConfirmChannel, connect } from 'amqplib';
import pg from 'pg';
import { reasonOf } from '../../runtime/errors.ts';
import { callManagement } from '../../test/harness/management.ts';
import { OPEN_DESK, OPERATOR } from '../../test/harness/secret.ts';
import { inWords, listOf, say } from '../figures.ts';
import { cpuBetween, cpuOf, readPeakMegabytes, sum } from '../machine.ts';
import { medianBy, perSecond } from '../result.ts';
import { call, openSystem, type Services, type System } from '../system.ts';
import type { Contender } from '../peers/plan.ts';
import { type Outcome, RATE_UNIT } from '../peers/table.ts';
import { LABELS } from './labels.ts';

export const PROGRAMS = 'bench/dead-letters/programs.ts';
const PREFETCH = 1_000;
export const IN_STATE = `select sum(messages)::int as n from (table ingestion.totals union all table ingestion.totals_changes) t where state = $1`;

/** One round of one contender, in an empty system. */
interface Turn {
  services: Services;
  system: System;
  channel: ConfirmChannel;
  count: number;
  outcome: Outcome;
}

async function until({ system, count }: Turn, what: string, isDone: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 120_000 + count * 5;
  while (!(await isDone())) {
    await system.checkAlive();
    if (performance.now() > deadline) throw new Error(`timed out while waiting for ${what}`);
    await sleep(50);
  }
}

const untilFull = (turn: Turn, queue: string) =>
  until(
    turn,
    `all letters in ${queue}`,
    async () => (await turn.channel.checkQueue(queue)).messageCount === turn.count,
  );

/** Starts the fixed service, without which a redrive would wait. Each contender is timed until the service has all letters. */
async function startService(turn: Turn) {
  let received = 0;
  await turn.channel.consume('billing', () => (received += 1), { noAck: true });
  return {
    untilReceived: () => until(turn, 'the service to get all letters', () => Promise.resolve(received >= turn.count)),
    hasDuplicates: () => received > turn.count,
  };
}

/** Lets the broker dead-letter persistent messages of 500 bytes. */
async function fill(turn: Turn): Promise<void> {
  const { channel, count } = turn;
  const { consumerTag } = await channel.consume('billing', (one) => one && channel.reject(one, false));
  for (let n = 1; n <= count; n += 1) {
    const body = Buffer.from(JSON.stringify({ n, text: '' }).replace('""', `"${'x'.repeat(484 - String(n).length)}"`));
    channel.sendToQueue('billing', body, { messageId: String(n), persistent: true });
    if (n % PREFETCH === 0) await channel.waitForConfirms();
  }
  await untilFull(turn, 'billing.dlq');
  await channel.cancel(consumerTag);
}

function note(outcome: Outcome, line: string): void {
  outcome.details = outcome.details === undefined ? line : `${outcome.details}\n${line}`;
  say(`dead-letters, ${outcome.contender}: ${line}`);
}

/** Adds the rate of `work` to the rounds of the contender. The CPU time also includes `rest`, which waits for the work that follows later. */
async function measure(
  { system, count, outcome }: Turn,
  title: string,
  work: () => Promise<unknown>,
  rest?: () => Promise<void>,
) {
  await system.settleDown();
  const [before, began] = [await system.readCpu(), performance.now()];
  await work();
  const rate = perSecond(count, performance.now() - began);
  await rest?.();
  const { cpu = {} } = cpuBetween(before, await system.readCpu(), count);
  const add = (label: string, value: number) => {
    const values = [...(outcome.rounds?.[label] ?? []), value];
    outcome.rounds = { ...outcome.rounds, [label]: values };
    outcome.figures[label] = medianBy(values, Number) ?? NaN;
  };
  add(`${title}, ${RATE_UNIT}`, rate);
  // The amqplib loop runs in this process.
  add(`${title}, CPU µs per message`, outcome.contender === 'amqplib' ? sum(Object.values(cpu)) : cpuOf(cpu));
  note(outcome, `${title}: ${inWords(count)} at ${inWords(rate)}/s; CPU µs per message: ${listOf(cpu)}`);
}

async function moveWithShovel(turn: Turn): Promise<void> {
  const shovel = (method: string, body?: object) =>
    callManagement(turn.services.rabbitmq.managementUrl, '/parameters/shovel/bench/back', method, body);
  const value = {
    'src-uri': 'amqp:///bench',
    'src-queue': 'billing.dlq',
    'dest-uri': 'amqp:///bench',
    'dest-queue': 'billing',
  };
  await fill(turn);
  const service = await startService(turn);
  await measure(turn, LABELS.redrive, () => shovel('PUT', { value }).then(service.untilReceived));
  await shovel('DELETE');
}

async function moveWithLoop(turn: Turn): Promise<void> {
  const { channel } = turn;
  await fill(turn);
  const service = await startService(turn);
  await measure(turn, LABELS.redrive, async () => {
    await channel.consume('billing.dlq', (one) => {
      if (!one) return;
      channel.sendToQueue('billing', one.content, one.properties, (error) => {
        if (!error) channel.ack(one);
      });
    });
    await service.untilReceived();
  });
  await channel.waitForConfirms();
}

async function readAndRedrive(turn: Turn): Promise<void> {
  const { system, channel, count } = turn;
  const start = (role: string, portName: string) =>
    system.start({ name: role, main: PROGRAMS, args: [role], portName });
  const web = await start('web', 'WEB_HTTP_PORT');
  const consumer = await start('consumer', 'CONSUMER_HTTP_PORT');
  const { token } = await call<{ token: string }>(web, 'POST', '/login', OPERATOR);
  const post = (path: string, body: object) => call(web, 'POST', `/${path}`, body, token);
  const untilReaders = (readers: number) =>
    until(turn, `${readers} readers`, async () => (await channel.checkQueue('billing.dlq')).consumerCount === readers);
  // A new connection for each poll would add to the CPU time of PostgreSQL.
  const client = new pg.Client(system.urls.endput).on('error', () => undefined);
  const untilAll = (state: string) =>
    until(turn, `all letters to be ${state}`, async () => {
      const { rows } = await client.query<{ n: number }>(IN_STATE, [state]);
      return rows[0]?.n === count;
    });
  await client.connect();
  try {
    await untilReaders(1);
    await post('lanes/billing.dlq/pause', {});
    await untilReaders(0);
    await fill(turn);
    await measure(turn, LABELS.reading, () => post('lanes/billing.dlq/resume', {}).then(() => untilAll('dead')));
    const service = await startService(turn);
    await measure(
      turn,
      LABELS.redrive,
      () => post('dead-letters/redrive', { selection: { filter: {} } }).then(service.untilReceived),
      () => untilAll('stored'),
    );
    if (service.hasDuplicates()) throw new Error('letters were sent twice');
  } finally {
    await client.end();
  }
  const watched = Object.entries({ consumer, web }).map(([name, { pid }]) => ({ name, pid }));
  note(turn.outcome, `peak MB: ${listOf(await readPeakMegabytes(watched))}`);
}

const MOVERS: Partial<Record<Contender, (turn: Turn) => Promise<void>>> = {
  ours: readAndRedrive,
  amqplib: moveWithLoop,
  shovel: moveWithShovel,
};

/** Runs `work` in an empty system, whose queue `billing` dead-letters to `billing.dlq`. */
export async function withQueues<T>(services: Services, work: (system: System, channel: ConfirmChannel) => Promise<T>) {
  const system = await openSystem(services, OPEN_DESK);
  try {
    // An error also rejects the next call. Without a listener, it would end the whole run.
    const connection = (await connect(system.urls.rabbitmq, { noDelay: true })).on('error', () => undefined);
    const channel = (await connection.createConfirmChannel()).on('error', () => undefined);
    await channel.prefetch(PREFETCH);
    await channel.assertQueue('billing.dlq');
    await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
    const result = await work(system, channel);
    await connection.close();
    return result;
  } finally {
    await system.close();
  }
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
  return outcomes;
}
