// A consumer and a web process that watch some dead-letter queues, and a channel for the other program.
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { ConfirmChannel, Message, Options } from 'amqplib';
import { expect } from 'vitest';
import { silent } from '../apis/web/dead-letters/letters.fixture.ts';
import { startOperation } from '../db/destination/dead-letters/commands.ts';
import { createWebPool } from '../db/destination/pool.ts';
import { hasRow } from '../db/pool.ts';
import {
  type ConfigDefinition,
  deadLettersOf,
  defineConfig,
  defineKind,
  startConsumer,
  startWeb,
  Type,
} from '../index.ts';
import type { AnyKind } from '../messages/message-kind.ts';
import { openConnection } from '../rabbitmq/connection.ts';
import { keepRawProperties } from '../rabbitmq/raw-properties.ts';
import { createClosers } from '../runtime/lifecycle.ts';
import { createEndput } from '../test/harness/databases.ts';
import { eventually } from '../test/harness/eventually.ts';
import { callManagement } from '../test/harness/management.ts';
import { OPEN_DESK, OPERATOR, PASSWORD } from '../test/harness/secret.ts';
import { createVhost, type RunningBroker } from '../test/harness/vhosts.ts';
import { expiryTask } from './store/expiry.ts';

/** The first example of the checklist, which is for the queues `billing` and `billing.dlq`, and the exchange `events`. */
function documentedPermissions() {
  const manual = readFileSync(new URL('../docs/desk/production.md', import.meta.url), 'utf8');
  const [, configure, write, read] = /set_permissions[^']+'([^']+)'[^']+'([^']+)'[^']+'([^']+)'/.exec(manual) ?? [];
  return { configure, write, read };
}

interface Letter {
  message_id: string;
  title: string;
  state: string;
  cycle: number;
  error_message: string | null;
  not_retried: string | null;
  /** The state of its last send in this cycle, and why that has failed. */
  send: string | null;
  why: string | null;
}

interface Setup {
  kinds?: AnyKind[];
  teams?: ConfigDefinition['teams'];
  /** Pass false to run as `desk` does. */
  hasOwnQueues?: boolean;
  /** Runs before the processes start, and can return settings for them. */
  prepare?: (channel: ConfirmChannel, url: string) => Promise<object | undefined>;
}

export async function startSystem(
  broker: RunningBroker,
  { kinds, teams = {}, prepare, hasOwnQueues = true }: Setup = {},
) {
  const closers = createClosers(silent);
  const [vhost, database] = await Promise.all([createVhost(broker), createEndput()]);
  closers.push('servers', () => Promise.all([vhost.delete(), database.drop()]).then(() => undefined));
  const pool = createWebPool(database.url, { name: 'test', logger: silent });
  closers.push('pool', () => pool.end());
  const connection = await openConnection(vhost.url, { heartbeat: 60, prefix: '', name: 'test', isForeign: true });
  closers.push('connection', connection.close);
  keepRawProperties(connection);
  const channel: ConfirmChannel = await connection.model.createConfirmChannel();
  for (const exchange of ['events', 'dlx']) await channel.assertExchange(exchange, 'direct');
  for (const queue of ['brief.dlq', 'long.dlq', 'spring.dlq', 'billing.dlq']) await channel.assertQueue(queue);
  const limited = new URL(vhost.url);
  limited.username = `desk-${randomUUID()}`;
  const manage = callManagement.bind(undefined, broker.managementUrl);
  await manage(`/users/${limited.username}`, 'PUT', { password: PASSWORD, tags: '' });
  closers.push('user', () => manage(`/users/${limited.username}`, 'DELETE'));
  await manage(`/permissions${limited.pathname}/${limited.username}`, 'PUT', documentedPermissions());

  const handled: unknown[] = [];
  const config = defineConfig({
    broker: hasOwnQueues,
    teams,
    kinds: kinds ?? [
      defineKind({ name: 'fee', data: Type.Object({ n: Type.Number() }), handle: (data) => void handled.push(data) }),
      deadLettersOf('brief.dlq', { watch: '0s', errorHeader: 'error' }),
      deadLettersOf('long.dlq', { watch: '1h' }),
      deadLettersOf('spring.dlq', { watch: '0s', returnTo: 'listener', keep: { stored: '30d' } }),
      deadLettersOf('billing.dlq', { watch: '0s', url: limited.href, keep: 'forever' }),
    ],
  });
  const env = {
    RABBITMQ_URL: vhost.url,
    RABBITMQ_MANAGEMENT_URL: broker.managementUrl,
    DESTINATION_DATABASE_URL: database.url,
    ATTEMPT_LOG_URL: database.url,
    ...OPEN_DESK,
    WEB_HTTP_PORT: '0',
    ...(await prepare?.(channel, vhost.url)),
  };
  const consumer = await startConsumer(config, { env, logger: silent });
  closers.push('consumer', () => consumer.stop());
  const web = await startWeb(config, { env, logger: silent });
  closers.push('web', () => web.stop());
  const call = async (path: string, body: object, headers?: object) => {
    const init = { method: 'POST', headers: { 'content-type': 'application/json', ...headers } };
    const response = await fetch(web.url + path, { ...init, body: JSON.stringify(body) });
    return (await response.json()) as Record<string, unknown>;
  };
  let token: unknown;
  const login = async () => ({
    authorization: `Bearer ${String((token ??= (await call('/v0/login', OPERATOR)).token))}`,
  });
  const post = async (path: string, body: object) => call(path, body, await login());
  const letters = async (title: string) => {
    const text = `
      select m.*, s.state as send, s.why from ingestion.messages m left join lateral (
               select * from ingestion.letter_sends where (message_id, cycle) = (m.message_id, m.cycle) order by started_at desc limit 1) s on true
       where starts_with(title, $1) order by title, error_message, why`;
    return (await pool.query<Letter>(text, [title])).rows;
  };
  /** Subscribes until it has one message, because letters are only sent to a queue with a consumer. */
  async function take(queue: string): Promise<Message> {
    const waiting = await channel.get(queue);
    if (waiting) return waiting;
    let delivery: Message | null = null;
    const [, { consumerTag }] = await Promise.all([
      channel.prefetch(1),
      channel.consume(queue, (message) => (delivery = message)),
      channel.prefetch(0),
    ]);
    const message = await eventually(() => delivery ?? Promise.reject(new Error(`no message in ${queue}`)));
    await channel.cancel(consumerTag);
    return message;
  }
  return {
    get: async (path: string) =>
      (await (await fetch(web.url + path, { headers: await login() })).json()) as Record<string, unknown>,
    setPolicy: (pattern: string, definition: object, type = 'policies') =>
      manage(`/${type}/${vhost.name}/${randomUUID()}`, 'PUT', { pattern, definition, 'apply-to': 'queues' }),
    ...{
      url: web.url,
      env,
      pool,
      channel,
      consumer,
      handled,
      take,
      letters,
      post,
      config,
      stop: () => closers.closeAll(),
    },
    /** Its dead letters only reach their queue if they still have the routing key of the producer. */
    async declare(queue: string, deadLetterQueue: string, more: Options.AssertQueue = {}) {
      await channel.assertQueue(queue, { deadLetterExchange: 'dlx', ...more });
      await channel.bindQueue(queue, 'events', `to.${queue}`);
      await channel.bindQueue(deadLetterQueue, 'dlx', `to.${queue}`);
    },
    async reject(queue: string) {
      const message = await take(queue);
      channel.reject(message, false);
      return message;
    },
    untilLetters: (title: string, expected: Partial<Letter>[]) =>
      eventually(async () => expect(await letters(title)).toMatchObject(expected)),
    /** Pretends that a letter was stored so many days ago, and resolves with whether it then still has its content. */
    async hasContentAfter(title: string, days: number) {
      const age = `update ingestion.messages set changed_at = now() - $2 * interval '1 day' where title = $1`;
      await pool.query(age, [title, days]);
      await expiryTask(pool, config.kinds).runOnce(new AbortController().signal);
      const text =
        'select from ingestion.messages join ingestion.letters using (message_id) where title = $1 and body is not null';
      return hasRow(pool, text, [title]);
    },
    /** Resolves with the body of the response. */
    requestRedrive(title: string, more: object) {
      return post('/v0/dead-letters/redrive', { selection: { filter: { title } }, ...more });
    },
    async redrive(title: string, maxDeadShare: number | null = null) {
      const selection = { scope: null, messageIds: (await letters(title)).map((letter) => letter.message_id) };
      const command = { act: 'redrive', selection, actor: 'test', comment: null, rate: null, maxDeadShare } as const;
      return (await startOperation(pool, command))?.id ?? '';
    },
  };
}
