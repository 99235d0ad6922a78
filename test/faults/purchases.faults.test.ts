import { expect, test } from 'vitest';
import { queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { startPaymentProvider } from '../harness/payment-provider.ts';
import { call, createSystem } from '../harness/system.ts';
import { isWhole } from './form.ts';
import { despiteOutage } from './outage.ts';
import { createRig } from './rig.ts';
import { groundsHere } from './transports.ts';

const PURCHASES = isWhole ? 2_000 : 320;
/** Consumer, payment provider, destination and broker are killed in turn, twice each. */
const ROUNDS = 8;
const MUG = { id: 1, nome: 'Caneca branca', preco: 9.9, quantidade: 1 };
/** The provider's error rates. */
const TROUBLE = { decline: 0.1, fail: 0.2, hang: 0.02, twice: 0.2, pending: 0.1 };

test('after any kill, purchases are paid at most once, and stock, invoices and totals are correct', async () => {
  const [ground] = groundsHere();
  if (!ground) throw new Error('there is no broker');
  const [rig, provider] = await Promise.all([createRig(ground), startPaymentProvider()]);
  const urls = await rig.renew();
  const system = createSystem(urls, {
    ...{ PAYMENT_URL: provider.url, HANDLER_TIMEOUT: '5s', MAX_ATTEMPTS: '50', RETRY_DELAYS: '500ms' },
    ...{ RABBITMQ_HEARTBEAT: '3', OUTAGE_HOLD: '5s', SWEEP_INTERVAL: '1s', SWEEP_OVERDUE: '5s' },
  });
  try {
    const storefront = await system.startStorefront({ REPEATED_BODY_TTL: '5m' });
    let consumer = await system.startConsumer();
    /** Places an order and repeats the request during an outage. */
    const buy = (n: number): Promise<string> => {
      const order = { cliente: `Customer ${n}`, itens: [MUG], valorTotal: '9.90', data: '2026-12-20T10:00:00Z' };
      return despiteOutage(async () => {
        const { status, body } = await call(storefront, 'POST', '/pedido', order);
        expect(status).toBe(202);
        return (body as { message_id: string }).message_id;
      }).catch((cause: unknown) => {
        const why = storefront.hasExited() ? `it has exited:\n${storefront.lastLines()}` : String(cause);
        throw new Error(`the storefront did not accept a purchase: ${why}`, { cause });
      });
    };
    const restart = async (server: { kill: () => Promise<void>; start: () => Promise<void> }) => {
      await server.kill();
      await server.start();
    };
    const kills = [
      async () => {
        await consumer.kill();
        consumer = await system.startConsumer();
      },
      () => provider.killAndStart(),
      () => restart(rig.servers.endput),
      () => restart(rig.servers.rabbitmq),
    ];
    const [before] = await queryOnce<{ stock: number }>(urls.endput, 'select stock from catalogue where id = 1');

    const ids: string[] = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      await provider.behave(TROUBLE);
      const size = PURCHASES / ROUNDS;
      const buying = Promise.all(Array.from({ length: size }, (_, n) => buy(round * size + n)));
      await kills[round % kills.length]?.();
      ids.push(...(await buying));
    }
    await provider.behave({});

    const ended = await eventually(async () => {
      const rows = await queryOnce<{ id: string; status: string }>(
        urls.endput,
        'select message_id as id, status from purchases',
      );
      expect(rows).toHaveLength(PURCHASES);
      return rows;
    }, 600_000);
    expect(ended.map(({ id }) => id).sort()).toEqual([...ids].sort());
    const paid = ended.filter(({ status }) => status === 'paid').map(({ id }) => id);
    const taken = (await provider.payments()).filter(({ state }) => state === 'taken');
    expect(taken.map(({ key }) => key.slice(0, 36)).sort()).toEqual([...paid].sort());
    const [after] = await queryOnce<{ stock: number; invoices: number; stored: number }>(
      urls.endput,
      `select stock, (select count(*)::int from invoices) as invoices,
              (select sum(messages)::int from (table totals union all table totals_changes) t where state = 'stored') as stored
         from catalogue where id = 1`,
    );
    expect(after).toEqual({ stock: (before?.stock ?? 0) - paid.length, invoices: paid.length, stored: PURCHASES });
  } catch (error) {
    process.stderr.write(`${system.logs()}\n`);
    throw error;
  } finally {
    await system.stop();
    await provider.stop();
    await rig.remove();
  }
});
