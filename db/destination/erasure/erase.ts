// Erases message content in the destination. The rows are kept, so the balance still adds up and duplicates are still detected.
import type { MessageState } from '../../../messages/message.ts';
import { inTransaction, type Pool, type PoolClient, rowsOf } from '../../pool.ts';
import { eraseLetters } from '../dead-letters/letter-content.ts';
import { holdRetention } from '../retention/step.ts';
import { WITHOUT_HISTORY } from './history.ts';
import { followsRow, KEEPS_PARENT } from './lineage.ts';
import { change } from '../messages/change.ts';
import { erase } from '../messages/transitions.ts';

export interface EraseCommand {
  messageIds: readonly string[];
  /** Follow-ups whose ancestor matches the selection but was deleted by retention, so the ancestor's ID is unknown. */
  orphans: readonly string[];
  /** Kinds whose queue has a backlog. Such a queue may still redeliver a message that a consumer was running when it lost its connection. */
  backlogged: readonly string[];
  withFollowUps: boolean;
  /** The IDs that a dry run has shown. If this is set, other messages are left as they are. */
  previewed?: ReadonlySet<string> | undefined;
  /** Omit for a dry run. */
  by?: { actor: string; comment: string } | undefined;
}

export interface FoundMessage {
  messageId: string;
  kind: string;
  /** The state before the erasure. */
  state: MessageState;
  cycle: number;
  /** True if the message was selected only because it is another message's follow-up. */
  isFollowUp: boolean;
  /** True if the message comes from a source row and no deletion for that row has reached the destination. */
  rowExists: boolean;
  isRow: boolean;
  /**
   * Set if the message may still need to run: it is a source row's change, a follow-up of such a change, or may be repeated after a stale
   * attempt. We then erase only its history, because other systems may depend on that run to delete their copy of the data.
   */
  pending: 'change' | 'follow-up' | 'repeat' | null;
}

export interface Erasure {
  /** The ID of the audit entry. Undefined if nothing was changed. */
  request: number | undefined;
  messages: FoundMessage[];
  /** Follow-ups that were skipped because `withFollowUps` is false. */
  followUps: string[];
  /** Messages that were skipped because they are not among the `previewed`. */
  notPreviewed: string[];
}

/**
 * How long we assume that a disconnected consumer may still be running an outdated attempt, counted from the message's last change or the
 * attempt's last report. Matches RabbitMQ's default delivery timeout.
 */
export const LATE_ATTEMPT_WINDOW = '30 minutes';

/** A crashed consumer leaves the titles of its handlers behind. A locked row has a live consumer, which removes it. */
const WITHOUT_RUNNING = `delete from ingestion.running where message_id = any (array(
  select message_id from ingestion.running where message_id = any ($1::uuid[]) for update skip locked))`;

/** A wait has the key of an event even before it arrives, in one row for each ID that the key can stand for. */
const WITHOUT_AWAITED_KEYS = `update ingestion.awaited set key = '(erased)'
  where key is not null and (wait_id, nth) in (select wait_id, nth from ingestion.awaited where message_id = any ($1::uuid[]))`;

/** Sentinel meaning "all cycles", used for messages that have no row. */
const LAST_CYCLE = 2 ** 31 - 1;

/**
 * Erases messages from the destination. The same transaction queues a job for the web processes to erase them everywhere else. The job also
 * covers IDs that the destination lacks, because retention may have deleted a message there while copies remain elsewhere.
 */
export const eraseMessages = (
  pool: Pool,
  { messageIds: selected, orphans, backlogged, withFollowUps, previewed, by }: EraseCommand,
): Promise<Erasure> =>
  inTransaction(pool, async (client) => {
    await holdRetention(client);
    const mayErase = (id: string) => previewed?.has(id) ?? true;
    const messageIds = selected.filter(mayErase);
    const unlinked = [...orphans, ...(await readOrphans(client, [...messageIds, ...orphans]))];
    const named = new Set(messageIds);
    const family = new Set(selected);
    const messages: FoundMessage[] = [];
    const followUps: string[] = [];
    // Lock each message before reading its follow-ups, so that an in-flight attempt cannot add more.
    let generation = [...named];
    do {
      const found = await readMessages(client, generation, backlogged, by !== undefined);
      for (const one of found) messages.push({ ...one, isFollowUp: !named.has(one.messageId) });
      const sent = [...unlinked.splice(0), ...(await readSent(client, generation))].filter(
        (id) => !family.has(id) && family.add(id),
      );
      if (!withFollowUps) for (const id of sent) followUps.push(id);
      generation = withFollowUps ? sent.filter(mayErase) : [];
    } while (generation.length > 0);
    const notPreviewed = [...(withFollowUps ? family : selected)].filter((id) => !mayErase(id));
    if (!by || named.size + messages.length === 0) return { request: undefined, messages, followUps, notPreviewed };

    const erasable = messages.filter((one) => !one.pending);
    const erased = erasable.map(({ messageId }) => messageId);
    const known = new Set(messages.map(({ messageId }) => messageId));
    const unknown = messageIds.filter((id) => !known.has(id));
    const detail = { comment: by.comment, total: erased.length, message_ids: [...erased, ...unknown] };
    const [{ request } = { request: 0 }] = await rowsOf<{ request: number }>(
      client,
      `insert into ingestion.audit (actor, action, detail) values ($1, 'erase', $2) returning id::float8 as request`,
      [by.actor, JSON.stringify(detail)],
    );
    await askToClean(client, request, messages, unknown);
    // Otherwise, a wait that ends now could copy an error that is being erased.
    await client.query('select ingestion.lock_waits()');
    await client.query(`with ${WITHOUT_HISTORY} select`, [[...known, ...unknown]]);
    await client.query(WITHOUT_AWAITED_KEYS, [[...known, ...unknown]]);
    await client.query(WITHOUT_RUNNING, [[...erased, ...unknown]]);
    await eraseDifferences(client, erased);
    const keepsKeys = erased.length < messages.length;
    await change(client, erase(by.actor, keepsKeys), erasable, { also: WITHOUT_BODIES, values: [erased] });
    await eraseLetters(client, erased);
    await client.query('select ingestion.forget_waits($1::uuid[])', [erased]);
    await eraseRemarks(client, erased);
    await releaseGroups(client, erased);
    return { request, messages, followUps, notPreviewed };
  });

const readMessages = (
  client: PoolClient,
  messageIds: readonly string[],
  backlogged: readonly string[],
  locks: boolean,
) =>
  rowsOf<Omit<FoundMessage, 'isFollowUp'>>(
    client,
    `select m.message_id as "messageId", m.kind, m.state, m.cycle, m.content is not null as "rowExists",
            m.version is not null as "isRow",
            case when m.version is null then case when m.state in ('waiting', 'dead') and ${followsRow('m.message_id')} then 'follow-up' end
                 when m.state not in ('stored', 'deleted') then case when coalesce(m.reason, '') not in ('erased', 'canceled') then 'change' end
                 when (select m.kind = any ($2) or greatest(m.changed_at, late_attempt_at) > now() - interval '${LATE_ATTEMPT_WINDOW}'
                         from ingestion.message_bodies where message_id = m.message_id and kept_cycle = m.cycle) then 'repeat'
            end as pending
       from ingestion.messages m where m.message_id = any ($1::uuid[]) order by m.message_id ${locks ? 'for update of m' : ''}`,
    [messageIds, backlogged],
  );

/** Skips follow-ups whose parent is deleted, because another message may have its ID by now. `readOrphans` finds those. */
async function readSent(client: PoolClient, parents: readonly string[]): Promise<string[]> {
  const text = `select message_id as id from ingestion.follow_ups where parent_id = any ($1::uuid[]) and ${KEEPS_PARENT}`;
  return (await rowsOf<{ id: string }>(client, text, [parents])).map(({ id }) => id);
}

/** Finds follow-ups of deleted messages. This query cannot use an index. */
async function readOrphans(client: PoolClient, ancestors: readonly string[]): Promise<string[]> {
  const text = `
    select message_id as id from ingestion.follow_ups
     where deleted_ancestors is not null and exists (select from unnest(deleted_ancestors) as id where id = any ($1::uuid[]))`;
  return (await rowsOf<{ id: string }>(client, text, [ancestors])).map(({ id }) => id);
}

async function askToClean(
  client: PoolClient,
  request: number,
  messages: readonly FoundMessage[],
  unknown: readonly string[],
): Promise<void> {
  const rows = [
    ...messages.map(({ messageId: id, state, cycle, pending }) => ({
      id,
      cycle: pending ? cycle - 1 : cycle,
      // Reviving a dead letter always starts a new cycle, so any message past cycle 0 may have been dead before.
      has_died: state === 'dead' || state === 'discarded' || cycle > 0,
    })),
    ...unknown.map((id) => ({ id, cycle: LAST_CYCLE, has_died: true })),
  ];
  await client.query(
    `insert into ingestion.erasures (message_id, cycle, request, has_died)
     select id, cycle, $2, has_died from json_to_recordset($1) as i (id uuid, cycle integer, has_died boolean) on conflict do nothing`,
    [JSON.stringify(rows), request],
  );
}

/** Removes erased rows' keys from the examples in stored `verify` results. */
async function eraseDifferences(client: PoolClient, messageIds: readonly string[]): Promise<void> {
  await client.query(
    `update ingestion.verifications v set result = jsonb_set(result, '{examples}', (
              select coalesce(jsonb_agg(example order by n), '[]')
                from jsonb_array_elements(result -> 'examples') with ordinality as e (example, n) where example -> 'key' <> all (k.keys)))
       from (select source, kind, array_agg(row_key::jsonb) as keys from ingestion.messages
              where message_id = any ($1::uuid[]) and row_key is not null group by source, kind) k
      where v.source = k.source and v.kind = k.kind and result -> 'examples' <> '[]'`,
    [messageIds],
  );
}

const WITHOUT_BODIES = `
  bodies as (delete from ingestion.message_bodies where message_id = any ($1::uuid[])),
  unrecorded as (delete from ingestion.unrecorded where message_id = any ($1::uuid[]))`;

/**
 * Redacts free text in the desk operations that affected these messages, and in their audit entries. An operation's title filter is erased
 * only once the operation has finished. Its comment is erased only if all of its messages are erased.
 */
async function eraseRemarks(client: PoolClient, messageIds: readonly string[]): Promise<void> {
  const changed = await rowsOf<{ id: string; comment: string | null; title: string | null }>(
    client,
    `update ingestion.operations o
        set filter = case when finished_at is null then filter else jsonb_set(filter, '{product}', '"(erased)"', false) end,
            comment = case when comment is null or exists (
                             select from ingestion.acts a join ingestion.messages m using (message_id)
                              where a.operation = o.id and m.erased_cycle is null) then comment else '(erased)' end
      where id = any (array(select distinct operation from ingestion.acts where message_id = any ($1::uuid[])))
        and (comment is not null or filter ? 'product')
     returning id, comment, filter ->> 'product' as title`,
    [messageIds],
  );
  if (changed.length === 0) return;
  // No index covers this lookup, so use a single statement to scan the audit log only once.
  await client.query(
    `update ingestion.audit
        set detail = jsonb_set(jsonb_set(jsonb_set(detail, '{comment}', $1::jsonb #> array[detail ->> 'operation', 'comment'], false),
                       '{filter,title}', $1::jsonb #> array[detail ->> 'operation', 'title'], false),
                       '{filter,product}', $1::jsonb #> array[detail ->> 'operation', 'title'], false)
      where $1::jsonb ? (detail ->> 'operation')`,
    [JSON.stringify(Object.fromEntries(changed.map((one) => [one.id, one])))],
  );
}

/** Unblocks these messages' groups now, even if no consumer is running. However, a message that is leased stays in the scheduler until its lease ends. */
async function releaseGroups(client: PoolClient, messageIds: readonly string[]): Promise<void> {
  const lanes = await rowsOf<{ lane: string }>(
    client,
    `select lane collate "C" from ingestion.messages where message_id = any ($1::uuid[]) and lane is not null
      union select lane from ingestion.line where message_id = any ($1::uuid[]) order by 1`,
    [messageIds],
  );
  for (const { lane } of lanes) {
    await client.query('select from ingestion.lock_any_lane($1)', [lane]);
    await client.query(
      'select ingestion.release_leases(ingestion.lock_lane($1), clock_timestamp(), null, null, $2::uuid[])',
      [lane, messageIds],
    );
  }
}
