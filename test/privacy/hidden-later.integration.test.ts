// Tests how the dashboard shows the jobs that failed before their kind hid a field.
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { defineConfig, defineKind, sendIn, startConsumer, startWeb, Type } from '../../index.ts';
import { createApplicationPool, createDestination } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { OPERATOR, SIGNING_SECRET } from '../harness/secret.ts';

const kindHiding = (hide?: string[]) =>
  defineKind({
    name: 'invite',
    data: Type.Object({ person: Type.String() }),
    ...(hide && { hide }),
    title: ({ person }) => `invite ${person}`,
    retries: { attempts: 2, delays: ['10ms'] },
    handle({ person }) {
      throw new Error(`no account for ${person}, got {"person":"Quentin"}`);
    },
  });
const [before, after] = [kindHiding(), kindHiding(['person'])];
const PEOPLE = /Lovelace|Hopper|Noether|Quentin/;

async function startSystem() {
  const database = await createDestination();
  onTestFinished(() => database.drop());
  const pool = createApplicationPool({ connectionString: database.url });
  onTestFinished(() => pool.end());
  const env = {
    ...{ DESTINATION_DATABASE_URL: database.url, STOP_TIMEOUT: '60s', WEB_HTTP_PORT: '0' },
    ...{ DESK_SIGNING_SECRET: SIGNING_SECRET, DESK_OPERATOR_PASSWORD: OPERATOR.password },
  };
  const options = { env, logger: pino({ level: 'silent' }) };
  const consumer = await startConsumer(defineConfig({ broker: false, kinds: [before] }), options);
  onTestFinished(() => consumer.stop());

  async function openDashboard(kind: typeof before) {
    const web = await startWeb(defineConfig({ broker: false, kinds: [kind] }), options);
    onTestFinished(() => web.stop());
    const headers: Record<string, string> = { 'content-type': 'application/json' };
    async function ask(path: string, body?: object) {
      const response = await fetch(`${web.url}/v0/${path}`, {
        headers,
        ...(body && { method: 'POST', body: JSON.stringify(body) }),
      });
      const text = await response.text();
      expect(response.ok, text).toBe(true);
      return JSON.parse(text) as Record<string, unknown>;
    }
    headers.authorization = `Bearer ${String((await ask('login', OPERATOR)).token)}`;
    return ask;
  }
  const untilLogged = (id: string, attempts: number) =>
    eventually(async () => {
      const { rowCount } = await pool.query('select from ingestion_log.attempts where message_id = $1', [id]);
      expect(rowCount).toBe(attempts);
    });
  async function fail(person: string) {
    const id = await sendIn(pool, before, { person });
    await untilLogged(id, 2);
    return id;
  }
  return { consumer, openDashboard, fail, untilLogged };
}

test('a field that is hidden later disappears from titles, errors, histories, causes and searches', async () => {
  const { consumer, openDashboard, fail, untilLogged } = await startSystem();
  const [edited, other] = [await fail('Lovelace'), await fail('Hopper')];
  const askBefore = await openDashboard(before);
  const { body } = (await askBefore(`dead-letters/${edited}`)) as { body: { text: string } };
  await askBefore(`dead-letters/${edited}/edit`, {
    cycle: 0,
    body: JSON.parse(body.text.replace('Lovelace', 'Noether')) as object,
  });
  await untilLogged(edited, 4);
  await consumer.stop();

  const ask = await openDashboard(after);
  expect(await ask('dead-letters/groups')).toMatchObject({
    groups: [
      {
        count: 2,
        example: { title: 'invite [hidden]', error_message: 'no account for [hidden], got {"person":"[hidden]"}' },
      },
    ],
  });
  const ofEach = [edited, other].flatMap((id) => [`dead-letters/${id}`, `messages/${id}`]);
  for (const path of [
    'dead-letters',
    'dead-letters/export',
    'messages?kind=invite',
    'operations',
    'overview',
    ...ofEach,
  ])
    expect(JSON.stringify(await ask(path)), path).not.toMatch(PEOPLE);
  for (const query of ['q=Hopper', 'title=Hopper', 'q=Quentin'])
    expect(await ask(`dead-letters?${query}`), query).toMatchObject({ dead_letters: [] });
  expect(await ask('messages?q=Hopper')).toMatchObject({ messages: [] });
});

test('the dashboard also hides a field in the errors of a consumer that does not hide it yet', async () => {
  const { openDashboard, fail } = await startSystem();
  const ask = await openDashboard(after);
  expect(await ask('dead-letters')).toMatchObject({ dead_letters: [] });
  const id = await fail('Hopper');
  const shown = JSON.stringify(await ask(`dead-letters/${id}`));
  expect(shown).toContain('no account for [hidden]');
  expect(shown).not.toMatch(PEOPLE);
});
