import { describe, expect, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { fill, idsOf, startAcceptingService, systemFor } from '../../plugins/queues/hazards.fixture.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { eachBroker } from '../../test/harness/vhosts.ts';

const LETTERS = 2_000;
const DEATH = { count: 1, reason: 'rejected', queue: 'billing', exchange: '', 'routing-keys': ['billing'] };

/** Counts the rows that are written from now on, apart for the tables that have a row for a message and for the others. */
const COUNT_WRITES = `
  create sequence public.writes_of_messages minvalue 0;
  create sequence public.other_writes minvalue 0;
  select nextval('public.writes_of_messages'), nextval('public.other_writes');
  create function public.count_write() returns trigger language plpgsql as $$ begin perform nextval(tg_argv[0]); return null; end $$;
  do $$
  declare one record;
  begin
    for one in select oid::regclass as name, exists (select from pg_attribute where attrelid = c.oid and attname = 'message_id') as is_of_message
                 from pg_class c where relkind = 'r' and relnamespace::regnamespace::text like 'ingestion%' loop
      execute format('create trigger count_write after insert or update or delete on %s for each row execute function public.count_write(%L)',
                     one.name, case when one.is_of_message then 'public.writes_of_messages' else 'public.other_writes' end);
    end loop;
  end $$`;

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(title, () => {
    test('a redrive with its watch writes eight rows for each letter', async () => {
      const kinds = [deadLettersOf('billing.dlq', { watch: '0s', retries: { attempts: 1 } })];
      const system = await systemFor(broker, { kinds, hasOwnQueues: false });
      const { channel, pool } = system;
      const untilAll = (state: string) =>
        eventually(async () =>
          expect((await pool.query('select from ingestion.messages where state = $1', [state])).rowCount).toBe(LETTERS),
        );
      await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
      await fill(channel, 'billing.dlq', idsOf('b', LETTERS), { headers: { 'x-death': [DEATH] } });
      await untilAll('dead');
      const received = await startAcceptingService(channel, 'billing');
      // This locks every table, so it can lose a deadlock against the consumer.
      await eventually(() => pool.query(COUNT_WRITES));

      await system.post('/v0/dead-letters/redrive', { selection: { filter: {} } });
      await untilAll('stored');
      expect(received).toHaveLength(LETTERS);
      const writesIn = async (sequence: string) =>
        (await pool.query<{ n: number }>(`select last_value::int as n from ${sequence}`)).rows[0]?.n;
      expect(await writesIn('public.writes_of_messages')).toBe(8 * LETTERS);
      expect(await writesIn('public.other_writes')).toBeLessThan(LETTERS);
    });
  });
}
