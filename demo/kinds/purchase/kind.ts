import {
  type AttemptContext,
  defineKind,
  Ended,
  type HttpRoute,
  InvalidMessageError,
  notYet,
  type Query,
  type Row,
  type Static,
  type Step,
  TransientError,
  Type,
} from 'order-ingestion';
import { CURRENCY, drawInvoice, LANGUAGES, titleOfInvoice } from './invoice/invoice.ts';
import { cancelPayment, pay, type Payment } from './payment.ts';
import { holdStock, reclaimStock, requireStock, reserve } from './stock.ts';

type Purchase = Static<typeof Purchase>;
const Purchase = Type.Object(
  {
    cliente: Type.String({ minLength: 1, maxLength: 200 }),
    itens: Type.Array(
      Type.Object({
        id: Type.Integer({ minimum: 1, maximum: 2 ** 31 - 1 }),
        nome: Type.Optional(
          Type.String({
            minLength: 1,
            maxLength: 200,
            description: 'Ignored. The shop uses the name in its catalogue.',
          }),
        ),
        preco: Type.Number({ exclusiveMinimum: 0, maximum: 1_000_000 }),
        quantidade: Type.Integer({ minimum: 1, maximum: 1_000 }),
      }),
      { minItems: 1, maxItems: 50 },
    ),
    valorTotal: Type.String({ pattern: '^[0-9]{1,10}(\\.[0-9]{1,2})?$' }),
    data: Type.Optional(
      Type.String({
        format: 'date-time',
        description: 'Ignored. The shop uses the time at which it receives the order.',
      }),
    ),
    idioma: Type.Optional(
      Type.Enum([...LANGUAGES], { description: 'Language of the invoice. By default, it follows `Accept-Language`.' }),
    ),
  },
  { examples: [{ cliente: 'Maria', itens: [{ id: 1, preco: 9.9, quantidade: 2 }], valorTotal: '19.80' }] },
);

/** Converts a price to integer cents, so that sums are exact. */
const cents = (price: number | string): number => Math.round(Number(price) * 100);

/** Rejects internally inconsistent orders. The `validate` step checks prices against the catalog. */
function check({ cliente, itens, valorTotal }: Purchase): void {
  // Reject names that the destination cannot store. Otherwise, the order would fail only after the customer has been charged.
  if (cliente.includes('\0') || !cliente.isWellFormed()) {
    throw new InvalidMessageError(
      'cliente contains a NUL character or half of a surrogate pair, which cannot be stored',
    );
  }
  const sum = itens.reduce((total, { preco, quantidade }) => total + cents(preco) * quantidade, 0);
  if (sum !== cents(valorTotal)) {
    throw new InvalidMessageError(`valorTotal is ${valorTotal}, and the items cost ${(sum / 100).toFixed(2)}`);
  }
  if (new Set(itens.map(({ id }) => id)).size < itens.length) {
    throw new InvalidMessageError('itens lists a product twice: list it once, with the sum of both as quantidade');
  }
}

/** Returns when the shop received the order. Falls back to now, because an order from the broker has no row until its first step ends. */
async function receivedAt({ messageId, query }: AttemptContext): Promise<Date> {
  const text = 'select first_seen_at as at from ingestion.messages where message_id = $1';
  const [message] = await query<{ at: Date }>(text, [messageId]);
  return message?.at ?? new Date();
}

const rowOf = async (order: Purchase, context: AttemptContext, status: string, more: Row = {}): Promise<Row> => ({
  customer: order.cliente,
  status,
  reason: null,
  total: order.valorTotal,
  payment_id: null,
  invoice: null,
  ordered_at: (await receivedAt(context)).toISOString(),
  ...more,
});

const readProducts = ({ itens }: Purchase, query: Query) =>
  query<{ id: number; price: string; name: string }>(
    'select id, price::text, name from catalogue where id = any ($1::int[])',
    [itens.map(({ id }) => id)],
  );

/** Overwrites the client-supplied item names and timestamp, because purchases are listed publicly and buyers could submit any text. */
const complete: HttpRoute['complete'] = async (data, { query, acceptLanguage }) => {
  const order = data as Purchase;
  const names = new Map((await readProducts(order, query)).map(({ id, name }) => [id, name]));
  const itens = order.itens.map((item) => ({ ...item, nome: names.get(item.id) ?? `#${item.id}` }));
  return { idioma: languageOf(acceptLanguage), ...order, itens, data: new Date().toISOString() };
};

/** Picks the language the shop's pages would use for this browser. API clients, which send no language or `*`, get Portuguese. */
function languageOf(acceptLanguage = '*'): (typeof LANGUAGES)[number] {
  const [, language = 'en'] = /(?:^|,)\s*(pt|en|\*)(?![a-z])/i.exec(acceptLanguage) ?? [];
  return language.toLowerCase() === 'en' ? 'en' : 'pt-BR';
}

/** Checks the order's products and prices against the catalog. Resolves with the product names by ID, or ends the purchase as refused. */
const validate: Step<Purchase> = async (order, context) => {
  check(order);
  const known = await readProducts(order, context.query);
  const prices = new Map(known.map(({ id, price }) => [id, price]));
  for (const { id, preco } of order.itens) {
    const price = prices.get(id);
    const isRight = price !== undefined && cents(price) === cents(preco);
    const reason = price === undefined ? `there is no product ${id}` : `product ${id} costs ${price}`;
    if (!isRight) return new Ended(await rowOf(order, context, 'refused', { reason }));
  }
  return Object.fromEntries(known.map(({ id, name }) => [id, name]));
};

/** Resolves with the reservation's expiry time. */
const reserveStock: Step<Purchase> = async (order, context) =>
  (await reserve(order.itens, context)) ?? new Ended(await rowOf(order, context, 'out_of_stock'));

/** Resolves with the status with which a purchase must end, unless it turns out to be paid. */
async function whyNotToCharge(context: AttemptContext): Promise<string | undefined> {
  if ((await cancelled([context.messageId], context.query)).length > 0) return 'cancelled';
  if (Date.now() > Date.parse(context.results.reserveStock as string)) return 'expired';
  return (await holdStock(context)) ? undefined : 'out_of_stock';
}

const takePayment: Step<Purchase> = async (order, context) => {
  const { messageId, signal, query } = context;
  // The idempotency key is the same on every attempt, so the provider charges only once.
  const key = `${messageId}:takePayment`;
  const ending = await whyNotToCharge(context);
  // An earlier attempt may have charged without getting the response. In that case, the provider reports the payment instead of canceling it.
  const payment = ending ? await cancelPayment(key, signal) : await pay(key, order.valorTotal, signal);
  if (payment.state === 'taken') return payment;
  if (payment.state === 'pending') {
    if (ending) throw new TransientError('the payment provider has not canceled the payment yet');
    return notYet;
  }
  await query('select release_stock($1)', [messageId]);
  return new Ended(await rowOf(order, context, payment.state === 'declined' ? 'declined' : (ending ?? 'expired')));
};

/** Resolves with the invoice number. Idempotent: a retry reuses the existing invoice. */
const printInvoice: Step<Purchase> = async (order, context) => {
  const { messageId, query, results } = context;
  await requireStock(context);
  await query(
    `insert into invoices (message_id) select $1 where not exists (select from invoices where message_id = $1)
     on conflict do nothing`,
    [messageId],
  );
  const [invoice] = await query<{ number: number; printed: boolean }>(
    'select number::int, pdf is not null as printed from invoices where message_id = $1',
    [messageId],
  );
  const { number = 0, printed = false } = invoice ?? {};
  if (!printed) {
    const names = results.validate as Record<string, string>;
    const pdf = await drawInvoice({
      ...{ number, language: order.idioma ?? 'pt-BR', customer: order.cliente, date: await receivedAt(context) },
      lines: order.itens.map(({ id, preco, quantidade }) => ({
        text: `${quantidade} × ${names[id] ?? `#${id}`}`,
        amount: ((cents(preco) * quantidade) / 100).toFixed(2),
      })),
      total: order.valorTotal,
    });
    await query('update invoices set pdf = $2 where message_id = $1 and pdf is null', [messageId, pdf]);
  }
  return number;
};

const store: Step<Purchase> = async (order, context) => {
  await requireStock(context);
  const { takePayment, printInvoice } = context.results;
  return rowOf(order, context, 'paid', { payment_id: (takePayment as Payment).id, invoice: printInvoice as number });
};

async function catalogue(query: Query) {
  await reclaimStock(query);
  return query<Record<string, unknown>>(
    `select id, name, price::text, '${CURRENCY}' as currency, stock from catalogue order by name`,
    [],
  );
}

async function readInvoice(messageId: string, query: Query) {
  const [invoice] = await query<{ pdf: Buffer | null }>('select pdf from invoices where message_id = $1', [messageId]);
  return invoice?.pdf ? { name: titleOfInvoice(invoice.pdf), pdf: invoice.pdf } : undefined;
}

/** Requests the cancellation of a purchase. Resolves with false if it is too late because the purchase has been paid. */
async function cancel(messageId: string, query: Query): Promise<boolean> {
  const [{ isPaid } = { isPaid: true }] = await query<{ isPaid: boolean }>(
    `select progress -> 'results' -> 'takePayment' is not null as "isPaid" from ingestion.message_bodies where message_id = $1`,
    [messageId],
  );
  if (!isPaid) await query('insert into cancellations values ($1) on conflict do nothing', [messageId]);
  return !isPaid;
}

async function cancelled(messageIds: readonly string[], query: Query): Promise<string[]> {
  const text = 'select message_id as id from cancellations where message_id = any ($1::uuid[])';
  return (await query<{ id: string }>(text, [messageIds])).map(({ id }) => id);
}

/**
 * Resolves with true if the purchase ended unpaid or is about to be canceled. A purchase that was dead-lettered after reserving stock does
 * not count: it may have been paid, and will be fulfilled if an operator redrives it.
 */
async function hasFailed(messageId: string, query: Query): Promise<boolean> {
  const [found] = await query<{ failed: boolean }>(
    `select coalesce((select status <> 'paid' from purchases where message_id = $1),
                     exists (select from cancellations where message_id = $1)
                       or exists (select from ingestion.messages left join ingestion.message_bodies using (message_id)
                                   where message_id = $1 and state in ('dead', 'discarded')
                                     and progress -> 'results' -> 'reserveStock' is null)) as failed`,
    [messageId],
  );
  return found?.failed === true;
}

export const purchase = defineKind({
  name: 'purchase',
  data: Purchase,
  title: ({ itens: [first, ...more] }) => `${first?.nome ?? ''}${more.length > 0 ? ` + ${more.length}` : ''}`,
  check,
  steps: { validate, reserveStock, takePayment, printInvoice, store },
  table: 'purchases',
  columns: ['customer', 'status', 'reason', 'total', 'payment_id', 'invoice', 'ordered_at'],
  schema: new URL('table.sql', import.meta.url),
  migrations: new URL('migrations', import.meta.url),
  http: {
    ...{ path: '/pedido', answer: 'Pedido recebido com sucesso!', isShop: true, offer: catalogue },
    ...{ role: 'anyone', complete, document: readInvoice, cancel, cancelled, hasFailed },
  },
});
