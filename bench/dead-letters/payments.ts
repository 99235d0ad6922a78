/** Fills a desk with payments that have two faults. */
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import type { ConfirmChannel } from 'amqplib';
import { queryOnce } from '../../test/harness/query-once.ts';
import type { System } from '../system.ts';
import { IN_STATE } from './stage.ts';

/** One message in this many has no fault. */
const HEALTHY = 21;

/** The faults are one currency, and the refunds of one tenant. */
function paymentOf(n: number) {
  const hash = Math.imul(n, 2_654_435_761) >>> 8;
  const fault = n % HEALTHY === 0 ? undefined : n % 3 === 0 ? 'refund' : 'currency';
  const tenant = fault === 'refund' ? 'acme' : (['acme', 'globex', 'initech', 'umbrella'][hash % 4] ?? '');
  const isRefund = fault === 'refund' || (tenant !== 'acme' && hash % 5 === 0);
  const body = {
    ...{ invoice: `INV-${n}`, currency: fault === 'currency' ? 'CHF' : ['EUR', 'USD', 'GBP'][hash % 3] },
    ...{ amount: (hash % 50_000) / 100, customer: { id: hash % 9_000, country: ['DE', 'FR', 'GB'][hash % 3] } },
    note: 'x'.repeat(200),
  };
  return { key: isRefund ? 'order.refunded' : 'order.paid', tenant, body };
}

/** Resolves once a running desk has this many dead letters of `billing`, and a twentieth as many recovered ones. */
export async function fillWithPayments(
  system: System,
  channel: ConfirmChannel,
  letters: number,
  isPacked = false,
): Promise<void> {
  const messages = Math.ceil((letters * HEALTHY) / (HEALTHY - 1));
  const { endput } = system.urls;
  await channel.bindQueue('billing', 'amq.topic', '#');
  await channel.consume('billing', (one) => one && channel.reject(one, false));
  for (let n = 1; n <= messages; n += 1) {
    const { key, tenant, body } = paymentOf(n);
    const json = Buffer.from(JSON.stringify(body));
    channel.publish('amq.topic', key, isPacked ? gzipSync(json) : json, { messageId: String(n), headers: { tenant } });
    if (n % 1_000 === 0) await channel.waitForConfirms();
  }
  const deadline = performance.now() + 120_000 + messages * 5;
  while ((await queryOnce<{ n: number }>(endput, IN_STATE, ['dead']))[0]?.n !== messages) {
    await system.checkAlive();
    if (performance.now() > deadline) throw new Error('timed out while waiting for the letters');
    await sleep(500);
  }
  // Real retries would take hours, because we slow them down for a service that rejects nearly all.
  await queryOnce(
    endput,
    `update ingestion.messages set state = 'stored', cycle = 1, died_at = null, reason = null, cause_key = null, error_kind = null,
            error_message = null, changed_at = now() where split_part(title, ' ', 2)::int % ${HEALTHY} = 0`,
  );
  await queryOnce(endput, 'vacuum analyze');
}
