import { once } from 'node:events';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { WebSocket } from 'ws';
import { defineConfig, defineKind, startConsumer, startWeb, Type } from '../../index.ts';
import { createDestination, queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { OPEN_DESK, OPERATOR } from '../harness/secret.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

const EMAIL = 'ana.lima@example.com';
const sent: unknown[] = [];
const mail = defineKind({
  name: 'mail',
  data: Type.Object({ email: Type.String(), template: Type.String() }),
  hide: ['email'],
  title: ({ email, template }) => `${template} for ${email}`,
  ...{ ordered: true, retries: { attempts: 2, delays: ['10ms'] }, http: { path: '/mails', role: 'anyone' } },
  group: ({ email }) => email,
  handle: (data, { log }) => {
    log.info({ data }, `writing to ${data.email}`);
    if (data.template === 'missing') throw new Error(`no template for ${data.email}`);
    sent.push(data);
  },
});

test('the API, the feed, the logs and the attempt log never show a hidden field, and an edit keeps it', async () => {
  const [database, vhost] = await Promise.all([createDestination(), createVhost(installedBroker())]);
  onTestFinished(async () => {
    await Promise.all([vhost.delete(), database.drop()]);
  });
  const shown = { log: '', feed: '', api: '', attempts: '' };
  const env = {
    ...{ RABBITMQ_URL: vhost.url, DESTINATION_DATABASE_URL: database.url, ATTEMPT_LOG_URL: database.url },
    RABBITMQ_MANAGEMENT_URL: installedBroker().managementUrl,
    ...OPEN_DESK,
    ...{ STOP_TIMEOUT: '60s', WEB_HTTP_PORT: '0' },
  };
  const logger = pino({ level: 'debug' }, { write: (line) => void (shown.log += line) });
  const config = defineConfig({ kinds: [mail] });
  const consumer = await startConsumer(config, { env, logger });
  onTestFinished(() => consumer.stop());
  const web = await startWeb(config, { env, logger });
  onTestFinished(() => web.stop());
  await eventually(() => expect(shown.log).toContain('listening to attempts'));
  const feed = new WebSocket(`${web.url.replace('http', 'ws')}/ws`);
  feed.on('message', (frame: Buffer) => (shown.feed += frame.toString()));
  await once(feed, 'open');
  feed.send(JSON.stringify({ type: 'hello' }));

  const headers: Record<string, string> = { 'content-type': 'application/json' };
  const ask = async <Answer>(path: string, body?: object): Promise<Answer> => {
    const response = await fetch(web.url + path, {
      headers,
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    });
    const text = await response.text();
    shown.api += text;
    expect(response.ok, text).toBe(true);
    return JSON.parse(text) as Answer;
  };
  headers.authorization = `Bearer ${(await ask<{ token: string }>('/v0/login', OPERATOR)).token}`;
  const { message_id: id } = await ask<{ message_id: string }>('/mails', { email: EMAIL, template: 'missing' });
  await ask('/mails', { email: EMAIL, template: 'second' });
  await eventually(async () =>
    expect(await ask('/v0/blocked-groups')).toMatchObject({ groups: [{ group: '[hidden]', waiting: 1 }] }),
  );
  const lists = ['dead-letters', 'dead-letters/groups', `blocked-groups/${id}/messages`, 'messages?q=for', 'overview'];
  for (const path of [...lists, `messages/${id}`, `dead-letters/${id}/body`]) await ask(`/v0/${path}`);

  const { body, cycle } = await ask<{ body: { text: string }; cycle: number }>(`/v0/dead-letters/${id}`);
  await ask(`/v0/dead-letters/${id}/edit`, {
    cycle,
    body: JSON.parse(body.text.replace('missing', 'first')) as object,
  });
  await eventually(() => expect(sent).toEqual(['first', 'second'].map((template) => ({ email: EMAIL, template }))));
  await ask(`/v0/dead-letters/${id}`);
  await eventually(async () => {
    shown.attempts = JSON.stringify(await queryOnce(database.url, 'select document from ingestion_log.attempts'));
    for (const text of [shown.attempts, shown.feed]) expect(text).toContain('second for [hidden]');
  });
  feed.close();

  for (const [place, text] of Object.entries(shown)) {
    expect(text, place).toContain('[hidden]');
    expect(text, place).not.toContain('ana.lima');
  }
});
