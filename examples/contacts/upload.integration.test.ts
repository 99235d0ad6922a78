import { outcome } from 'order-ingestion/client';
import { startForTest, tryKind, untilWaiting } from 'order-ingestion/testing';
import { expect, onTestFinished, test } from 'vitest';
import config from './ingestion.config.ts';
import { approval, upload } from './kinds.ts';

// #region try
const data = { id: 'march', emails: ['Ana@example.com', 'bob'] };

test('an upload needs an approval, and counts its contacts', async () => {
  const { waits } = await tryKind(upload, data);
  expect(waits).toMatchObject([{ step: 'review', messages: [{ kind: 'approval', key: 'march' }] }]);

  const late = await tryKind(upload, data, { waits: { review: 'timeout' } });
  expect(late.result).toEqual({ status: 'not approved' });

  const done = await tryKind(upload, data, { waits: { review: [{ result: 'ana' }], split: [{}, { state: 'dead' }] } });
  expect(done.result).toEqual({ imported: 1 });
});
// #endregion

test('an approved upload stores its valid contacts', async () => {
  const system = await startForTest(config);
  onTestFinished(() => system.stop());
  const id = await system.send(upload, data);
  await system.send(approval, { by: 'ana' }, { key: 'march' });
  await untilWaiting(system, id, 'rest', { timeout: 60_000 });
  await system.runNow(id);
  expect(await system.outcome(id, { timeout: 60_000 })).toMatchObject({ state: 'stored' });
  expect(await system.query('select email from contacts')).toEqual([{ email: 'ana@example.com' }]);
  expect(await system.transaction((client) => outcome(client, id))).toMatchObject({ result: { imported: 1 } });
}, 300_000);
