// Adds letters to a database of release 1.8.0. The letters of earlier releases have the same tables there, but fill fewer columns.
import { randomUUID } from 'node:crypto';
import pg from 'pg';
import { idOfBytes } from '../../messages/body.ts';
import { causeKey } from '../../messages/cause.ts';
import { headerValueOf } from '../../rabbitmq/field-tables.ts';
import { joinProperties } from '../../rabbitmq/raw-properties.ts';
import { createDatabase } from '../harness/databases.ts';
import { readDump } from './restore.ts';

type Row = Record<string, unknown>;

export const KIND = 'billing.dlq';
export const PROPERTIES = joinProperties({ messageId: Buffer.from('m'), headers: [['tenant', headerValueOf('acme')]] });

/** Returns a time of the day on which all these letters have died. */
export const at = (minute: number): Date => new Date(Date.UTC(2026, 0, 1, 0, minute));

/** `received` overrides the fields of that part of the envelope. */
export function envelopeOf(body: Buffer | string, received: Row = {}): Buffer {
  const bytes = Buffer.from(body);
  const hashes = { body: idOfBytes(bytes), id: idOfBytes(Buffer.from('m')), death: randomUUID() };
  const death = { queue: 'billing', basis: 'named', routingKey: 'invoice', hashes, ...(received.death as Row) };
  const content = { rawProperties: PROPERTIES.toString('base64'), bytes: bytes.toString('base64') };
  const route = { queue: KIND, exchange: 'dlx', routingKey: 'billing' };
  return Buffer.from(JSON.stringify({ received: { ...route, ...content, ...received, death } }));
}

/** Returns the columns of a dead letter with this error. */
export const deadOf = (error: string): Row => ({
  ...{ state: 'dead', died_at: at(1), due_at: null, reason: 'attempts_exhausted' },
  ...{ error_kind: 'transient', error_message: error, cause_key: causeKey('attempts_exhausted', 'transient', error) },
});

const WITHOUT_ERROR = { died_at: null, reason: null, error_kind: null, error_message: null, cause_key: null };
export const WAITING: Row = { ...WITHOUT_ERROR, state: 'waiting', due_at: at(30), lane: KIND, group_key: 'billing' };
export const STORED: Row = { ...WITHOUT_ERROR, state: 'stored', lane: KIND, group_key: 'billing' };

/** Returns a line of `failures`. Only a death that has led to a retry has a `delay`, and only a failure of our handler a `duration`. */
export const failureOf = (cycle: number, error: string, { delay, duration }: Record<string, number> = {}): string =>
  `\n${JSON.stringify([cycle, 1, +at(10 + cycle), delay, duration, 'host:1', 'transient', error, null, {}])}`;

export interface Former {
  message?: Row;
  /** Null if the letter has no body. */
  body?: Buffer | null;
  /** The saved result of the step `send`. */
  saved?: Row;
  /** Each entry adds an operation, and its act on this letter. */
  acts?: { operation?: Row; act?: Row | null }[];
  /** Its row in `sent_letters`. */
  sent?: Row;
  sends?: Row[];
}

/** Restores a destination that has jobs, but no letters. */
export async function createFormerDesk(create = createDatabase) {
  const { url, drop } = await create();
  const client = new pg.Client(url);
  await client.connect();
  await client.query(readDump('1.8.0').sql('tenants'));
  const query = async (text: string, values?: unknown[]) => (await client.query<Row>(text, values)).rows;
  const insert = (table: string, row: Row) => {
    const parameters = Object.keys(row).map((_, n) => `$${n + 1}`);
    return query(
      `insert into ingestion.${table} (${Object.keys(row).join()}) values (${parameters.join()})`,
      Object.values(row),
    );
  };

  /** Without options, the letter has died once, and is dead. Resolves with its ID. */
  async function add({ message = {}, body = envelopeOf('{}'), saved, acts = [], sent, sends = [] }: Former = {}) {
    const id = { message_id: randomUUID() };
    let operation: string | null = null;
    for (const [n, given] of acts.entries()) {
      operation = randomUUID();
      const defaults = {
        id: operation,
        act: 'redrive',
        state: 'done',
        finished_at: at(5),
        actor: 'ann',
        total: 1,
        taken: 1,
      };
      await insert('operations', { ...defaults, message_ids: [id.message_id], ...given.operation });
      const before = { cycle: 0, attempt: 0, reason: 'attempts_exhausted', error_message: 'no tariff', died_at: at(1) };
      if (given.act === null) operation = null;
      else await insert('acts', { ...id, operation, at: at(2 + n), ...before, ...given.act });
    }
    await insert('messages', {
      ...{ ...id, kind: KIND, source: `queue:${KIND}`, died_in: 'billing', died_of: 'rejected', operation },
      ...{ first_seen_at: at(1), changed_at: at(20), ...deadOf('no tariff'), ...message },
    });
    const progress = saved && {
      results: { send: saved },
      steps: ['send', 'watch'],
      step: 'send',
      cycle: message.cycle,
    };
    if (body) await insert('message_bodies', { ...id, body, progress });
    const hashes = { body_hash: idOfBytes(Buffer.from('{}')), death_hash: randomUUID() };
    if (sent)
      await insert('sent_letters', {
        ...id,
        ...hashes,
        route: Buffer.from('{"queue":"billing","routingKey":"invoice"}'),
        ...sent,
      });
    const place = { kind: KIND, queue: 'billing', dead_letter_queue: KIND };
    for (const send of sends)
      await insert('letter_sends', {
        ...id,
        ...place,
        cycle: 1,
        attempt: 0,
        origin: 'redrive',
        operation,
        started_at: at(3),
        ...send,
      });
    return id.message_id;
  }

  return { url, query, insert, add, remove: () => client.end().then(drop) };
}

export type FormerDesk = Awaited<ReturnType<typeof createFormerDesk>>;

/** Selects a row for each rule of the new tables that a migrated database breaks. */
export const BROKEN_RULES = `
  with letters as (select * from ingestion.messages where died_in is not null)
  select 'a waiting letter has exactly one unended send, and other letters have none' as rule, message_id from letters m
   where (state = 'waiting')::int <> (select count(*) from ingestion.letter_sends where message_id = m.message_id and origin <> 'return' and ended_at is null)
   union all
  select 'a letter with content has a death', message_id from ingestion.letters l
   where body is not null and not exists (select from ingestion.letter_deaths where message_id = l.message_id)
   union all
  select 'a letter has died_in and died_of', message_id from ingestion.letters join ingestion.messages using (message_id) where died_in is null or died_of is null
   union all
  select 'a letter has no columns of a job', message_id from letters where num_nonnulls(lane, group_key, priority, failures) > 0
   union all
  select 'a letter has no rows of a job', message_id from letters where message_id in (
    select message_id from ingestion.message_bodies union all select message_id from ingestion.arrivals union all
    select message_id from ingestion.line union all select message_id from ingestion.unrecorded union all
    select message_id from ingestion.acts where body_before is not null union all
    select message_ids[1] from ingestion.operations where body is not null)
   union all
  select 'the totals are exact', null from (
    select kind, source, state, cause_key, sum(messages) as n from (table ingestion.totals union all table ingestion.totals_changes) t
     where kind in (select kind from letters) group by 1, 2, 3, 4 having sum(messages) <> 0
    except select kind, source, state, cause_key, count(*) from ingestion.messages group by 1, 2, 3, 4) wrong`;

/** Adds copies of a letter that has only its row and its body. */
export const copyLetter = (desk: Pick<FormerDesk, 'query'>, id: string, copies: number) =>
  desk.query(
    `with ids as materialized (select jsonb_build_object('message_id', gen_random_uuid()) as id from generate_series(1, $2)), bodies as (
       insert into ingestion.message_bodies select copy.* from ingestion.message_bodies b, ids, jsonb_populate_record(b, id) copy where b.message_id = $1)
     insert into ingestion.messages select copy.* from ingestion.messages m, ids, jsonb_populate_record(m, id) copy where m.message_id = $1`,
    [id, copies],
  );

const nameOf = (column: string) => `(select name from ingestion.queues where id = ${column}) as ${column}`;

/** Lets each test describe its letter while the file loads. `addAll` stores them, and the functions of each letter read its new rows. */
export function collectLetters(desk: FormerDesk) {
  const formers = new Map<{ id: string }, Former>();
  function given(former: Former) {
    const select = (text: string) => desk.query(text, [letter.id]);
    const letter = {
      id: '',
      row: async () => (await select('select * from ingestion.messages where message_id = $1'))[0],
      content: async () =>
        (
          await select(
            `select *, ${nameOf('read_from')}, ${nameOf('returns_to')}, ${nameOf('chosen_queue')} from ingestion.letters where message_id = $1`,
          )
        )[0],
      deaths: () => select('select * from ingestion.letter_deaths where message_id = $1 order by cycle'),
      sends: () =>
        select(
          `select *, ${nameOf('queue')}, ${nameOf('dead_letter_queue')} from ingestion.letter_sends where message_id = $1 order by cycle`,
        ),
      edits: () => select(`select *, ${nameOf('edited_queue')} from ingestion.letter_edits where message_id = $1`),
      oldBody: async () => (await select('select body from ingestion.message_bodies where message_id = $1'))[0]?.body,
    };
    formers.set(letter, former);
    return letter;
  }

  async function addAll(): Promise<void> {
    for (const [letter, former] of formers) letter.id = await desk.add(former);
  }
  return { given, addAll };
}
