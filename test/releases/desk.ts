// The desk of `desk --take '*' --retry 50ms,12h`, beside the services `billing` and `mail`. All of them run in the test worker.
// The dumps of all releases since 1.7.0 are opened with this config, so keep its flags and the names of the queues.
import { connect, type Options } from 'amqplib';
import { pino } from 'pino';
import { expect } from 'vitest';
import { definitionOf } from '../../cli/desk-config.ts';
import { defineConfig, startConsumer, startWeb } from '../../index.ts';
import { startService } from '../../plugins/queues/dead-letters/service.fixture.ts';
import { createClosers } from '../../runtime/lifecycle.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { deskSettings } from '../harness/processes.ts';
import { call } from '../harness/system.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

const logger = pino({ level: 'silent' });
const config = defineConfig(definitionOf({ take: ['*'], retry: ['50ms', '12h'] }, {}, true));

type Service = 'billing' | 'mail';

interface Letter {
  id: string;
  state: string;
  cycle: number;
}

/** Creates an empty database and an empty virtual host. `remove` stops the desk and the services, too. */
export async function createDesk() {
  const broker = installedBroker();
  const closers = createClosers(logger);
  const [vhost, database] = await Promise.all([createVhost(broker), createDatabase()]);
  closers.push('database', database.drop);
  closers.push('virtual host', vhost.delete);
  const connection = await connect(vhost.url);
  closers.push('connection', () => connection.close());
  const channel = await connection.createConfirmChannel();
  const env = {
    ...deskSettings(),
    RABBITMQ_URL: vhost.url,
    RABBITMQ_MANAGEMENT_URL: broker.managementUrl,
    DESTINATION_DATABASE_URL: database.url,
    ATTEMPT_LOG_URL: database.url,
    ATTEMPT_LOG_TTL: '12h',
    CONSUMER_HTTP_PORT: '0',
    WEB_HTTP_PORT: '0',
  };
  // A title ends with the ID of the message, which is its name here.
  const lettersOf = (name: string) =>
    queryOnce<Letter>(
      database.url,
      `select id, j.state, m.cycle from ingestion.jobs j join ingestion.messages m on message_id = id
        where m.title like '% ' || $1 order by m.first_seen_at`,
      [name],
    );
  return {
    env,
    url: database.url,
    vhost: { ...vhost, management: broker.managementUrl },
    channel,
    lettersOf,
    /** Waits until a message has exactly one letter, which is in this state. Resolves with the letter's ID. */
    untilLetter: (name: string, state: string) =>
      eventually(async () => {
        const letters = await lettersOf(name);
        expect(letters, name).toMatchObject([{ state }]);
        return letters[0]?.id ?? '';
      }),
    publish: (service: Service, name: string, options: Options.Publish = {}) => {
      channel.publish('events', service, Buffer.from(JSON.stringify({ name })), { messageId: name, ...options });
      return channel.waitForConfirms();
    },
    serve: (service: Service, judge: Parameters<typeof startService>[2]) => startService(channel, service, judge),
    /** Starts the desk. `ask` calls it as an operator. */
    async start() {
      const consumer = await startConsumer(config, { env, logger });
      closers.push('consumer', () => consumer.stop());
      const web = await startWeb(config, { env, logger });
      closers.push('web process', () => web.stop());
      const { token } = await logIn(web);
      const ask = (path: string, body?: object) => call(web, body ? 'POST' : 'GET', path, body, token);
      return {
        ask,
        async operate(action: 'redrive' | 'discard', id: string) {
          const reason = action === 'discard' && { reason: 'the order was canceled' };
          const response = await ask(`/v0/dead-letters/${action}`, { selection: { message_ids: [id] }, ...reason });
          expect(response).toMatchObject({ status: 202 });
        },
        stop: () => Promise.all([consumer.stop(), web.stop()]),
      };
    },
    remove: () => closers.closeAll(),
  };
}

export type Desk = Awaited<ReturnType<typeof createDesk>>;
export type RunningDesk = Awaited<ReturnType<Desk['start']>>;
