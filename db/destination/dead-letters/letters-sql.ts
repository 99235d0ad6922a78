// SQL for the rows of `messages` that are the letters of other programs. Only these rows have `died_in`.
import { causeKey } from '../../../messages/cause.ts';

/** SQL condition on `messages m`. A letter that we have given back is discarded, and its `freed_at` tells it from the others. */
export const IS_GIVEN_BACK = `(m.state = 'discarded' and m.freed_at is not null)`;

/** SQL condition on a discarded letter in `messages m`. We have discarded it ourselves, because its framework retries a copy. */
export const IS_SET_ASIDE = `m.not_retried = 'framework_has_copy' and m.operation is null and m.freed_at is null and m.erased_cycle is null`;

/** These rows of `letter_sends` are the sender's work. Together with `OPERATION`, the condition uses the index `letter_sends_due`. */
export const IS_UNSENT = `state in ('due', 'sending') and origin <> 'return'`;
/** Retries have this as their `OPERATION`. */
export const NO_OPERATION = '00000000-0000-0000-0000-000000000000';
export const OPERATION = `coalesce(operation, '${NO_OPERATION}')`;

/** SQL condition on a waiting message in `messages m`. A letter that we are watching keeps its due time, although nothing is due any more. */
export const IS_WATCHED = `(m.died_in is not null and not exists (
  select from ingestion.letter_sends s where s.message_id = m.message_id and s.cycle = m.cycle and ${IS_UNSENT}))`;

const ASKED_AGAIN = 'it was sent back, but an operator has asked to send it again';

/**
 * Selects the letters that were sent back and still have their content, so they can be sent again. Their state is `stored`, but we present
 * them as dead, so that the filters of dead letters work on them.
 */
const SENT_BACK = `(
  select message_id, m.source, m.kind, m.title, m.cycle, m.attempt, 'dead' as state, m.changed_at as died_at, m.changed_at, m.first_seen_at, m.died_in, m.operation,
         'attempts_exhausted' as reason,
         'transient' as error_kind, '${ASKED_AGAIN}' as error_message,
         '${causeKey('attempts_exhausted', 'transient', ASKED_AGAIN)}'::uuid as cause_key
    from ingestion.messages m join ingestion.letters l using (message_id) where m.state = 'stored' and l.body is not null)`;

/** Returns the table or subquery to select dead letters from. */
export const lettersOf = ({ again }: { again?: boolean }): string => (again ? SENT_BACK : 'ingestion.messages');

/**
 * Returns a subquery with the columns of the totals, for the dead and discarded letters of some queues. `queues` is SQL for their shown names. The index
 * `messages_dead_by_queue` lacks the kind, so this counts in the index, and takes the kind from one letter of each group.
 */
export const totalsOfQueues = (queues: string): string => `
  (select g.cause_key, one.kind, g.source, g.state, one.reason, g.messages
     from (select died_in, source, state, cause_key, count(*) as messages, max(died_at) as last from ingestion.messages
            where died_at is not null and died_in = any (${queues}) group by 1, 2, 3, 4) g
    cross join lateral (select kind, reason from ingestion.messages
                         where died_in = g.died_in and died_at = g.last and source = g.source and cause_key = g.cause_key limit 1) one)`;

/** Returns SQL that records where some letters have died. `rows` is SQL for rows with the columns `kind`, `source` and `died_in`. */
export const notingPlaces = (rows: string): string => `
  insert into ingestion.letter_places select distinct kind, source, died_in from ${rows} where died_in is not null
   order by 1, 2, 3 on conflict do nothing`;

/** Records where the messages with the IDs in `$1` have died. Run it after any change of `died_in`, or their team would not see them. */
export const NOTE_PLACES = notingPlaces(
  '(select kind, source, died_in from ingestion.messages where message_id = any ($1::uuid[])) m',
);
