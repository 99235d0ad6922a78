import { randomUUID } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { createEndput } from '../../../test/harness/databases.ts';
import { recordingLogger } from '../../../test/harness/recording-logger.ts';
import { createPool, hasRow } from '../../pool.ts';
import { acceptRequest } from './requests.ts';

test('hasFailed runs outside of transactions, and concurrent repetitions of a failed request store one message', async () => {
  const database = await createEndput();
  onTestFinished(() => database.drop());
  // With a single connection, an open transaction would block the query of hasFailed.
  const pool = createPool(database.url, { name: 'test', logger: recordingLogger().logger, max: 1 });
  onTestFinished(() => pool.end());
  const requestId = randomUUID();
  const body = () => Buffer.from('{}');
  const accept = () =>
    acceptRequest(pool, {
      requestId,
      message: { kind: 'mail', source: 'test', traceparent: undefined },
      requested: body,
      completed: body,
      owner: undefined,
      title: undefined,
      ttl: 3_600_000,
      hasKey: false,
      hasFailed: (id) => hasRow(pool, 'select where $1::uuid = $2::uuid', [id, requestId]),
    });
  await accept();
  const [one, other] = await Promise.all([accept(), accept()]);
  expect(one.messageId).not.toBe(requestId);
  expect(other.messageId).toBe(one.messageId);
});
