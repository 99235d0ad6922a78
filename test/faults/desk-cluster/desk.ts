// A virtual host on the cluster with another team's service, and the config of `desk --take '*'` with retries.
import { connect, type Message } from 'amqplib';
import { expect } from 'vitest';
import { silent } from '../../../apis/web/dead-letters/letters.fixture.ts';
import { definitionOf } from '../../../cli/desk/config.ts';
import { createWebPool } from '../../../db/destination/pool.ts';
import { defineConfig, startConsumer, startWeb } from '../../../index.ts';
import { DESK_KIND } from '../../../messages/virtual-hosts.ts';
import { closeQuietly } from '../../../rabbitmq/connection.ts';
import type { Closers } from '../../../runtime/lifecycle.ts';
import { createEndput } from '../../harness/databases.ts';
import { logIn } from '../../harness/desk-login.ts';
import { eventually } from '../../harness/eventually.ts';
import type { ClusterNode } from '../../harness/private-cluster.ts';
import { recordingLogger } from '../../harness/recording-logger.ts';
import { OPEN_DESK } from '../../harness/secret.ts';
import { call } from '../../harness/system.ts';
import { createVhost, messagesIn, withChannel } from '../../harness/vhosts.ts';

const QUEUE = 'billing';
const DEAD_LETTER_QUEUE = 'billing.dlq';
const IDS = Array.from({ length: 20 }, (_, n) => `order-${n}`);

/** The service and its queue are always on the node `home`. Only the node `stopping` goes down. */
export type Nodes = Record<'home' | 'other' | 'stopping', ClusterNode>;

export interface Layout {
  type: 'classic' | 'quorum';
  /** The node that has the dead-letter queue, or its leader. */
  on: keyof Nodes;
  /** The nodes in the desk's `RABBITMQ_URL` and `RABBITMQ_MANAGEMENT_URL`. */
  connectsTo: (keyof Nodes)[];
}

/** `send` is the state of the letter's last send in this cycle, and `why` explains an unknown fate. */
type Letter = Record<'state' | 'error' | 'send' | 'why', string | null> & { cycle: number };

const LETTERS = `
  select m.state, m.cycle, m.error_message as error, s.state as send, s.why from ingestion.messages m left join lateral (
    select * from ingestion.letter_sends where (message_id, cycle) = (m.message_id, m.cycle) order by started_at desc limit 1) s on true`;

async function startService(url: string, closers: Closers) {
  const connection = await connect(url, { noDelay: true });
  closers.push('service', () => closeQuietly(connection));
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue(QUEUE, { deadLetterExchange: '', deadLetterRoutingKey: DEAD_LETTER_QUEUE });
  const deliveries: string[] = [];
  const held: Message[] = [];
  await channel.consume(QUEUE, (message) => {
    if (!message) return;
    deliveries.push(String(message.properties.messageId));
    held.push(message);
  });
  return {
    produce(): void {
      for (const id of IDS) channel.sendToQueue(QUEUE, Buffer.from(id), { messageId: id, persistent: true });
    },
    untilHoldingAll: () => eventually(() => expect(held).toHaveLength(IDS.length)),
    /** Resolves once the queue has processed the answers. */
    async answerAll(answer: 'accept' | 'reject'): Promise<void> {
      await this.untilHoldingAll();
      for (const message of held.splice(0))
        if (answer === 'accept') channel.ack(message);
        else channel.reject(message, false);
      await channel.checkQueue(QUEUE);
    },
    async expectDeliveriesOfEach(times: number): Promise<void> {
      expect(await channel.checkQueue(QUEUE)).toMatchObject({ messageCount: 0 });
      expect(deliveries.toSorted()).toEqual(IDS.flatMap((id) => Array.from({ length: times }, () => id)).sort());
    },
  };
}

export type Desk = Awaited<ReturnType<typeof openDesk>>;

/** Resolves once the service has rejected each message, and its letter waits for the first retry. */
export async function openDesk(nodes: Nodes, { type, on, connectsTo }: Layout, closers: Closers) {
  const [vhost, database] = await Promise.all([createVhost(nodes.home), createEndput()]);
  closers.push('database', () => database.drop());
  const pool = createWebPool(database.url, { name: 'test', logger: silent });
  closers.push('pool', () => pool.end());
  const urlOf = (node: keyof Nodes) => `${nodes[node].url}/${vhost.name}`;
  // RabbitMQ puts a queue, or its leader, on the node through which it is declared.
  await withChannel(urlOf(on), (channel) =>
    channel.assertQueue(DEAD_LETTER_QUEUE, { arguments: { 'x-queue-type': type } }),
  );
  const service = await startService(urlOf('home'), closers);

  // These times never pass by themselves, so the order of events does not depend on how fast a node stops.
  const config = defineConfig(definitionOf({ take: ['*'], retry: ['1h', '1h'], watch: '1h' }, {}, false));
  const env = {
    RABBITMQ_URL: connectsTo.map(urlOf).join(),
    RABBITMQ_MANAGEMENT_URL: connectsTo.map((node) => nodes[node].managementUrl).join(),
    DESTINATION_DATABASE_URL: database.url,
    ATTEMPT_LOG_URL: database.url,
    ...OPEN_DESK,
    DESK_SESSION_TTL: '1h',
    WEB_HTTP_PORT: '0',
  };
  const { logger, warnings } = recordingLogger();
  const start = () => startConsumer(config, { env, logger });
  let consumer = await start();
  closers.push('consumer', () => consumer.stop());
  const web = await startWeb(config, { env, logger: silent });
  closers.push('web', () => web.stop());
  const { token } = await logIn(web);

  async function post(path: string, body: object): Promise<void> {
    const answer = await call(web, 'POST', path, body, token);
    expect(answer.status, JSON.stringify(answer.body)).toBeLessThan(300);
  }
  async function untilAll(expected: Partial<Letter>): Promise<void> {
    const read = async () => (await pool.query<Letter>(LETTERS)).rows;
    try {
      await eventually(async () => expect(await read()).toMatchObject(IDS.map(() => expected)));
    } catch (cause) {
      const letters = await read();
      const left = await messagesIn(urlOf('home'), DEAD_LETTER_QUEUE).catch(String);
      const sorts = new Set(letters.map((letter) => JSON.stringify(letter)));
      const summary = `the desk has ${letters.length} letters, and the dead-letter queue has ${left}`;
      throw new Error([summary, ...sorts, ...new Set(warnings())].join('\n'), { cause });
    }
  }

  service.produce();
  await service.answerAll('reject');
  await untilAll({ state: 'waiting', cycle: 1, send: 'due' });

  return {
    ...{ service, untilAll },
    stopConsumer: () => consumer.stop(),
    async startConsumer(): Promise<void> {
      consumer = await start();
    },
    makeRetriesDue: () => post('/v0/messages/retry', { kind: DESK_KIND }),
    redriveUnknown: () => post('/v0/dead-letters/redrive', { selection: { filter: { fate: 'unknown' } } }),
    async endWatchTime(): Promise<void> {
      await pool.query(`update ingestion.letter_sends set watch_until = now() where state = 'watching'`);
    },
    untilHeldBecause: (why: string) =>
      eventually(async () => {
        const { rows } = await pool.query('select retries_wait_for from ingestion.queues');
        expect(JSON.stringify(rows)).toContain(why);
      }),
  };
}
