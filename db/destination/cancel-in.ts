// Cancels a message in an application's transaction. See functions/cancel-in.sql for what happens in the destination.
import { namesOf } from '../../messages/message-kind.ts';
import { otherKindError, type Target } from '../../messages/outcome.ts';
import { bindClient, type SqlClient, textsIn } from '../foreign-client.ts';
import { isDestination } from './send-in.ts';

/** A message may be stored under each ID of a key. This cancels both, and returns the answer that matters most. */
const IN_DESTINATION = `
  select (array_agg(answer order by answer = 'unknown', answer = 'accepted'))[1]
    from unnest(string_to_array($1::text, ' ')) as id, ingestion.cancel_in(id::uuid, ${textsIn('$2')}) as answer`;
/** Does what `ingestion.cancel` does, but leaves the alias in the data of the entry. */
const IN_OUTBOX =
  'select ingestion.complete_entry(ingestion.send($1::text, $2::text::json), null, $3::text::uuid)::text';

/**
 * What {@link cancelIn} has found at the time of the call:
 *
 * - `accepted`: the job has not ended, or is already canceled. It can still end before your commit, which `outcome` will show.
 * - `too_late`: the job has ended, so its key stays taken. Or it came straight from RabbitMQ, and its first attempt is running. Or it is
 *   another program's letter that we have sent back.
 * - `unknown`: your database has no such job. If a publisher has just sent it, use the publisher's `cancel`.
 */
export type CancelInResult = 'accepted' | 'too_late' | 'unknown';

export async function cancelThrough(client: SqlClient, { id, alias, kind }: Target): Promise<CancelInResult> {
  const query = bindClient(client, 'cancelIn');
  if (!(await isDestination(client, query, 'cancelIn'))) {
    if (!kind)
      throw new TypeError('cancelIn: an attached database needs the kind to route the cancel. Pass { kind, id }');
    await query(IN_OUTBOX, [kind.name, JSON.stringify({ alias }), id]);
    return 'accepted';
  }
  const result = await query(IN_DESTINATION, [
    alias ? `${id} ${alias}` : id,
    JSON.stringify(kind ? namesOf(kind) : []),
  ]);
  if (result === 'other_kind') throw otherKindError('cancelIn', { id, kind });
  if (result === 'table_row')
    throw new TypeError(
      `cancelIn: message ${id} is a row of an attached table. Change or delete the row at its source`,
    );
  return result as CancelInResult;
}
