import { describe, expect, test } from 'vitest';
import { deadLettersOf } from '../index.ts';
import { eachBroker } from '../test/harness/vhosts.ts';
import { fill, systemFor } from '../plugins/queues/hazards.fixture.ts';

const FACTS = `select title, error_message, error_stack, cause_key, not_retried, date_trunc('ms', died_at) as died_at from ingestion.messages order by title`;
const STACK = 'java.lang.IllegalStateException\n\tat Billing.charge';

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(`${title}, the error of a letter's service`, () => {
    /** The letters do not name their queue, so a redrive sends none of them. */
    async function start() {
      const system = await systemFor(broker, { kinds: [deadLettersOf('billing.dlq', { retries: { attempts: 2 } })] });
      for (const [id, error] of Object.entries({ a: 'card declined', b: 'card declined', c: 'stock is empty' }))
        await fill(system.channel, 'billing.dlq', [id], {
          headers: { 'x-exception-message': error, 'x-exception-stacktrace': STACK },
        });
      await system.untilLetters('', [{ not_retried: 'given_up' }, {}, {}]);
      const facts = async () => (await system.pool.query<object>(FACTS)).rows;
      const countCauses = async () => ((await system.get('/v0/dead-letters/groups')).groups as unknown[]).length;
      return { ...system, facts, countCauses, before: await facts() };
    }

    test('is all that makes its cause, also after a redrive that sends nothing', async () => {
      const system = await start();
      expect(await system.countCauses()).toBe(2);
      await system.redrive('');
      const refused = {
        state: 'dead',
        send: 'not_sent',
        why: expect.stringContaining('do not name the queue') as string,
      };
      await system.untilLetters('', [refused, refused, refused]);
      expect(await system.facts()).toEqual(system.before);
    });
  });
}
