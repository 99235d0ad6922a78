// A project with groups, scheduled messages, follow-ups, jobs, a webhook, foreign dead letters and a copy. Its services run in the test worker.
// The dumps of all releases since 1.3.0 are opened with this config, so keep the names of its kinds, queues and tables.
import { sign } from '@octokit/webhooks-methods';
import { pino } from 'pino';
import {
  copyOf,
  deadLettersOf,
  defineConfig,
  defineKind,
  startConsumer,
  startSource,
  startWeb,
  type StoreContext,
  Type,
} from '../../index.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { createClosers } from '../../runtime/lifecycle.ts';
import { github } from '../../plugins/webhooks/index.ts';
import { redisUrl } from '../harness/context.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { OPEN_DESK } from '../harness/secret.ts';
import { createVhost, installedBroker } from '../harness/vhosts.ts';

const logger = pino({ level: 'silent' });
const WEBHOOK_SECRET = 'signs the webhooks of a test';

export const TOKENS = { valid: `oit_${'1'.repeat(64)}`, revoked: `oit_${'2'.repeat(64)}` };

/** Runs in the handler of each event and job, with a name such as `ana 1`. It may throw or wait. */
type OnEvent = (name: string) => unknown;

/** The table has no unique key, so it shows duplicates as well as the order. */
const record = ({ client }: Pick<StoreContext, 'client'>, name: string) =>
  client.query('insert into effects (name) values ($1)', [name]);

/** Dumps have messages of these kinds since 1.4.0. */
function jobsOf(onEvent: OnEvent) {
  const data = Type.Object({ n: Type.Integer() });
  const job = (name: string) => ({
    name,
    data,
    handle: async (job: { n: number }) => {
      await onEvent(`${name} ${job.n}`);
      return job;
    },
    store: ({ n }: { n: number }, context: StoreContext) => record(context, `${name} ${n}`),
  });
  return {
    digest: defineKind({ ...job('digest'), schedule: { cron: '0 0 29 2 *', data: { n: 1 } } }),
    index: defineKind({ ...job('index'), debounce: { key: () => 'page', wait: '12h' } }),
    report: defineKind({
      ...job('report'),
      timeout: '2h',
      priority: ({ n }) => n,
      lane: { total: { concurrency: 1 } },
    }),
    reminder: defineKind({
      ...job('reminder'),
      storeDead: ({ n }, context) => record(context, `failed reminder ${n}`),
    }),
    /** Only the consumer that opens the dump has this kind. */
    survey: defineKind(job('survey')),
  };
}

function configOf(sourceUrl: string, onEvent: OnEvent, jobs: readonly AnyKind[]) {
  const mail = defineKind({
    name: 'mail',
    data: Type.Object({ subject: Type.String() }),
    http: { path: '/mails', role: 'anyone' },
    store: ({ subject }, context) => record(context, `mail ${subject}`),
  });
  const event = defineKind({
    name: 'event',
    data: Type.Object({ account: Type.String(), n: Type.Integer() }),
    group: ({ account }) => account,
    ordered: true,
    handle: async (data) => {
      await onEvent(`${data.account} ${data.n}`);
      return data;
    },
    store: async ({ account, n }, context) => {
      await record(context, `${account} ${n}`);
      // Each event of this account sends the follow-up, and the key lets only the first one create it.
      if (account === 'ana') context.send(mail, { subject: 'check-in' }, { key: account, delay: '12h' });
    },
  });
  const push = defineKind({
    name: 'push',
    data: Type.Object({ ref: Type.String() }),
    http: { path: '/hooks/github', webhook: github({ secret: WEBHOOK_SECRET }) },
    store: ({ ref }, context) => record(context, `push ${ref}`),
  });
  return defineConfig({
    kinds: [mail, event, push, deadLettersOf('jobs.dlq', { watch: '0s' }), ...jobs],
    sources: {
      crm: { url: sourceUrl, port: 0, tables: { people: { kind: copyOf({ create: true }), deletes: 'follow' } } },
    },
  });
}

/** Creates the empty stores of the project. The destination also holds the attempt log. `remove` stops the services, too. */
export async function createAccounts(onEvent: OnEvent, vhostName?: string) {
  const broker = installedBroker();
  const [vhost, source, destination] = await Promise.all([
    createVhost(broker, vhostName),
    createDatabase(),
    createDatabase(),
  ]);
  const closers = createClosers(logger);
  closers.push('stores', async () => {
    await Promise.all([vhost.delete(), source.drop(), destination.drop()]);
  });
  const jobs = jobsOf(onEvent);
  const env = {
    RABBITMQ_URL: vhost.url,
    RABBITMQ_MANAGEMENT_URL: broker.managementUrl,
    REDIS_URL: redisUrl(),
    DESTINATION_DATABASE_URL: destination.url,
    ATTEMPT_LOG_URL: destination.url,
    HTTP_PORT: '0',
    CONSUMER_HTTP_PORT: '0',
    WEB_HTTP_PORT: '0',
    ...OPEN_DESK,
    RETRY_TRANSPORT: 'ttl',
    HANDLER_TIMEOUT: '10m',
  };
  const query = <Row extends object>(text: string, values?: unknown[]) => queryOnce<Row>(destination.url, text, values);
  return {
    vhost: { ...vhost, management: broker.managementUrl },
    source: source.url,
    destination: destination.url,
    query,
    jobs,
    /** Resolves with the committed effects whose names start with `prefix`, in the order in which they were written. */
    async effects(prefix: string): Promise<string[]> {
      const text = 'select name from effects where starts_with(name, $1) order by id';
      return (await query<{ name: string }>(text, [prefix])).map(({ name }) => name);
    },
    async start(settings: Record<string, string> = {}, without?: AnyKind) {
      const config = configOf(
        source.url,
        onEvent,
        Object.values(jobs).filter((kind) => kind !== without),
      );
      const options = { env: { ...env, ...settings }, logger };
      const consumer = await startConsumer(config, options);
      closers.push('consumer', () => consumer.stop());
      const api = await startSource(config, 'crm', options);
      closers.push('source', () => api.stop());
      const web = await startWeb(config, { env: { ...options.env, SOURCE_API_URLS: `crm=${api.url}` }, logger });
      closers.push('web process', () => web.stop());
      return { consumer, api, web };
    },
    remove: () => closers.closeAll(),
  };
}

export type Accounts = Awaited<ReturnType<typeof createAccounts>>;

/** Delivers a webhook whose delivery ID is `ref`. GitHub signs no time, so the request is the same on any day. */
export async function deliverPush(web: { url: string }, ref: string): Promise<{ status: number; body: unknown }> {
  const body = JSON.stringify({ ref });
  const headers = {
    'content-type': 'application/json',
    'x-github-event': 'push',
    'x-github-delivery': ref,
    'x-hub-signature-256': await sign(WEBHOOK_SECRET, body),
  };
  const response = await fetch(`${web.url}/hooks/github`, { method: 'POST', headers, body });
  return { status: response.status, body: await response.json() };
}
