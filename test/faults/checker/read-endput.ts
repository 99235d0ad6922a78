import { condensed, decimal, isoTime, readBody, sha256 } from './content.ts';
import { ofNumbers, type Deviation } from './deviation.ts';
import type { Message, OrderContent, Redrive } from './evidence.ts';
import type { Filed } from './merge.ts';
import type { Snapshot } from './postgres.ts';

/** Rows fetched at a time. A body has at most 256 KiB. */
const FETCH = 1_000;
const FETCH_BODIES = 200;

const millis = (time: string) => `(extract(epoch from ${time}) * 1000)::float8`;

/** The tables of the other kinds that the checker knows, by the names of these kinds. */
const OTHER_TABLES = new Map([
  ['new-order', 'public.new_orders'],
  ['purchase', 'public.purchases'],
]);

/** Derived from the dead letters, and not from the tables of the line. */
const BLOCKED_GROUPS = `
  select d.lane, d.group_key from ingestion.messages d join ingestion.lanes l on l.name = d.lane
   where d.state = 'dead' and d.group_key <> '' and l.ordered and l.dead_blocks`;

/** Reads all messages, sorted by ID. */
export async function* readMessages(endput: Snapshot, hasOrders: boolean): AsyncGenerator<Filed<Message>[]> {
  const text = `
    select m.message_id::text as id, m.kind, m.source, m.state, m.cycle, m.attempt, m.reason, m.deaths,
           m.error_kind is not null as "hasFailed", m.version is not null as "isVersioned", m.lane is not null as "isInLine",
           starts_with(m.error_message, 'aborted by ') is true as "wasAborted",
           ${millis('m.first_seen_at')} as "firstSeenAt", ${millis('coalesce(m.died_at, m.changed_at)')} as "settledAt", b.body,
           case when m.state <> 'waiting' or m.lane is null then null
                when m.attempt = 0 and m.due_at > now() then 'its time'
                when (m.lane, m.group_key) in (${BLOCKED_GROUPS}) then 'a dead letter' end as "waitsFor"
      from ingestion.messages m left join ingestion.message_bodies b on b.message_id = m.message_id and m.state <> 'stored'
     order by m.message_id`;
  type Row = Omit<Message, 'isTableRead' | 'body' | 'bodyHash'> & { id: string; body: Buffer | null };
  for await (const rows of endput.batches<Row>(text, FETCH_BODIES)) {
    yield rows.map(({ id, body, ...message }) => ({
      messageId: id,
      value: {
        ...message,
        isTableRead: (hasOrders && message.kind === 'order') || OTHER_TABLES.has(message.kind),
        body: body ? readBody(body) : undefined,
        bodyHash: body ? sha256(body) : undefined,
      },
    }));
  }
}

/** Reads all stored orders, sorted by message ID. */
export async function* readOrders(endput: Snapshot, hasOrders: boolean): AsyncGenerator<Filed<OrderContent>[]> {
  if (!hasOrders) return;
  const text = `
    select message_id::text as "messageId", system, source_id::text as id, product, price::text as price,
           (extract(epoch from created_at) * 1000000)::bigint::text as micros, security_check as "securityCheck"
      from public.orders order by message_id`;
  type Row = Omit<OrderContent, 'createdAt'> & { messageId: string; micros: string };
  for await (const rows of endput.batches<Row>(text, FETCH)) {
    yield rows.map(({ messageId, micros, product, price, ...order }) => {
      const createdAt = isoTime(BigInt(micros));
      return { messageId, value: { ...order, createdAt, product: condensed(product), price: decimal(price) } };
    });
  }
}

/** Reads the message IDs in the tables of other kinds, sorted. */
export async function* readOtherRows(endput: Snapshot): AsyncGenerator<Filed<true>[]> {
  const names = [...OTHER_TABLES.values()].map((table) => `'${table}'`).join();
  // A system with other kinds does not have these tables.
  const existing = await endput.query<{ name: string }>(
    `select name from unnest(array[${names}]) as name where to_regclass(name) is not null`,
  );
  if (existing.length === 0) return;
  const tables = existing.map(({ name }) => `select message_id from ${name}`);
  const text = `select message_id::text as "messageId" from (${tables.join(' union all ')}) t order by t.message_id`;
  for await (const rows of endput.batches<{ messageId: string }>(text, FETCH)) {
    yield rows.map(({ messageId }) => ({ messageId, value: true }));
  }
}

/** Reads all redrives and edits, and the updates of dead letters by newer versions, sorted by message ID. */
export async function* readRedrives(endput: Snapshot): AsyncGenerator<Filed<Redrive>[]> {
  const text = `
    select a.message_id::text as id, a.cycle, a.attempt, ${millis('a.died_at')} as "diedAt", ${millis('a.at')} as at,
           coalesce(o.act = 'edit', false) as edited
      from ingestion.acts a left join ingestion.operations o on o.id = a.operation
     where coalesce(o.act in ('redrive', 'edit'), true) order by a.message_id`;
  for await (const rows of endput.batches<Redrive & { id: string }>(text, FETCH)) {
    yield rows.map(({ id, ...redrive }) => ({ messageId: id, value: redrive }));
  }
}

/** Finds totals that differ from the rows that they count, including those that retention has deleted. */
export async function findWrongTotals(endput: Snapshot, hasOrders: boolean): Promise<Deviation[]> {
  const orders = `union all select system, 'stored', 0, 0, 0, sum(price) from public.orders group by system`;
  const totals = await endput.query<Record<'source' | 'state' | 'counted' | 'there' | 'amount' | 'worth', string>>(`
    select source, state, sum(counted) as counted, sum(there) as there, sum(amount) as amount, sum(worth) as worth
      from (select source, state, messages as counted, 0 as there, amount, 0 as worth from ingestion.totals
            union all select source, state, messages, 0, amount, 0 from ingestion.totals_changes
            union all select source, state, 0, count(*), 0, 0 from ingestion.messages group by source, state
            union all select source, state, 0, messages, 0, 0 from ingestion.forgotten
            ${hasOrders ? orders : ''}) t
     group by source, state having sum(counted) <> sum(there) or (${hasOrders} and sum(amount) <> sum(worth))`);
  return totals.map(({ source, state, counted, there, amount, worth }) =>
    ofNumbers(
      'wrong_total',
      `${state} of ${source}`,
      counted === there
        ? `the total amount is ${amount}, the orders add up to ${worth}`
        : `the total is ${counted}, endput has ${there}`,
    ),
  );
}
