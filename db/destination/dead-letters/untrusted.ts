// Remembers who published the dead letters that were refused for lack of trust. See consumer/broker/untrusted.ts.
import { hash } from 'node:crypto';
import { poolFor } from '../../shared-pool.ts';
import { inTransaction, type Pool, rowsOf } from '../../pool.ts';
import { change } from '../messages/change.ts';
import { retireReplaced } from '../messages/transitions.ts';

export interface UntrustedLetter {
  messageId: string;
  kind: string;
  body: Buffer;
}

/** Each body has up to 350 kB. */
const AT_ONCE = 100;

/** Call this before inserting the letters. */
export async function noteUntrusted(pool: Pool, user: string, letters: readonly UntrustedLetter[]): Promise<void> {
  await pool.query(
    `insert into ingestion.untrusted (message_id, body_hash, publisher)
     select *, $3::bytea from unnest($1::uuid[], $2::bytea[]) order by 1 on conflict do nothing`,
    [
      letters.map(({ messageId }) => messageId),
      letters.map(({ body }) => hash('sha256', body, 'buffer')),
      Buffer.from(user),
    ],
  );
}

/**
 * Passes a user's oldest dead letters to `publish`, and then takes them off the desk and out of the balance. Skips those that an operator
 * has discarded, erased or edited. Resolves with their number.
 */
export async function releaseUntrusted(
  pool: Pool,
  user: string,
  publish: (letters: UntrustedLetter[]) => Promise<void>,
): Promise<number> {
  return inTransaction(poolFor(pool, 'outer'), async (client) => {
    const letters = await rowsOf<UntrustedLetter>(
      client,
      `select message_id as "messageId", m.kind, b.body
         from ingestion.untrusted u join ingestion.messages m using (message_id) join ingestion.message_bodies b using (message_id)
        where u.publisher = $1 and m.state = 'dead' and sha256(b.body) = u.body_hash
        order by u.noted_at limit ${AT_ONCE} for update of m skip locked`,
      [Buffer.from(user)],
    );
    await publish(letters);
    const isChanged = 'message_id = any (array(select message_id from changed))';
    const also = `notes as (delete from ingestion.untrusted where ${isChanged}),
                  bodies as (delete from ingestion.message_bodies where ${isChanged})`;
    return (await change(client, retireReplaced, letters, { also })).length;
  });
}

/** Selects the users who may have such dead letters. */
export async function findWithLetters(pool: Pool, users: readonly string[]): Promise<string[]> {
  const text =
    'select name from unnest($1::bytea[]) name where exists (select from ingestion.untrusted where publisher = name)';
  const rows = await rowsOf<{ name: Buffer }>(pool, text, [users.map((user) => Buffer.from(user))]);
  return rows.map(({ name }) => name.toString());
}

/** Deletes the notes whose letters are gone. */
export async function forgetUntrusted(pool: Pool): Promise<void> {
  await pool.query(`delete from ingestion.untrusted u where noted_at < now() - interval '1 day'
                       and not exists (select from ingestion.message_bodies where message_id = u.message_id)`);
}
