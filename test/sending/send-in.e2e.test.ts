import { cancelIn, defineKind, findMessages, kindsOf, outcome, sendIn, Type } from 'order-ingestion';
import { pino } from 'pino';
import { expect, test } from 'vitest';
import { prepareDestination } from '../../db/destination/prepare.ts';
import { createApplication, useServer } from '../../tables/capture/guest.fixture.ts';
import { PASSWORD } from '../harness/secret.ts';

useServer();

test('a role needs only one grant for sending and one for reading, and the database may lack some characters', async () => {
  const { admin, app, clerk } = await createApplication('select 1', `encoding 'LATIN1' locale 'C' template template0`);
  const data = Type.Object({ text: Type.String() });
  const note = defineKind({ name: 'note', data, handle: () => undefined, group: ({ text }) => text });
  const url = `postgres://clerk:${encodeURIComponent(PASSWORD)}@${clerk.host}:${clerk.port}/${clerk.database ?? ''}`;
  await prepareDestination(url, kindsOf(note), pino({ level: 'silent' }));
  await app.query('begin');
  for (const grant of ['usage on schema ingestion', 'insert on ingestion.sends']) {
    await expect(sendIn(app, note, { text: 'a' })).rejects.toThrow(grant);
    await admin.query(`grant ${grant} to app`);
    await app.query('select 1; commit; begin');
  }
  await sendIn(app, note, [{ text: 'é' }, { text: '"\\日' }], { key: ({ text }) => text });
  await app.query('commit');
  const { rows } = await clerk.query('select group_key from ingestion.messages order by 1');
  expect(rows).toEqual([{ group_key: '"\\\\u65e5' }, { group_key: 'é' }]);

  const message = { kind: note, key: 'é' };
  await app.query('begin');
  await expect(outcome(app, message)).rejects.toThrow('select on ingestion.jobs');
  expect(await cancelIn(app, message)).toBe('accepted');
  await app.query('commit');
  await admin.query('grant select on ingestion.jobs to app; revoke insert on ingestion.sends from app');
  await expect(cancelIn(app, message)).rejects.toThrow('permission denied');
  await app.query('begin read only');
  expect(await outcome(app, message, { wait: '1m' })).toMatchObject({ state: 'discarded' });
  for (const group of ['é', '"\\日']) expect((await findMessages(app, { group })).messages).toHaveLength(1);
});
