import { pino } from 'pino';
import { expect, onTestFinished } from 'vitest';
import {
  copyOf,
  createPublisher,
  defineConfig,
  defineKind,
  InvalidMessageError,
  startConsumer,
  startSource,
  startWeb,
  Type,
  verify,
} from '../../index.ts';
import { createDatabase, createDestination, queryOnce } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { deskSettings } from '../harness/processes.ts';
import { withUsualSettings } from '../harness/server-settings.ts';
import { createServiceLog } from '../harness/service-logs.ts';
import { call } from '../harness/system.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

export async function newDatabase(create = createDatabase): Promise<string> {
  const { url, drop } = await create();
  onTestFinished(drop);
  return url;
}

export async function newVhost() {
  const vhost = await createVhost(installedBroker());
  onTestFinished(() => vhost.delete().then(() => undefined));
  return vhost;
}

export const query = (url: string, text: string) => queryOnce(withUsualSettings(url), text);

/** A project with a job and a copied table, for tests that change its servers. Its services run inside the worker. */
export async function createProject(given: { destination?: string; source?: string } = {}) {
  const vhost = await newVhost();
  const { destination = await newDatabase(createDestination), source = await newDatabase() } = given;
  await query(destination, 'create table notes (text text not null)');
  await query(
    source,
    `create table items (id integer primary key, price float8, at timestamptz, tags text[], raw bytea, lasts interval, markup xml);
     insert into items select n, pi(), now(), array['a\\b', null], '\\x00ff', '-1 day 2:03', 'a<b/>' from generate_series(1, 3) n`,
  );
  const refused = new Set<string>();
  const note = defineKind({
    name: 'note',
    data: Type.Object({ text: Type.String() }),
    title: ({ text }) => text,
    http: { path: '/notes', role: 'anyone' },
    store({ text }, { client }) {
      if (refused.has(text)) throw new InvalidMessageError('refused');
      return client.query('insert into notes values ($1)', [text]);
    },
  });
  const configOf = (url: string) =>
    defineConfig({
      kinds: [note],
      sources: { app: { url, tables: { 'public.*': { kind: copyOf({ create: true }), deletes: 'follow' } } } },
    });
  const config = configOf(source);
  const env = {
    ...{ RABBITMQ_URL: vhost.url, RABBITMQ_MANAGEMENT_URL: installedBroker().managementUrl, ...deskSettings() },
    ...{ DESTINATION_DATABASE_URL: destination, ATTEMPT_LOG_URL: destination, STOP_TIMEOUT: '60s' },
    ...{ HTTP_PORT: '0', WEB_HTTP_PORT: '0', CONSUMER_HTTP_PORT: '0', SOURCE_API_URLS: '' },
  };
  const log = createServiceLog('project');
  const optionsOf = (more: object) => ({ env: { ...env, ...more }, logger: pino({}, log) });
  const stopLater = <Service extends { stop(): Promise<void> }>(service: Service) => {
    onTestFinished(() => service.stop());
    return service;
  };
  return {
    ...{ vhost, destination, source, env, config, note, refused, log },
    consumer: (more = {}) => startConsumer(config, optionsOf(more)).then(stopLater),
    async startSource(url = source, more = {}) {
      const started = stopLater(await startSource(configOf(url), 'app', optionsOf(more)));
      env.SOURCE_API_URLS = `app=${started.url}`;
      return started;
    },
    async web(more = {}) {
      const web = stopLater(await startWeb(config, optionsOf(more)));
      const { token } = await logIn(web);
      return { ...web, ask: (path: string, body?: object) => call(web, body ? 'POST' : 'GET', path, body, token) };
    },
    async publish(text: string, url = vhost.url) {
      const publisher = createPublisher(url, { prefix: '', timeout: 120_000 });
      await publisher.send('note', { text }).finally(() => publisher.close());
    },
    verify: (options = {}) => verify(env, config, options),
    untilNotes: (texts: string[], url = destination) =>
      eventually(async () =>
        expect(await query(url, 'table notes order by 1')).toEqual(texts.map((text) => ({ text }))),
      ),
    untilRows: (from: string, count: number) =>
      eventually(async () => expect(await query(destination, `select from ${from}`), from).toHaveLength(count)),
    untilCopied: () =>
      eventually(async () => {
        const text = 'select i::text from items i order by id';
        expect(await query(destination, text)).toEqual(await query(source, text));
      }),
  };
}
