// SQL for the letters that a known cause mutes. `desk/known/` decides which those are.

/** SQL condition on `known_causes c`. A cause mutes its letters until it ends or escalates. */
export const IS_MUTING = 'c.ends_at > now() and c.escalated_at is null';

const MUTED = `ingestion.known_causes c join ingestion.known_letters k on k.cause = c.id and ${IS_MUTING}`;

const MUTING_IDS = `select id from ingestion.known_causes c where ${IS_MUTING}`;

/**
 * Returns an SQL condition on the letter with this ID. Without known causes, PostgreSQL only evaluates the first part. It reads the causes
 * once for all letters. Unlike `= any`, the operator `<@` keeps the planner from choosing the index `known_letters_by_cause`.
 */
export const isKnown = (messageId: string): string =>
  `(exists (${MUTING_IDS}) and exists (
     select from ingestion.known_letters k where k.message_id = ${messageId} and array[k.cause] <@ array(${MUTING_IDS}) offset 0))`;

/** SQL condition on `messages m`: a known cause mutes this letter. */
export const IS_KNOWN = isKnown('m.message_id');

/** A subquery with the rows of `messages` that are known, in any state. It reads no other letters. Sorting the IDs speeds up the lookups. */
export const KNOWN_LETTERS = `(
  select m.* from (select distinct k.message_id from ${MUTED} order by 1) k
   cross join lateral (select * from ingestion.messages where message_id = k.message_id offset 0) m)`;

/** SQL for the ID and the note of the newest cause that mutes `messages m`, or null. */
export const KNOWN_CAUSE = `(
  select json_build_object('id', c.id, 'note', c.note) from ${MUTED} where k.message_id = m.message_id order by c.added_at desc limit 1)`;
