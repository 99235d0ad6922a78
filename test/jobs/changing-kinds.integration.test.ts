import pg from 'pg';
import { pino } from 'pino';
import * as v from 'valibot';
import { expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { createReport, type Finding } from '../../doctor/finding.ts';
import { checkTables } from '../../doctor/tables.ts';
import {
  type Config,
  createPublisher,
  defineConfig,
  defineKind,
  InvalidMessageError,
  startConsumer,
  startWeb,
  Type,
} from '../../index.ts';
import { createDestination } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { OPEN_DESK } from '../harness/secret.ts';
import { call, createSharedSystem } from '../harness/system.ts';

const note = defineKind({
  ...{ name: 'note', data: v.object({ text: v.string() }), http: { path: '/notes', role: 'anyone' } },
  handle: () => undefined,
});
const charge = defineKind({
  name: 'charge',
  data: Type.Object({ euros: Type.Integer() }),
  handle: ({ euros }) => Promise.reject(euros === 1 ? new InvalidMessageError('too little') : new Error('busy')),
  retries: { attempts: 100, delays: ['1s'] },
  http: { path: '/payments', role: 'anyone' },
});
const handled = new Map<string, string>();
const payment = defineKind({
  name: 'payment',
  aliases: ['charge'],
  data: z.object({ cents: z.int().transform(BigInt), currency: z.string().default('EUR') }),
  upgrade: ({ euros }) => (typeof euros === 'number' ? { cents: euros * 100 } : undefined),
  title: ({ cents }) => `${cents} cents`,
  handle: ({ cents, currency }, { messageId }) => void handled.set(messageId, `${cents} ${currency}`),
  http: { path: '/payments', role: 'anyone' },
});

test('a kind is renamed, reordered and given another schema while its messages wait', async () => {
  const system = await createSharedSystem({ createDestination });
  onTestFinished(() => system.stop());
  const { urls } = system;
  const env = {
    ...{ RABBITMQ_URL: urls.rabbitmq, RABBITMQ_MANAGEMENT_URL: urls.management },
    ...{ DESTINATION_DATABASE_URL: urls.endput, ATTEMPT_LOG_URL: urls.attemptLog },
    ...OPEN_DESK,
    ...{ CONSUMER_HTTP_PORT: '0', WEB_HTTP_PORT: '0' },
  };
  const warnings: string[] = [];
  const logger = pino({ level: 'warn' }, { write: (line) => void warnings.push(line) });
  const start = async (config: Config) => {
    const consumer = await startConsumer(config, { env, logger });
    onTestFinished(() => consumer.stop());
    const web = await startWeb(config, { env, logger });
    onTestFinished(() => web.stop());
    return { web, stop: () => Promise.all([consumer.stop(), web.stop()]) };
  };
  const post = async ({ url }: { url: string }, key: string, data: object) => {
    const headers = { 'content-type': 'application/json', 'idempotency-key': key };
    const answer = await fetch(`${url}/payments`, { method: 'POST', headers, body: JSON.stringify(data) });
    return (await answer.json()) as { message_id: string; message: string };
  };
  const publisher = createPublisher(urls.rabbitmq);
  onTestFinished(() => publisher.close());

  const before = await start(defineConfig({ kinds: [note, charge] }));
  const dead = await publisher.send(charge, { euros: 1 }, { key: '1' });
  const waiting = (await post(before.web, '2', { euros: 2 })).message_id;
  const unreadable = await publisher.send('charge', { cents: 3 }, { key: '3' });
  await eventually(async () =>
    expect(await system.endput('select state from ingestion.messages where attempt > 0 order by 1')).toEqual(
      ['dead', 'dead', 'waiting'].map((state) => ({ state })),
    ),
  );
  await before.stop();
  const queued = await publisher.send(charge, { euros: 4 }, { key: '4' });
  expect(warnings.join()).not.toContain('primary kind');

  const config = defineConfig({ kinds: [payment, note] });
  const { web } = await start(config);
  const { token } = await logIn(web);
  expect((await post(web, '2', { euros: 2 })).message_id).toBe(waiting);
  const fresh = (await post(web, '5', { cents: 5, currency: 'BRL' })).message_id;
  expect((await post(web, '6', { cents: '6' })).message).toMatch(/^The body is not valid: cents: /);
  expect((await call(web, 'POST', '/v0/dead-letters/redrive', { selection: { filter: {} } }, token)).status).toBe(202);
  await eventually(async () =>
    expect(await system.endput('select distinct state from ingestion.messages')).toEqual([{ state: 'stored' }]),
  );
  expect(Object.fromEntries(handled)).toEqual({
    ...{ [dead]: '100 EUR', [waiting]: '200 EUR', [unreadable]: '3 EUR' },
    ...{ [queued]: '400 EUR', [fresh]: '5 BRL' },
  });

  const bodyOf = (schema: object) => ({ post: { requestBody: { content: { 'application/json': { schema } } } } });
  expect((await call(web, 'GET', '/docs/json')).body).toMatchObject({
    paths: { '/payments': bodyOf({ required: ['cents'] }), '/notes': bodyOf({ additionalProperties: true }) },
  });

  expect(warnings.join()).toContain('Add primary: true');
  const findings: Finding[] = [];
  const client = new pg.Client(urls.endput);
  await client.connect();
  await checkTables(createReport('destination', findings), client, config.kinds, []).finally(() => client.end());
  expect(findings).toContainEqual(expect.objectContaining({ check: 'primary kind', status: 'warning' }));
});
