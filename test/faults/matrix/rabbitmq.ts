import { setTimeout as sleep } from 'node:timers/promises';
import { call } from '../../harness/system.ts';
import { eventually } from '../../harness/eventually.ts';
import { untilNotReady } from '../consumer-says.ts';
import type { Fault } from '../fault.ts';
import { isWhole } from '../form.ts';
import { despiteOutage } from '../outage.ts';
import type { Measured } from '../results.ts';
import type { Running } from '../running.ts';

/** Milliseconds. Longer than OUTAGE_HOLD. */
const ALARM = isWhole ? 20_000 : 7_000;

/** The broker stops, refuses messages or loses its data. */
export const RABBITMQ: readonly Fault[] = [
  {
    name: 'RabbitMQ is restarted',
    sees: 'Consumers and sources wait until it is back, then continue.',
    tried: { everywhere: true },
    async inflict({ servers: { rabbitmq } }) {
      await rabbitmq.stop();
      await rabbitmq.start();
    },
  },
  {
    name: 'RabbitMQ is killed',
    sees: 'The same as for a restart.',
    tried: { everywhere: true, short: true },
    async inflict({ servers: { rabbitmq } }) {
      await rabbitmq.kill();
      await rabbitmq.start();
    },
  },
  {
    name: 'RabbitMQ and a consumer are killed at the same time, three times',
    sees: 'Orders wait until the broker is back.',
    tried: { everywhere: true },
    async inflict(running) {
      const { rabbitmq } = running.servers;
      for (let kills = 0; kills < 3; kills += 1) {
        await Promise.all([rabbitmq.kill(), running.consumers[kills]?.kill()]);
        const [consumer] = await Promise.all([running.addConsumer(false), rabbitmq.start()]);
        await consumer.ready();
        await running.untilMoreSettled(Math.floor(running.rows / 10));
      }
    },
  },
  {
    name: 'RabbitMQ and the destination database are killed at the same time, three times',
    sees: 'Orders wait until both are back.',
    tried: { everywhere: true, short: true },
    async inflict(running) {
      const { rabbitmq, endput } = running.servers;
      for (let kills = 0; kills < 3; kills += 1) {
        await Promise.all([rabbitmq.kill(), endput.kill()]);
        await Promise.all([rabbitmq.start(), endput.start()]);
        await running.untilMoreSettled(Math.floor(running.rows / 10));
      }
    },
  },
  {
    name: 'RabbitMQ raises its memory alarm',
    sees: "Sources and consumers wait until the alarm clears. `waits_for` in `GET /v0/process` and the consumer's `/health/ready` report that the broker blocks publishers.",
    tried: { everywhere: true, short: true },
    async inflict(running) {
      await alarm(running, ['set_vm_memory_high_watermark', '0.0000001'], ['set_vm_memory_high_watermark', '0.4']);
    },
    expect: expectFewRedeliveries,
  },
  {
    name: 'RabbitMQ raises its disk alarm',
    sees: 'The same as for the memory alarm.',
    tried: { everywhere: true },
    async inflict(running) {
      await alarm(running, ['set_disk_free_limit', '900000GB'], ['set_disk_free_limit', '50MB']);
    },
    expect: expectFewRedeliveries,
  },
  {
    name: "RabbitMQ's data directory is deleted",
    sees: 'Clear and run each source: this publishes its orders again. Retries come back from the destination database. `dlq_queue` lacks the earlier dead letters until an operator rebuilds it. (Attempts that had not reached the log would be missing there. In this test, all of them had.)',
    tried: { everywhere: true, short: true, at: [0, 0] },
    losesTheBroker: true,
    settings: { RETRY_DELAYS: '30s' },
    short: { settings: { RETRY_DELAYS: '6s' } },
    async inflict(running) {
      const { rabbitmq } = running.servers;
      await eventually(async () => {
        if ((await running.recordedMessages()) < running.rows) throw new Error('not every first attempt is recorded');
      });
      await rabbitmq.kill();
      await rabbitmq.wipe();
      await rabbitmq.start();
      for (const api of running.apis) {
        await despiteOutage(async () => {
          const { status } = await call(api, 'POST', '/v0/process/clear');
          if (status !== 200) throw new Error(`clear answered ${status}`);
        });
        await running.runSource(api);
      }
    },
  },
];

/** Raises an alarm, keeps it up for a while after the flow has stopped, and clears it. */
async function alarm(running: Running, raise: string[], end: string[]): Promise<void> {
  const { rabbitmq } = running.servers;
  const { consumers } = running;
  // `rabbitmqctl` takes seconds to start. Without a pause, all orders might be settled by then.
  for (const consumer of consumers) consumer.pause();
  try {
    await rabbitmq.control(...raise);
  } finally {
    for (const consumer of consumers) consumer.resume();
  }
  try {
    await untilNotReady(running, /the broker blocks publishing|a memory or disk alarm/);
    await orderARun(running);
    await sleep(ALARM);
    await eventually(() => expectRunWaits(running));
  } finally {
    await rabbitmq.control(...end);
  }
}

/** Inserts a row into the first source and starts a run, because the source may have published everything else. */
async function orderARun({ apis: [api], insertRow }: Running): Promise<void> {
  if (!api) throw new Error('no API runs');
  await insertRow('inserted during an alarm', '1.00', true);
  const { status } = await call(api, 'POST', '/v0/process/run');
  // 409: a run is already in progress, and waits.
  if (status !== 202 && status !== 409) throw new Error(`run answered ${status}`);
}

async function expectRunWaits({ apis: [api] }: Running): Promise<void> {
  if (!api) throw new Error('no API runs');
  const { body } = await call(api, 'GET', '/v0/process');
  const { state, unpublished, run } = body as { state: string; unpublished: number; run: { waits_for: string | null } };
  if (state !== 'running' || unpublished === 0 || !/the broker blocks publishing/.test(String(run.waits_for))) {
    throw new Error(
      `during the alarm the run is ${state}, waits for ${String(run.waits_for)}, and ${unpublished} rows are unpublished`,
    );
  }
}

/** The largest number of unacknowledged messages of two consumers. */
const IN_HAND = 2 * 600;

/** If messages were redelivered repeatedly during an alarm, they would be suspected of crashing consumers. */
function expectFewRedeliveries(_: Running, { redelivered }: Measured): void {
  if (redelivered > IN_HAND) throw new Error(`${redelivered} messages were redelivered`);
}
