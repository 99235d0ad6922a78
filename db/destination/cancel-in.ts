// Cancels a message in an application's transaction. See functions/cancel-in.sql for what happens in the destination.
import { namesOf } from '../../messages/message-kind.ts';
import { otherKindError, type Target } from '../../messages/outcome.ts';
import { bindClient, type SqlClient, textsIn } from '../foreign-client.ts';
import { isDestination } from './send-in.ts';

const IN_DESTINATION = `select ingestion.cancel_in($1::text::uuid, ${textsIn('$2')})`;
const IN_OUTBOX = 'select ingestion.cancel($1::text, $2::text::uuid)::text';

export type CancelInResult = 'accepted' | 'too_late' | 'unknown';

export async function cancelThrough(client: SqlClient, { id, kind }: Target): Promise<CancelInResult> {
  const query = bindClient(client, 'cancelIn');
  if (!(await isDestination(client, query, 'cancelIn'))) {
    if (!kind)
      throw new TypeError('cancelIn: an attached database needs the kind to route the cancel. Pass { kind, id }');
    await query(IN_OUTBOX, [kind.name, id]);
    return 'accepted';
  }
  const result = await query(IN_DESTINATION, [id, JSON.stringify(kind ? namesOf(kind) : [])]);
  if (result === 'other_kind') throw otherKindError('cancelIn', { id, kind });
  if (result === 'table_row')
    throw new TypeError(
      `cancelIn: message ${id} is a row of an attached table. Change or delete the row at its source`,
    );
  return result as CancelInResult;
}
