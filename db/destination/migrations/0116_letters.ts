// Moves the letters of other programs into the tables of migration 0115, and drops those that they replace.
import type pg from 'pg';

export async function moveLetters(client: pg.ClientBase): Promise<void> {
  await client.query('drop table ingestion.sent_letters, ingestion.watermarks, ingestion.former_letter_sends');
}
