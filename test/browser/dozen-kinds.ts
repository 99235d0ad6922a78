import { onTestFinished } from 'vitest';
import { addHistory, addTime, emptySums } from '../../db/destination/history.ts';
import type { Pool } from '../../db/pool.ts';
import { defineKind, RetryLater, sendIn, Type } from '../../index.ts';
import { createStage } from '../schedules/schedules.fixture.ts';
import { follow } from '../../runtime/abort.ts';

const data = Type.Object({ number: Type.Integer(), customer: Type.String(), iban: Type.String() });
const dataOf = (number: number) => ({ number, customer: `cus_${number * 7}`, iban: 'DE02120300000000202051' });
const titled = (noun: string) => ({ data, title: ({ number }: { number: number }) => `${noun} ${number}` });
const QUIET = ['crm_sync', 'geocode', 'password_reset', 'payout', 'search_index', 'sms', 'thumbnail', 'usage_rollup'];

/** Starts the jobs of a small application without a broker. Three invoices die until `fix` is called, and the exports run until the test ends. */
export async function startDozenKinds() {
  const stage = await createStage({ broker: false });
  let isFixed = false;
  const ended = new AbortController();
  onTestFinished(() => ended.abort());

  const mail = defineKind({ name: 'mail', ...titled('Mail for invoice'), handle: () => undefined });
  const invoice = defineKind({
    name: 'invoice',
    ...titled('Invoice'),
    hide: ['iban'],
    keep: { data: '7d', result: '7d' },
    retries: { attempts: 1 },
    handle({ number }) {
      if (number % 8 === 0 && !isFixed) throw new TypeError("Cannot read properties of undefined (reading 'country')");
      return { number, file: `invoices/${number}.pdf`, pages: 2 };
    },
    store: ({ number }, { send }) => void send(mail, dataOf(number)),
  });
  const report = defineKind({
    name: 'export',
    ...titled('Export'),
    timeout: '1h',
    lane: { concurrency: 2 },
    async handle(_, { progress, signal }) {
      progress(0.4);
      const stop = follow(signal, ended.signal).signal;
      if (!stop.aborted) await new Promise((resolve) => stop.addEventListener('abort', resolve));
    },
  });
  const webhook = defineKind({
    name: 'webhook',
    ...titled('Event'),
    handle: () => Promise.reject(new RetryLater('1h')),
  });
  const quiet = QUIET.map((name) => defineKind({ name, data, handle: () => undefined }));
  const kinds = [mail, invoice, report, webhook, ...quiet];
  await stage.consumer(kinds);
  const { url } = await stage.web(kinds);

  const { pool } = stage;
  for (let n = 1; n <= 5; n += 1) await sendIn(pool, report, dataOf(n));
  for (let n = 1001; n <= 1023; n += 1) await sendIn(pool, invoice, dataOf(n));
  await sendIn(pool, invoice, dataOf(1027), { delay: '3d' });
  await sendIn(pool, webhook, dataOf(1));
  for (const kind of quiet.slice(1)) await sendIn(pool, kind, dataOf(1));
  await addSampleHistory(pool);
  for (let n = 1024; n <= 1026; n += 1) await sendIn(pool, invoice, dataOf(n));
  return { ...stage, url, fix: () => (isFixed = true) };
}

/** Adds a week in which invoices became twice as slow during the last day. */
async function addSampleHistory(pool: Pool): Promise<void> {
  for (let hour = 0; hour < 168; hour += 1) {
    const noise = Math.abs(Math.sin(hour * hour));
    const load = 1.3 + Math.cos((hour / 12) * Math.PI) + noise / 3;
    const isSlow = hour < 22;
    const sums = {
      ...emptySums(),
      succeeded: Math.round(140 * load),
      failed: Math.floor(noise * load * (isSlow ? 7 : 2)),
    };
    for (let n = 1; n <= sums.succeeded; n += 1) {
      const spread = 1 + (1 + noise / 2) * (n / sums.succeeded) ** 4;
      addTime(sums.durations, (isSlow ? 700 : 320) * spread);
      addTime(sums.waits, (isSlow ? 55 : 25) * load * spread);
    }
    await addHistory(pool, new Map([['invoice', sums]]), new Date(Date.now() - hour * 3_600_000));
  }
}
