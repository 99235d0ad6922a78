import { expect } from 'vitest';
import { logIn } from './desk-login.ts';
import { eventually } from './eventually.ts';
import { startPaymentProvider } from './payment-provider.ts';
import { call, createSharedSystem } from './system.ts';

/** Starts the demonstration's shop with a consumer that makes one attempt. Its functions buy and count white mugs. */
export async function startShop() {
  const [system, provider] = await Promise.all([createSharedSystem(), startPaymentProvider()]);
  const [storefront] = await Promise.all([
    system.embedStorefront(),
    system.startConsumer({ PAYMENT_URL: provider.url, MAX_ATTEMPTS: '1' }),
  ]);
  const { token: operator } = await logIn(storefront);
  const sql = <Row extends object>(text: string, values: unknown[] = []) => system.endput<Row>(text, values);

  /** Resolves with the message ID. `token` is that of a customer. */
  async function buy(quantidade: number, token?: string): Promise<string> {
    const itens = [{ id: 1, preco: 9.9, quantidade }];
    const order = { cliente: 'Maria', itens, valorTotal: (9.9 * quantidade).toFixed(2) };
    const { status, body } = await call(storefront, 'POST', '/pedido', order, token);
    expect(status).toBe(202);
    return (body as { message_id: string }).message_id;
  }

  const stateOf = async (id: string) =>
    (await sql<{ state: string; cycle: number }>('select state, cycle from messages where message_id = $1', [id]))[0];

  return {
    storefront,
    provider,
    sql,
    buy,
    /** Places an order that becomes a dead letter at its payment. */
    async failToBuy(quantity: number, token?: string): Promise<string> {
      await provider.behave({ error: 1 });
      const id = await buy(quantity, token);
      await eventually(async () => expect(await stateOf(id)).toMatchObject({ state: 'dead' }));
      await provider.behave({});
      return id;
    },
    /** Starts an operation on one message, and waits until it has changed the message. */
    async operate(operation: 'discard' | 'restore' | 'redrive', id: string): Promise<void> {
      const before = await stateOf(id);
      const command = { selection: { message_ids: [id] }, ...(operation === 'discard' && { reason: 'a test' }) };
      const answer = await call(storefront, 'POST', `/v0/dead-letters/${operation}`, command, operator);
      expect(answer, JSON.stringify(answer.body)).toMatchObject({ status: 202 });
      await eventually(async () => expect(await stateOf(id)).not.toEqual(before));
    },
    /** Resolves with the stock that the shop offers. */
    async stock(): Promise<number | undefined> {
      const { body } = await call(storefront, 'GET', '/pedido');
      return (body as { id: number; stock: number }[]).find(({ id }) => id === 1)?.stock;
    },
    restock: (stock: number) => sql('update catalogue set stock = $1 where id = 1', [stock]),
    async stop(): Promise<void> {
      await provider.stop();
      await system.stop();
    },
  };
}
export type RunningShop = Awaited<ReturnType<typeof startShop>>;
