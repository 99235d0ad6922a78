// A desk during an incident. The service of `billing` rejects four sorts of payments, and that of `mail` parks its letters with errors.
import { expect } from 'vitest';
import { createToken } from '../../apis/web/access/tokens.ts';
import { startSystem } from '../../desk/system.fixture.ts';
import { deadLettersOf } from '../../index.ts';
import { eventually } from '../harness/eventually.ts';
import { installedBroker } from '../harness/vhosts.ts';

const paymentOf = (n: number) => ({
  n,
  key: n % 3 === 0 ? 'order.refunded' : 'order.paid',
  tenant: ['acme', 'globex', 'initech', 'umbrella'][n % 4],
  body: {
    invoice: 7_000 + n,
    currency: n % 17 === 5 ? 'CHF' : ['EUR', 'USD'][Math.floor(n / 4) % 2],
    method: n % 23 === 7 ? 'voucher' : ['card', 'sepa'][Math.floor(n / 8) % 2],
    version: n % 29 === 11 ? 'v1' : 'v2',
    amount: 10 + ((n * 37) % 90),
  },
});
export const uuidOf = (n: number) => `c0ffee00-0000-4000-8000-${String(n).padStart(12, '0')}`;
const PAYMENTS = Array.from({ length: 600 }, (_, n) => paymentOf(n));

const isFaulty = ({ key, tenant, body }: ReturnType<typeof paymentOf>) =>
  body.currency === 'CHF' ||
  body.method === 'voucher' ||
  body.version === 'v1' ||
  (tenant === 'acme' && key === 'order.refunded');

const DEAD = PAYMENTS.filter(isFaulty).map(({ n }) => n);
const FLAKY = PAYMENTS.flatMap(({ n }) => (n % 5 < 2 && !DEAD.includes(n) ? n : []));

const MAIL_ERRORS = [
  'org.springframework.mail.MailSendException: The mailbox is full',
  'java.net.SocketTimeoutException: Read timed out',
];

/** Pretends that the payments arrived over 50 minutes, and ever faster, so that the chart looks like that of a real incident. */
const SPREAD_DEATHS = `
  with times as (
    select message_id, now() - interval '50 minutes' * (1 - sqrt(substring(title from 'pay-(\\d+)')::float8 / ${PAYMENTS.length})) as at
      from ingestion.messages where died_in = 'billing'
  ), deaths as (update ingestion.letter_deaths d set died_at = at from times t where t.message_id = d.message_id)
  update ingestion.messages m set died_at = at from times t where t.message_id = m.message_id and m.state = 'dead'`;

export async function startIncident() {
  const system = await startSystem(installedBroker(), {
    hasOwnQueues: false,
    kinds: [
      deadLettersOf('billing.dlq', { watch: '1s', retries: { attempts: 2, delays: ['50ms'] } }),
      deadLettersOf('spring.dlq', { watch: '1s' }),
    ],
  });
  const { channel } = system;
  await channel.assertExchange('payments', 'fanout');
  await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
  await channel.bindQueue('billing', 'payments', '');
  await channel.assertQueue('mail');
  await channel.consume('mail', () => undefined);

  let isFixed = false;
  const afterFix: number[] = [];
  const failsOnce = new Set(FLAKY);
  await channel.consume('billing', (delivery) => {
    if (!delivery) return;
    const n = Number(String(delivery.properties.messageId).slice('pay-'.length));
    if (isFixed) afterFix.push(n);
    if (!isFixed && (DEAD.includes(n) || failsOnce.delete(n))) channel.reject(delivery, false);
    else channel.ack(delivery);
  });
  for (const { n, key, tenant, body } of PAYMENTS) {
    const properties = {
      messageId: `pay-${n}`,
      contentType: 'application/json',
      correlationId: uuidOf(n),
      headers: { tenant },
    };
    channel.publish('payments', key, Buffer.from(JSON.stringify(body)), properties);
  }

  // An export has to keep a large number, and a body that is not JSON.
  const mails = Array.from({ length: 12 }, (_, n) =>
    Buffer.from(
      `{"template":"${n % 3 === 0 ? 'reminder' : 'invoice'}",\n"customer":${9_007_199_254_740_993n + BigInt(n)}}`,
    ),
  );
  for (const [n, body] of [Buffer.from([8, 0xff]), ...mails].entries()) {
    const headers = {
      'x-exception-message': MAIL_ERRORS[n % 2],
      'x-original-exchange': '',
      'x-original-routingKey': 'mail',
    };
    channel.sendToQueue('spring.dlq', body, { messageId: `mail-${n}`, headers });
  }

  await eventually(async () =>
    expect(await system.get('/v0/queue?name=billing')).toMatchObject({ dead: DEAD.length, retrying: 0 }),
  );
  await system.pool.query(SPREAD_DEATHS);
  await eventually(async () => {
    const { queues } = await system.get('/v0/queues');
    expect(queues).toMatchObject([
      { queue: 'billing', dead: DEAD.length, retries: { succeeded: FLAKY.length }, consumers: 1 },
      { queue: 'mail', dead: mails.length + 1, consumers: 1 },
    ]);
    expect(JSON.stringify(queues)).not.toContain('"unread"');
  });

  return {
    ...system,
    dead: DEAD,
    swiss: PAYMENTS.flatMap(({ n, body }) => (body.currency === 'CHF' ? n : [])),
    /** The payments that the service has received since `fix`. */
    afterFix,
    fix: () => void (isFixed = true),
    /** Resolves with the settings that let a command use this desk. */
    async settingsOfClient() {
      const wanted = { name: crypto.randomUUID(), role: 'viewer', teams: null } as const;
      const token = await createToken(system.pool, { ...wanted, expiresAt: new Date(Date.now() + 3_600_000) }, 'test');
      return { INGESTION_URL: system.url, INGESTION_TOKEN: token };
    },
  };
}
export type Incident = Awaited<ReturnType<typeof startIncident>>;
