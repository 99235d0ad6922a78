// Two equal databases of an application. One of them is copied by a source, a consumer and a web process that run in the test worker.
import pg from 'pg';
import { pino } from 'pino';
import { expect, onTestFinished } from 'vitest';
import { copyOf, defineConfig, startConsumer, startSource, startWeb } from '../../index.ts';
import { freePorts } from '../../local/services/ports.ts';
import { createClosers } from '../../runtime/lifecycle.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { privatePostgres } from '../harness/private-services.ts';
import { OPEN_DESK, PASSWORD } from '../harness/secret.ts';
import { createVhost, drain, installedBroker, withChannel } from '../harness/vhosts.ts';

/** The application, the source and the administrator are different roles, as the manual recommends. */
const ROLES = `set role postgres; create role app login password '${PASSWORD}'; create role copier login password '${PASSWORD}';
  create role team role app; create role stranger`;
const GRANTS = `alter default privileges grant select, trigger on tables to copier; alter default privileges grant usage on schemas to copier`;

/** Resolves with the result or the error of a statement. Quoted values are left out, because they depend on the physical order of rows. */
const outcomeOf = (client: pg.Client, text: string): Promise<object> =>
  client.query({ text, types: { getTypeParser: () => String } }).then(
    (results) =>
      [results]
        .flat()
        .map(({ command, rowCount, rows }) => [command, rowCount, rows.map((row) => JSON.stringify(row)).sort()]),
    (error: unknown) => {
      if (!(error instanceof pg.DatabaseError)) throw error;
      return { code: error.code, message: error.message.replace(/: ".*/s, '') };
    },
  );

/** `note` gets each statement, and the warnings of the services. Everything is removed after the test. */
export async function createTwins(note: (line: string) => void, settings: readonly string[]) {
  const logger = pino(
    { level: 'warn', base: null, timestamp: false },
    { write: (line) => note(`-- ${line.slice(0, 700).trim()}`) },
  );
  const closers = createClosers(logger);
  onTestFinished(() => closers.closeAll());
  const [server, vhost, destination, [port = 0]] = await Promise.all([
    privatePostgres([], ['postgres']),
    createVhost(installedBroker()),
    createDatabase(),
    freePorts(1),
  ]);
  closers.push('stores', async () => {
    await Promise.all([server.remove(), vhost.delete(), destination.drop()]);
  });
  const urlOf = (database: string, username: string) => Object.assign(new URL(server.url(database)), { username }).href;
  async function connect(connectionString: string) {
    const client = new pg.Client({ connectionString });
    // A crash of the server ends its connections.
    client.on('error', () => undefined);
    await client.connect();
    closers.push('client', () => client.end());
    return client;
  }
  let admin = await connect(server.url('postgres'));
  await admin.query(ROLES);
  for (const name of ['plain', 'attached']) await admin.query(`create database ${name} owner app`);
  await admin.query('grant create on database attached to copier');
  for (const setting of settings) await admin.query(setting);
  note(settings.join(';\n'));
  async function connectAll() {
    admin = await connect(server.url('attached'));
    await admin.query(`set role postgres; set default_transaction_isolation = 'read committed'`);
    return Promise.all([connect(urlOf('plain', 'app')), connect(urlOf('attached', 'app'))]);
  }
  let [plain, attached] = await connectAll();
  await attached.query(GRANTS);

  const copy = () => ({
    kind: copyOf({ create: true, record: 'failures', except: ['password'] }),
    deletes: 'follow' as const,
  });
  const tables = { 'public.*': copy(), 'archive.*': copy() };
  const allow: string[] = [];
  const config = () =>
    defineConfig({ sources: { app: { url: urlOf('attached', 'copier'), port, allow: [...allow], tables } } });
  const env = {
    RABBITMQ_MANAGEMENT_URL: installedBroker().managementUrl,
    ...{ RABBITMQ_URL: vhost.url, DESTINATION_DATABASE_URL: destination.url, ATTEMPT_LOG_URL: destination.url },
    ...{ ...OPEN_DESK, RETRY_TRANSPORT: 'ttl' },
    ...{ CONSUMER_HTTP_PORT: '0', WEB_HTTP_PORT: '0', SOURCE_API_URLS: `app=http://127.0.0.1:${port}` },
  };
  const consumer = await startConsumer(config(), { env, logger });
  closers.push('consumer', () => consumer.stop());
  const web = await startWeb(config(), { env, logger });
  closers.push('web process', () => web.stop());
  await withChannel(vhost.url, async (channel) => {
    await channel.assertQueue('tap');
    await channel.bindQueue('tap', 'orders', 'lane_copies');
  });
  let source: Awaited<ReturnType<typeof startSource>> | undefined;
  closers.push('source', async () => source?.stop());

  const readState = async () => (await fetch(`http://127.0.0.1:${port}/v0/process`)).text();

  return {
    ...{ web, readState, destination: await connect(destination.url) },
    plain: () => plain,
    attached: () => attached,
    /** Runs a statement as a superuser, in the attached database only. */
    async administer(text: string): Promise<void> {
      note(`-- administrator: ${text.replaceAll(/\s+/g, ' ')}`);
      await admin.query(text);
    },
    /** Kills the server of both databases, which empties their unlogged tables. */
    async crash(): Promise<void> {
      note('-- crash');
      await server.kill();
      await server.start();
      [plain, attached] = await connectAll();
    },
    /** Creates or drops a publication of all tables, in both databases. */
    async setPublication(exists: boolean): Promise<void> {
      const text = `drop publication if exists everything; ${exists ? 'create publication everything for all tables' : ''}`;
      note(text);
      for (const name of ['plain', 'attached']) await queryOnce(server.url(name), `set role postgres; ${text}`);
    },
    /** Runs a statement in both databases, expects the same outcome, and resolves with whether it has succeeded. */
    async run(text: string): Promise<boolean> {
      const [expected, actual] = await Promise.all([outcomeOf(plain, text), outcomeOf(attached, text)]);
      note(`${text.replaceAll(/\s+/g, ' ')};${'message' in expected ? ` -- fails: ${String(expected.message)}` : ''}`);
      expect(actual, text).toEqual(expected);
      return Array.isArray(expected);
    },
    /** Without `bypassrls`, tables with row-level security stop. */
    async setSource({ isRunning, seesAllRows }: { isRunning: boolean; seesAllRows: boolean }) {
      note(`-- source: ${JSON.stringify({ isRunning, seesAllRows })}`);
      await admin.query(`alter role copier ${seesAllRows ? '' : 'no'}bypassrls`);
      if (!isRunning) await source?.stop();
      source = isRunning ? (source ?? (await startSource(config(), 'app', { env, logger }))) : undefined;
    },
    /** The texts for the option `allow` with which the source asks about values that may have moved. */
    async readDoubts(): Promise<string[]> {
      const state = await readState();
      return [
        ...state.matchAll(/(?:may have the values of .*?add '|add '(?=[\w.]+ from ))(.+?)' to the option allow/g),
      ].flatMap(([, all = '']) => all.split("', '"));
    },
    /** Takes effect when the source is started again. */
    allow: (text: string) => allow.push(text),
    /** The bodies that have reached the broker since the last call. */
    takePublished: async () => (await drain(vhost.url, 'tap')).map(({ content }) => content.toString()),
  };
}
export type Twins = Awaited<ReturnType<typeof createTwins>>;
