import { describe, expect, test } from 'vitest';
import { cancelIn, deadLettersOf } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { installedBroker } from '../../test/harness/vhosts.ts';
import { fill, startSlowService, systemFor } from '../../plugins/queues/hazards.fixture.ts';

describe('a letter that was sent back', () => {
  async function startWatching() {
    const system = await systemFor(installedBroker(), {
      kinds: [deadLettersOf('billing.dlq', { watch: '1h' })],
      async prepare(channel) {
        await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
        return undefined;
      },
    });
    await fill(system.channel, 'billing', ['a']);
    await system.reject('billing');
    await system.untilLetters('', [{ state: 'dead' }]);
    const service = await startSlowService(system.channel, 'billing');
    await system.redrive('');
    await eventually(() => expect(service.ids()).toEqual(['a']));
    return { ...system, id: String((await system.letters(''))[0]?.message_id) };
  }

  test('cannot be canceled by an operator, and its details offer no action', async () => {
    const { id, get, post, letters } = await startWatching();
    expect(await get(`/v0/messages/${id}`)).toMatchObject({ state: 'waiting', actions: [] });
    expect(await post(`/v0/messages/${id}/cancel`, {})).toMatchObject({ statusCode: 409, code: 'LETTER_SENT' });
    expect(await letters('')).toMatchObject([{ state: 'waiting' }]);
  });

  test('cannot be run now', async () => {
    const { id, post } = await startWatching();
    expect(await post(`/v0/messages/${id}/run`, {})).toMatchObject({ statusCode: 409, code: 'LETTER_SENT' });
  });

  test('cannot be canceled by an application or in SQL', async () => {
    const { id, pool, letters } = await startWatching();
    expect(await cancelIn(pool, id)).toBe('too_late');
    const { rows } = await pool.query(
      `select ingestion.cancel_message(message_id, cycle, attempt, 'ann', null, null, message_id) as outcome from ingestion.messages`,
    );
    expect(rows).toEqual([{ outcome: 'too_late' }]);
    expect(await letters('')).toMatchObject([{ state: 'waiting' }]);
  });
});
