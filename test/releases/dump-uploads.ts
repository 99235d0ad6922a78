import { expect, onTestFinished } from 'vitest';
import { cancelIn, sendIn } from '../../index.ts';
import { eventually } from '../harness/eventually.ts';
import { dumpDatabase } from './databases.ts';
import { createUploads } from './uploads.ts';

/** Runs the project of `uploads.ts`, and returns the dump of its database. The key of each upload says how far it has come. */
export async function dumpUploads(): Promise<string> {
  const { client, upload, approval, ...uploads } = await createUploads(['held 2']);
  onTestFinished(uploads.remove);
  const { consumer, web } = await uploads.start();
  const send = (id: string) => sendIn(client, upload, { id }, { key: id });
  const approve = (key: string) => sendIn(client, approval, { by: 'Zoë', pin: 'pin-4711' }, { key });
  const untilRows = (from: string, count: number) =>
    eventually(async () => expect(await client.query(`select from ${from}`), from).toHaveLength(count));

  for (const id of ['done', 'asleep', 'held', 'open', 'expiring', 'approved', 'canceled']) await send(id);
  for (const id of ['done', 'asleep', 'held', 'early']) await approve(id);
  await untilRows(`ingestion.jobs where state = 'stored'`, 10);
  await untilRows(`ingestion.jobs where state = 'dead'`, 1);
  await eventually(() => expect(uploads.runs).toContain('asleep rest'));
  await untilRows(`ingestion.jobs where due_at > now() + interval '11 hours'`, 6);
  await untilRows('ingestion.history where minutes = 60 having sum(succeeded) = 10 and sum(dead) = 1', 1);
  await Promise.all([consumer.stop(), web.stop()]);

  // No consumer has seen these yet.
  await approve('approved');
  await send('early');
  await cancelIn(client, { kind: upload, key: 'canceled' });
  return dumpDatabase(uploads.url);
}
