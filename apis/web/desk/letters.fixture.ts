// A database with the letters of other programs from two virtual hosts, without a broker or a consumer.
import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { afterAll, beforeAll, beforeEach } from 'vitest';
import { NOTE_PLACES } from '../../../db/destination/dead-letters/letters-sql.ts';
import { saveOrigin, saveVirtualHost } from '../../../desk/store/origins.ts';
import { insertContent } from '../../../desk/store/rows.fixture.ts';
import { createCountingPool } from '../../../db/destination/pool.ts';
import type { Pool } from '../../../db/pool.ts';
import { kindsOf } from '../../../messages/message-kind.ts';
import { kindNameIn } from '../../../messages/virtual-hosts.ts';
import { deadLettersOf } from '../../../plugins/desk/kind.ts';
import { createEndput, type TestDatabase } from '../../../test/harness/databases.ts';

export const logger = pino({ level: 'silent' });
export const kinds = kindsOf(deadLettersOf('letters', { patterns: ['*.dlq'], virtualHosts: ['*'] }));
/** The kind `letters` itself belongs to the virtual host `/`. */
export const STAGING = kindNameIn('letters', 'staging');

interface Letters {
  count?: number;
  state?: 'dead' | 'waiting' | 'stored';
  /** Letters share a cause if they share this text. */
  cause?: string;
  secondsAgo?: number;
  body?: (n: number) => object;
}

/** Registers hooks that give the tests of a file one database, and empty it before each test. */
export function useQueueLetters() {
  let database: TestDatabase;
  let pool: Pool;
  beforeAll(async () => {
    database = await createEndput();
    pool = createCountingPool(database.url, { name: 'test', logger, max: 3 });
    for (const [kind, name] of Object.entries({ letters: '%2F', [STAGING]: 'staging' })) {
      const host = { id: randomUUID(), name, marker: null, address: '', cluster: '' };
      await saveVirtualHost(pool, host);
      await saveOrigin(pool, [kind], { host, replaces: [], isInUse: true });
    }
  });
  beforeEach(async () => {
    await pool.query('delete from ingestion.messages; delete from ingestion.notification_channels');
  });
  afterAll(async () => {
    await pool.end();
    await database.drop();
  });

  /** `queue` is a shown name, which the titles and errors mention. All calls spread their first deaths over the same second. */
  async function addLetters(queue: string, letters: Letters = {}): Promise<void> {
    const { count = 1, state = 'dead', cause = 'rejected', secondsAgo = 0, body = () => ({}) } = letters;
    const kind = queue.endsWith('@staging') ? STAGING : 'letters';
    const bodies = new Map(
      Array.from({ length: count }, (_, n) => [randomUUID(), Buffer.from(JSON.stringify(body(n)))]),
    );
    await insertContent(pool, { kind, queue: queue.replace(/@staging$/, '') }, bodies);
    await pool.query(
      `with letters as (
         select id, now() - $6::int * interval '1 s' as died, timestamptz '2026-01-01' + n * interval '1 s' / cardinality($5::uuid[]) as first_seen
           from unnest($5::uuid[]) with ordinality as i (id, n)
       )
       insert into ingestion.messages (message_id, kind, source, state, cycle, attempt, title, died_in, died_of, first_seen_at, due_at,
                                       died_at, reason, error_kind, error_message, cause_key)
       select id, $1::text, 'queue:' || $1, $3::text, 1, 1, 'title in ' || $2::text, $2, 'rejected', first_seen,
              case when $3 = 'waiting' then now() end, death.*
         from letters left join lateral (
                select died, 'attempts_exhausted', 'transient', 'error in ' || $2, md5($4::text)::uuid where $3 = 'dead') death on true`,
      [kind, queue, state, cause, [...bodies.keys()], secondsAgo],
    );
    await pool.query(NOTE_PLACES, [[...bodies.keys()]]);
  }
  return { pool: () => pool, addLetters };
}
