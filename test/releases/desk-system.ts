// A desk with its database and its virtual hosts, for making dumps and for opening them. The desk and the services run in the test worker.
import { connect, type Options } from 'amqplib';
import { pino } from 'pino';
import { expect } from 'vitest';
import { definitionOf } from '../../cli/desk/config.ts';
import type { DeskFlags } from '../../cli/desk/flags.ts';
import { defineConfig, startConsumer, startWeb } from '../../index.ts';
import { startService } from '../../desk/service.fixture.ts';
import { createClosers } from '../../runtime/lifecycle.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { deskSettings } from '../harness/processes.ts';
import { call } from '../harness/system.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

const logger = pino({ level: 'silent' });

interface Letter {
  id: string;
  state: string;
  cycle: number;
}

/** Creates an empty database, and the virtual host of the desk's URL, which has the name `homeName` if that is given. */
export async function createDeskSystem(flags: DeskFlags, options: { broker: boolean; homeName?: string | undefined }) {
  const broker = installedBroker();
  const closers = createClosers(logger);
  const database = await createDatabase();
  closers.push('database', database.drop);

  async function openHost(name: string | undefined, kind: string) {
    const vhost = await createVhost(broker, name);
    closers.push('virtual host', vhost.delete);
    const connection = await connect(vhost.url);
    closers.push('connection', () => connection.close());
    const channel = await connection.createConfirmChannel();
    // A title ends with the ID of the message, which is its name here.
    const lettersOf = (name: string) =>
      queryOnce<Letter>(
        database.url,
        `select id, j.state, m.cycle from ingestion.jobs j join ingestion.messages m on message_id = id
          where m.title like '% ' || $1 and m.kind = $2 order by m.first_seen_at`,
        [name, kind],
      );
    return {
      vhost: { ...vhost, management: broker.managementUrl },
      connection,
      channel,
      lettersOf,
      /** Waits until a message has exactly one letter, which is in this state. Resolves with the letter's ID. */
      untilLetter: (name: string, state: string) =>
        eventually(async () => {
          const letters = await lettersOf(name);
          expect(letters, name).toMatchObject([{ state }]);
          return letters[0]?.id ?? '';
        }),
      publish: (service: string, name: string, options: Options.Publish = {}) => {
        channel.publish('events', service, Buffer.from(JSON.stringify({ name })), { messageId: name, ...options });
        return channel.waitForConfirms();
      },
      serve: (service: string, judge: Parameters<typeof startService>[2]) => startService(channel, service, judge),
    };
  }

  const home = await openHost(options.homeName, 'dead-letters');
  const env = {
    ...deskSettings(),
    RABBITMQ_URL: home.vhost.url,
    RABBITMQ_MANAGEMENT_URL: broker.managementUrl,
    DESTINATION_DATABASE_URL: database.url,
    ATTEMPT_LOG_URL: database.url,
    ATTEMPT_LOG_TTL: '12h',
    CONSUMER_HTTP_PORT: '0',
    WEB_HTTP_PORT: '0',
  };
  return {
    env,
    url: database.url,
    home,
    addHost: (name: string) => openHost(name, `dead-letters@${name}`),
    /** Starts the desk, with `moreFlags` beside its own. `ask` calls it as an operator. */
    async start(moreFlags: DeskFlags = {}) {
      const config = defineConfig(definitionOf({ ...flags, ...moreFlags }, {}, options.broker));
      const consumer = await startConsumer(config, { env, logger });
      closers.push('consumer', () => consumer.stop());
      const web = await startWeb(config, { env, logger });
      closers.push('web process', () => web.stop());
      const { token } = await logIn(web);
      const ask = (path: string, body?: object) => call(web, body ? 'POST' : 'GET', path, body, token);
      return {
        ask,
        download: (path: string) => fetch(web.url + path, { headers: { authorization: `Bearer ${token}` } }),
        async operate(action: 'redrive' | 'discard', ids: string | string[], more: object = {}) {
          const reason = action === 'discard' && { reason: 'the order was canceled' };
          const selection = { message_ids: [ids].flat() };
          const response = await ask(`/v0/dead-letters/${action}`, { selection, ...reason, ...more });
          expect(response).toMatchObject({ status: 202 });
        },
        stop: () => Promise.all([consumer.stop(), web.stop()]),
      };
    },
    /** Stops the desk and the services, too. */
    remove: () => closers.closeAll(),
  };
}

type DeskSystem = Awaited<ReturnType<typeof createDeskSystem>>;
export type Host = DeskSystem['home'];
export type RunningDesk = Awaited<ReturnType<DeskSystem['start']>>;
