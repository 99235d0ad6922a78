import { randomUUID } from 'node:crypto';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { defineConfig, defineKind, type HandlerContext, startConsumer, startWeb, Type } from '../../index.ts';
import { stripe } from '../../plugins/webhooks/index.ts';
import { fromStripe, SECRET } from '../../plugins/webhooks/senders.fixture.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { OPEN_DESK } from '../harness/secret.ts';
import { createSharedSystem } from '../harness/system.ts';
import { publishByHand, withChannel } from '../harness/vhosts.ts';

const DIGITS = '21.6666666666666667';
const dataOf = (id: string, n = DIGITS) => `{"id":"${id}","type":"a","n":${n},"exact":${DIGITS}}`;
const bodyOf = (data: string, id: string = randomUUID()) => `{"message_id":"${id}","data":${data}}`;

test('a declared number takes a long fraction on every way in, and again at a retry', async () => {
  const system = await createSharedSystem();
  onTestFinished(() => system.stop());
  const { rabbitmq, management, endput, attemptLog } = system.urls;
  const seen: Record<string, unknown> = {};
  const handle = ({ id, n, exact }: { id: string; n: number; exact: string }, { attempt }: HandlerContext) => {
    if (attempt === 1) throw new Error('try again');
    seen[id] = [n, exact];
  };
  const data = Type.Object({ id: Type.String(), n: Type.Number(), exact: Type.String() });
  const zod = z.object({ id: z.string(), n: z.number(), exact: z.string() });
  const complete = (given: object) => Promise.resolve({ ...given });
  const config = defineConfig({
    kinds: [
      defineKind({ name: 'plain', data, handle, http: { path: '/plain', role: 'anyone' } }),
      defineKind({ name: 'completed', data: zod, handle, http: { path: '/completed', role: 'anyone', complete } }),
      defineKind({ name: 'hook', data, handle, http: { path: '/hook', webhook: stripe({ secret: SECRET }) } }),
      defineKind({ name: 'queued', data: zod, handle, from: { queue: 'readings' } }),
    ],
  });
  const env = {
    RABBITMQ_URL: rabbitmq,
    RABBITMQ_MANAGEMENT_URL: management,
    DESTINATION_DATABASE_URL: endput,
    ATTEMPT_LOG_URL: attemptLog,
    CONSUMER_HTTP_PORT: '0',
    WEB_HTTP_PORT: '0',
    SOURCE_API_URLS: `none=${management}`,
    RETRY_DELAYS: '50ms',
    ...OPEN_DESK,
  };
  await withChannel(rabbitmq, (channel) => channel.assertQueue('readings'));
  const options = { env, logger: pino({ level: 'silent' }) };
  const consumer = await startConsumer(config, options);
  onTestFinished(() => consumer.stop());
  const web = await startWeb(config, options);
  onTestFinished(() => web.stop());
  const post = async (path: string, body: string, headers = {}) =>
    (await fetch(web.url + path, { method: 'POST', body, headers: { 'content-type': 'application/json', ...headers } }))
      .status;

  for (const name of ['plain', 'completed']) {
    expect(await post(`/${name}`, dataOf(name))).toBe(202);
    for (const n of [`"${DIGITS}"`, '12345678901234567.89'])
      expect(await post(`/${name}`, dataOf('refused', n))).toBe(400);
  }
  await post('/hook', dataOf('hook'), fromStripe(dataOf('hook')).headers);
  await publishByHand(rabbitmq, 'readings', dataOf('queue'));
  await publishByHand(
    rabbitmq,
    'readings',
    `{"specversion":"1.0","id":"1","source":"a","type":"a","data":${dataOf('event')}}`,
  );
  await publishByHand(rabbitmq, 'primary_queue', bodyOf(dataOf('single')));
  await publishByHand(rabbitmq, 'primary_queue', `[${bodyOf(dataOf('list'))}]`);

  await publishByHand(rabbitmq, 'primary_queue', bodyOf(dataOf('quoted', `"${DIGITS}"`)));
  const dead = () =>
    system.endput<{ id: string }>(`select message_id as id from ingestion.messages where state = 'dead'`);
  await eventually(async () => expect(await dead()).toHaveLength(1));
  const id = (await dead())[0]?.id ?? '';
  const authorization = `Bearer ${(await logIn(web)).token}`;
  expect(
    await post(`/v0/dead-letters/${id}/edit`, `{"cycle":0,"body":${bodyOf(dataOf('edit'), id)}}`, { authorization }),
  ).toBe(202);

  const ways = ['plain', 'completed', 'hook', 'queue', 'event', 'single', 'list', 'edit'];
  await eventually(() => expect(seen).toEqual(Object.fromEntries(ways.map((way) => [way, [Number(DIGITS), DIGITS]]))));
});
