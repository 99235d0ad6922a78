import pg from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import { copyOf } from '../../index.ts';
import { startCopying } from './copying.fixture.ts';
import { eventually } from '../harness/eventually.ts';
import { runTasks } from '../harness/tasks.ts';

test.each([
  ['a large row', `update files set note = repeat('x', 400000)`, 'stops'],
  ['a key that has changed its spelling', 'update files set id = 1.00', 'stops'],
  [
    'a table with row-level security',
    `alter table files enable row level security; update files set note = 'c'`,
    'is upgraded to 1.4.0',
  ],
])('%s waits for a consumer of release 1.3.0, and the overview says so', async (what, change, ending) => {
  const { destinationUrl, inSource, inDestination, expectEqual, startWeb } = await startCopying(
    { kind: copyOf({ create: true }), deletes: 'follow' },
    { source: `create table files (id numeric primary key, note text); insert into files values (1.0, 'a')` },
  );
  const ask = await startWeb();
  async function openSession(name: string) {
    const client = new pg.Client({ connectionString: destinationUrl, application_name: name });
    onTestFinished(() => client.end());
    await client.connect();
    return client;
  }
  const older = await openSession('consumer');
  await runTasks('formats');
  await inSource(`update files set note = 'b'`);
  await expectEqual('files');

  await inSource(change);
  await eventually(async () => expect(JSON.stringify(await ask('/v0/overview'))).toContain(`${what} waits until`));
  expect(await inDestination('table files')).toEqual([{ id: '1.0', note: 'b' }]);
  await (ending === 'stops' ? older.end() : openSession('consumer wake-ups'));
  await runTasks('formats');
  await expectEqual('files');
});
