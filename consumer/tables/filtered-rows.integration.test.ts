import { expect, test } from 'vitest';
import { messageOfRow, rowMessageId } from '../../tables/read/outgoing.ts';
import { toPublications } from '../../apis/source/publications.ts';
import { retireMessages } from '../../db/destination/messages/retire.ts';
import { readTotals } from '../../db/destination/totals.ts';
import { PRIMARY_LANE } from '../../messages/lanes.ts';
import { TRUST } from '../../test/harness/fake-broker.ts';
import { openCopies } from './copies.fixture.ts';

test('a row counts as filtered from when it leaves the filter until it returns, is deleted or is retired', async () => {
  const { pool, destination, broker } = await openCopies('create table t (id int primary key)');
  const stamp = { system: 'app', kind: 'app.t', table: 'app.t', key: ['id'], deletes: 'follow' as const };
  const states = { inside: { text: '{"id":"1"}' }, outside: { isFiltered: true }, deleted: {} } as const;
  const books = async () =>
    (await readTotals(pool)).map(({ state, reason, messages }) => `${messages} ${reason ?? state}`).join();
  let version = 0;
  async function publish(state: keyof typeof states) {
    const row = { key: ['1'], text: undefined, tooLarge: undefined, ...states[state] };
    const message = messageOfRow(row, stamp, rowMessageId('t', row.key));
    toPublications([message], { lane: PRIMARY_LANE, user: TRUST.user, version: ++version }, false).forEach(
      broker.publish,
    );
    await broker.consume();
    return [await books(), (await destination.query('select from t')).rowCount];
  }

  expect(await publish('outside')).toEqual(['1 filtered', 0]);
  expect(await publish('inside')).toEqual(['1 stored', 1]);
  expect(await publish('outside')).toEqual(['1 filtered', 0]);
  expect(await publish('outside')).toEqual(['1 filtered', 0]);
  expect(await publish('deleted')).toEqual(['1 deleted', 0]);
  expect(await publish('outside')).toEqual(['1 filtered', 0]);
  expect(await retireMessages(pool, { source: 'app' })).toBe(1);
  expect(await books()).toBe('1 deleted');
});
