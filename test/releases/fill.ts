import pg from 'pg';
import { expect } from 'vitest';
import { logIn } from '../harness/desk-login.ts';
import { queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import type { startPaymentProvider } from '../harness/payment-provider.ts';
import { type OurProcess, startConsumer, startSource, startStorefront } from '../harness/processes.ts';
import { call } from '../harness/system.ts';
import { publishByHand } from '../harness/vhosts.ts';
import type { QueuedMessage } from './other-stores.ts';

export const CUSTOMER = { name: 'maria', password: 'a password of a test' };
export const SYSTEMS = ['system_1', 'system_2'] as const;

const MUG = { id: 1, nome: 'Caneca branca', preco: 9.9, quantidade: 2 };
const SETTINGS = { MAX_ATTEMPTS: '2', RETRY_TRANSPORT: 'ttl', SWEEP_OVERDUE: '1h', ATTEMPT_LOG_TTL: '24h' };
/** Nothing listens there. */
const NOWHERE = 'postgres://127.0.0.1:1/nowhere';

export interface Stores {
  rabbitmq: string;
  redis: string;
  endput: string;
  attemptLog: string;
  sources: Record<(typeof SYSTEMS)[number], string>;
}

/**
 * Runs a small system until it holds each kind of message in each state, then kills it. `takeMessages` empties the queues.
 * Resolves with all messages that were in them whenever a consumer was killed.
 */
export async function fillStores(
  stores: Stores,
  provider: Awaited<ReturnType<typeof startPaymentProvider>>,
  takeMessages: () => Promise<QueuedMessage[]>,
): Promise<QueuedMessage[]> {
  const left: QueuedMessage[] = [];
  const shared = { ...SETTINGS, RABBITMQ_URL: stores.rabbitmq };
  const settled = { ...shared, DESTINATION_DATABASE_URL: stores.endput, ATTEMPT_LOG_URL: stores.attemptLog };
  const consume = (more: Record<string, string> = {}) =>
    startConsumer({ ...settled, RETRY_DELAYS: '100ms', PAYMENT_URL: provider.url, ...more });
  const kill = async (consumer: OurProcess) => {
    await consumer.kill();
    left.push(...(await takeMessages()));
  };
  const endput = <Row extends object>(text: string, values: unknown[] = []) =>
    queryOnce<Row>(stores.endput, text, values);
  const count = async (condition: string): Promise<number> =>
    (await endput<{ n: number }>(`select count(*)::int as n from messages where ${condition}`))[0]?.n ?? 0;
  const untilCount = (condition: string, n: number) =>
    eventually(async () => expect(await count(condition), condition).toBe(n));

  const sources = await Promise.all(
    SYSTEMS.map((system) =>
      startSource({
        ...shared,
        SYSTEM: system,
        SOURCE_DATABASE_URL: stores.sources[system],
        REDIS_URL: stores.redis,
        PUBLISH_PAGE_SIZE: '4',
      }),
    ),
  );
  /** Uses times long past, because message IDs depend on them and must not change when the dump is restored. */
  const insert = async (rows: readonly (readonly [product: string, price: string, securityCheck?: boolean])[]) => {
    for (const url of Object.values(stores.sources))
      await queryOnce(
        url,
        `insert into orders (product, price, security_check, created_at)
         select product, price::numeric, security_check, timestamptz '2026-01-16 17:51:41.887123+00' + n * interval '1 hour'
           from json_to_recordset($1) as r (n int, product text, price text, security_check boolean)`,
        [
          JSON.stringify(
            rows.map(([product, price, security_check = true], n) => ({ n, product, price, security_check })),
          ),
        ],
      );
  };
  const publish = () =>
    Promise.all(
      sources.map((source) =>
        call(source, 'POST', '/v0/process/run?wait=true').then(({ status }) => expect(status).toBe(202)),
      ),
    );

  let consumer = await consume();
  const storefront = await startStorefront({
    ...settled,
    SOURCE_API_URLS: sources.map(({ url }, n) => `${SYSTEMS[n]}=${url}`).join(),
  });
  const { token } = await logIn(storefront);
  const signedUp = await call(storefront, 'POST', '/v0/sign-up', CUSTOMER);
  const { token: customerToken } = signedUp.body as { token: string };
  const take = async (path: string, body: object, as?: string): Promise<string> => {
    const { status, body: answer } = await call(storefront, 'POST', path, body, as);
    expect({ status, answer }).toMatchObject({ status: 202 });
    return (answer as { message_id: string }).message_id;
  };
  /** Each purchase has another time. */
  let minute = 0;
  const buy = (cliente: string, item: object = {}) => {
    const bought = { ...MUG, ...item };
    const valorTotal = (bought.preco * bought.quantidade).toFixed(2);
    const data = new Date(Date.UTC(2026, 0, 16, 10, (minute += 1))).toISOString();
    return take(
      '/pedido',
      { cliente, itens: [bought], valorTotal, data },
      cliente === 'Maria' ? customerToken : undefined,
    );
  };
  const orderMedicine = (medicationId: string) => take('/queue/neworder', { medicationId, sender_userId: 'ward 3' });

  // Stored orders, and dead letters for each reason.
  await insert([
    ['Café em grãos, 500 g', '39.90'],
    ['中文 "tea"', '12.50'],
    ['Mug', '9.9'],
    ['Teapot', '89'],
    ['never passes its security check', '5.00', false],
    ['nor does this', '6.00', false],
    ['nor this', '7.00', false],
    ['free of charge', '0'],
    ['priceless', '1000000000000'],
  ]);
  await publish();
  await untilCount(`kind = 'order' and state in ('stored', 'dead')`, 18);

  // The same for the kinds that arrive by HTTP. No table can store the NUL character.
  await buy('Maria');
  await buy('Rui', { id: 99 });
  await orderMedicine('aspirin');
  for (const [n, name] of ['pills', 'drops'].entries())
    await publishByHand(
      stores.rabbitmq,
      'primary_queue',
      {
        message_id: `00000000-0000-4000-8000-00000000000${n + 1}`,
        origin: { system: 'ward' },
        data: { medicationId: `${name} \0`, sender_userId: 'x' },
      },
      { type: 'new-order', persistent: true },
    );
  await untilCount(`kind <> 'order' and state in ('stored', 'dead')`, 5);
  await provider.behave({ error: 1 });
  await buy('Ana');
  await buy('Eva');
  await untilCount(`kind = 'purchase' and state = 'dead'`, 2);
  await provider.behave({});

  // An operator edits, redrives, discards and restores letters.
  const letters = await endput<{ id: string; title: string; body: string }>(
    `select m.message_id as id, m.source || ' ' || coalesce(title, '') as title, convert_from(body, 'UTF8') as body
       from messages m join message_bodies using (message_id) where state = 'dead'`,
  );
  const letter = (title: string) =>
    letters.find((one) => one.title.startsWith(title)) ?? expect.fail(`no letter ${title}`);
  const operate = async (path: string, command: object) => {
    const { status, body } = await call(storefront, 'POST', `/v0/dead-letters/${path}`, command, token);
    expect({ status, body }).toMatchObject({ status: 202 });
    const { id } = body as { id: string };
    await eventually(async () =>
      expect((await endput<{ state: string }>('select state from operations where id = $1', [id]))[0]?.state).toBe(
        'done',
      ),
    );
  };
  const select = (...titles: string[]) => ({ selection: { message_ids: titles.map((title) => letter(title).id) } });
  const free = letter('system_1 free of charge');
  const { order, ...rest } = JSON.parse(free.body) as { order: object };
  await operate(`${free.id}/edit`, { cycle: 0, body: { ...rest, order: { ...order, price: '4.50' } } });
  await operate('redrive', { ...select('system_1 never passes'), comment: 'the shop is open again' });
  await operate('discard', {
    ...select('system_1 nor does this', 'ward pills', 'storefront Caneca'),
    reason: 'a test order',
  });
  await operate('discard', { ...select('system_2 nor does this'), reason: 'by mistake' });
  await operate('restore', { ...select('system_2 nor does this'), comment: 'it was a mistake' });
  await untilCount(`operation is not null and state = 'waiting'`, 0);
  left.push(...(await takeMessages()));

  // A purchase that has been paid, while its invoice has not been printed.
  const progressOf = (id: string) =>
    endput<{ next: object | null }>(
      `select progress -> 'results' -> 'takePayment' as next from message_bodies where message_id = $1`,
      [id],
    );
  const printing = await lockTable(stores.endput, 'invoices');
  const paid = await buy('Maria');
  await eventually(async () => expect((await progressOf(paid))[0]?.next).toMatchObject({ state: 'taken' }));
  await kill(consumer);
  await printing.endOthers();

  // A purchase that has been paid, but the consumer was killed before it received the response.
  await provider.behave({ hang: 1 });
  consumer = await consume();
  const charged = await buy('Maria', { quantidade: 1 });
  await eventually(async () =>
    expect((await provider.payments()).some(({ key }) => key.startsWith(charged))).toBe(true),
  );
  await kill(consumer);

  // A purchase that waits for its customer to pay, and orders that wait for a retry, during an outage of the attempt log.
  await provider.behave({ pending: 1 });
  consumer = await consume({ ATTEMPT_LOG_URL: NOWHERE, RETRY_DELAYS: '3s' });
  const pending = await buy('Maria', { quantidade: 3 });
  await eventually(async () => {
    const [row] = await endput<{ step: string }>(
      `select progress ->> 'step' as step from message_bodies where message_id = $1`,
      [pending],
    );
    expect(row?.step).toBe('takePayment');
  });
  await insert([
    ['waits for a retry', '1.10', false],
    ['and so does this', '1.20', false],
  ]);
  await publish();
  await untilCount(`kind = 'order' and state = 'waiting' and attempt = 1`, 4);
  await kill(consumer);
  await provider.behave({});

  // Messages that no consumer has received yet, and an operation in progress.
  await buy('Rui', { quantidade: 4 });
  await orderMedicine('ibuprofen');
  const redrive = { ...select('system_1 nor this', 'system_2 never', 'system_2 nor this', 'system_2 free'), rate: 1 };
  const ordered = await call(storefront, 'POST', '/v0/dead-letters/redrive', redrive, token);
  expect(ordered.status).toBe(202);
  await eventually(async () =>
    expect(
      (await endput<{ taken: number }>(`select taken from operations where state = 'running'`))[0]?.taken,
    ).toBeGreaterThan(0),
  );
  await storefront.kill();
  await insert([
    ['on its way, in a list', '2.10'],
    ['on its way 2', '2.20'],
    ['on its way 3', '2.30'],
    ['on its way 4', '2.40'],
    ['on its way by itself', '2.50'],
  ]);
  await publish();
  await insert([
    ['not published yet', '3.10'],
    ['nor is this', '0', false],
  ]);
  await Promise.all(sources.map((source) => source.kill()));
  left.push(...(await takeMessages()));
  return left;
}

/** Locks a table until `endOthers`, which ends the statements that wait for it unfinished. */
async function lockTable(url: string, table: string) {
  const client = new pg.Client({ connectionString: url });
  await client.connect();
  await client.query(`begin; lock table ${table}`);
  return {
    async endOthers(): Promise<void> {
      await client.query(
        `select pg_terminate_backend(pid) from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()
            and wait_event_type = 'Lock'`,
      );
      await client.end();
    },
  };
}
