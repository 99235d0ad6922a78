// Adds and removes known causes. The readers apply a cause to new letters, and this file to those that we already have.
import { writeAudit } from '../../db/destination/access/users.ts';
import { inTransaction, type Pool, type PoolClient } from '../../db/pool.ts';
import { causeKey } from '../../messages/cause.ts';
import { readWhere } from '../../messages/fields/where.ts';
import { withoutUndefined } from '../../runtime/options.ts';
import { type CurrentFields, IS_OUTDATED, readInBulk } from '../search/current.ts';
import { rebuildFields } from '../search/rebuild.ts';
import {
  deleteKnownCause,
  holdKnownCauses,
  lockKnownCauses,
  type NewCause,
  readKnownCauses,
  saveKnownCause,
} from '../store/known-causes.ts';
import { markLetters } from '../store/known-letters.ts';
import type { Ownership } from '../teams/ownership.ts';
import { enforce, hasCauseKey } from './apply.ts';
import { coversQueue, identityOf, type KnownCause, type KnownQueues, type KnownSelection } from './cause.ts';
import { limitsAfter, limitsOfRenewal, type Rate } from './escalation.ts';

/** Lists the stored queues that a cause covers. */
export const queuesCoveredBy = (cause: KnownQueues, { queues, locate }: Ownership): string[] =>
  queues.filter((queue) => locate(queue).every((address) => coversQueue(cause, queue, address)));

/** The rate so far comes from the letters of this time, or from the newest `MAX_PAST` of them. */
const PAST = '30 days';
const MAX_PAST = 100_000;

/** Resolves with the times at which the selected letters first died, in any state. A letter that has recovered only has its error left. */
async function readPastDeaths(current: CurrentFields, cause: KnownSelection, queues: readonly string[]) {
  const text = `
    select date_part('epoch', coalesce(d.died_at, m.first_seen_at)) * 1000 as at, m.cause_key as key,
           case when m.cause_key is null and $2 then d.error end as error
      from (select m.message_id, m.first_seen_at, m.cause_key from ingestion.messages m ${current.join}
             where m.died_in = any ($1::text[]) and m.first_seen_at > now() - interval '${PAST}'
               and (m.cause_key is null or ${hasCauseKey(cause)}) and ${current.allOf(cause.conditions.map(readWhere))}
             order by m.first_seen_at desc limit ${MAX_PAST}) m
      left join lateral (select * from ingestion.letter_deaths where message_id = m.message_id order by cycle limit 1) d on true`;
  type Row = { at: number } & Record<'key' | 'error', string | null>;
  const rows = await readInBulk<Row>(current.pool, text, [queues, cause.causeKey !== null]);
  const keyOf = ({ key, error }: Row) => key ?? causeKey('attempts_exhausted', 'transient', error ?? '');
  return rows.filter((row) => cause.causeKey === null || keyOf(row) === cause.causeKey).map(({ at }) => at);
}

const AT_ONCE = 1_000;
const LOCK = 'select from ingestion.messages where message_id = any ($1::uuid[]) order by message_id for update';

/** Applies a cause to the dead and waiting letters of these queues. It stops if the cause escalates or is removed meanwhile. */
async function coverPresentLetters(
  current: CurrentFields,
  cause: KnownCause,
  queues: readonly string[],
): Promise<void> {
  const { pool, join } = current;
  const matcher = { join, condition: `${hasCauseKey(cause)} and ${current.allOf(cause.conditions.map(readWhere))}` };
  const text = `select m.message_id as id from ingestion.messages m ${join}
                 where m.died_in = any ($1::text[]) and m.state in ('dead', 'waiting') and (${matcher.condition} or ${IS_OUTDATED}) order by 1`;
  const candidates = (await readInBulk<{ id: string }>(pool, text, [queues])).map(({ id }) => id);

  async function cover(client: PoolClient, ids: readonly string[]): Promise<boolean> {
    await client.query(LOCK, [ids]);
    const held = await holdKnownCauses(client);
    if (!held.some(({ operation, state }) => operation === cause.operation && state === 'active')) return false;
    await enforce(client, cause, await markLetters(client, cause.id, ids, { ...matcher, isRead: false }), true);
    return true;
  }
  for (let start = 0; start < candidates.length; start += AT_ONCE) {
    const ids = candidates.slice(start, start + AT_ONCE);
    await rebuildFields(current, ids);
    if (!(await inTransaction(pool, (client) => cover(client, ids)))) return;
  }
}

/** Replaces the values of conditions, which may name a person. */
export const withoutValue = (condition: string): string => `${readWhere(condition).field} …`;

function audit(client: PoolClient, action: string, actor: string, cause: KnownCause, ownership: Ownership) {
  const { id, queues, patterns, conditions, causeKey: key, note, effect, endsAt } = cause;
  const ifAny = (list: readonly string[]) => (list.length > 0 ? list : undefined);
  const filter = withoutUndefined({
    queues: ifAny(queues),
    queue_patterns: ifAny(patterns),
    where: ifAny(conditions.map(withoutValue)),
    cause_key: key ?? undefined,
  });
  // Members read an entry whose queues are all theirs. A pattern that matches no queue yet may be another team's.
  const ofPatterns = patterns.map((one) => queuesCoveredBy({ ...cause, queues: [], patterns: [one] }, ownership));
  const affected = ofPatterns.every(ifAny) ? [...new Set([...queues, ...ofPatterns.flat()])] : undefined;
  const detail = { known_cause: id, comment: note, filter, effect, ends_at: endsAt };
  return writeAudit(client, { actor, action, detail, queues: affected });
}

const PLACES = 'select distinct died_in as queue from ingestion.letter_places';

/** Without `limit`, the cause escalates at ten times the rate that it had when it was first added. */
export type WantedCause = Omit<NewCause, 'usualRate' | 'limits'> & { limit: Rate | undefined };

/**
 * Adds or renews a cause, and applies it to the present letters. If this fails halfway, some letters are not muted, and it can be repeated.
 * `earlier` in the result is the cause with the same selection that it has replaced, which may have ended.
 */
export async function addKnownCause(current: CurrentFields, { limit, ...wanted }: WantedCause, ownership: Ownership) {
  const earlier = (await readKnownCauses(current.pool)).find((one) => identityOf(one) === identityOf(wanted));
  const { usualRate, limits } = earlier
    ? limitsOfRenewal(earlier)
    : limitsAfter(await readPastDeaths(current, wanted, queuesCoveredBy(wanted, ownership)), Date.now());
  const cause = await inTransaction(current.pool, async (client) => {
    await lockKnownCauses(client);
    const saved = await saveKnownCause(client, { ...wanted, usualRate, limits: limit ? [limit] : limits });
    await audit(client, 'add_known_cause', wanted.actor, saved, ownership);
    return saved;
  });
  // The shared list of queues can lack one whose first letter has just come.
  const places = await readInBulk<{ queue: string }>(current.pool, PLACES, []);
  const queues = queuesCoveredBy(cause, { ...ownership, queues: places.map(({ queue }) => queue) });
  await coverPresentLetters(current, cause, queues);
  return { ...cause, earlier };
}

/** Resolves with false if there is no such cause. Its dead letters count again, and its discarded ones stay discarded. */
export const removeKnownCause = (pool: Pool, id: string, actor: string, ownership: Ownership): Promise<boolean> =>
  inTransaction(pool, async (client) => {
    await lockKnownCauses(client);
    const cause = (await readKnownCauses(client)).find((one) => one.id === id);
    if (!cause) return false;
    await deleteKnownCause(client, id);
    await audit(client, 'remove_known_cause', actor, cause, ownership);
    return true;
  });
