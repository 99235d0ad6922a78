// A project without a broker, with unique jobs, jobs from SQL, keyed schedules, a paused kind and changed steps. Its services run in the
// test worker. The dumps of all releases since 1.6.0 are opened with this config, so keep the names of its kinds and steps.
import { pino } from 'pino';
import { defineConfig, defineKind, startConsumer, startWeb, Type, waitFor } from '../../index.ts';
import { createClosers } from '../../runtime/lifecycle.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { logIn } from '../harness/desk-login.ts';
import { deskSettings } from '../harness/processes.ts';
import { call } from '../harness/system.ts';

const logger = pino({ level: 'silent' });
const data = Type.Object({ tenant: Type.String() });

/** This key is too long to be stored as it is. */
export const LONG_TENANT = 'long'.repeat(100);

/** Each handler and step adds its name and the tenant to `runs`. Those that are in `failing` then throw. */
function kindsOf(runs: string[], failing: readonly string[]) {
  const run =
    (name: string) =>
    ({ tenant }: { tenant: string }) => {
      runs.push(`${name} ${tenant}`);
      if (failing.includes(`${name} ${tenant}`)) throw new Error('the vault is sealed');
      return name;
    };
  const mail = defineKind({ name: 'mail', data, handle: run('mail') });
  const report = defineKind({ name: 'report', data, handle: run('report') });
  const rotate = defineKind({
    name: 'rotate',
    data,
    unique: ({ tenant }) => tenant,
    retries: { attempts: 3, backoff: { first: '12h', max: '20h' } },
    handle: run('rotate'),
  });
  const signup = { name: 'signup', data };
  const signups = {
    original: defineKind({
      ...signup,
      steps: {
        charge(job, { send }) {
          send(mail, job, { key: 'welcome', delay: '12h' });
          return run('charge')(job);
        },
        survey: () => waitFor([{ kind: mail, key: 'survey' }], { timeout: '12h' }),
        open: run('open'),
      },
    }),
    changed: defineKind({ ...signup, steps: { pay: run('pay'), open: run('open') } }),
    mapped: defineKind({
      ...signup,
      steps: { pay: run('pay'), open: run('open') },
      formerSteps: { charge: 'pay', survey: null },
    }),
  };
  return { mail, report, rotate, signups };
}

/** Creates the empty database of the project, which also holds the attempt log. `remove` stops the services, too. */
export async function createTenants(failing: readonly string[] = []) {
  const { url, drop } = await createDatabase();
  const closers = createClosers(logger);
  closers.push('database', drop);
  const runs: string[] = [];
  const { signups, ...kinds } = kindsOf(runs, failing);
  const env = {
    ...deskSettings(),
    DESTINATION_DATABASE_URL: url,
    ATTEMPT_LOG_URL: url,
    ATTEMPT_LOG_TTL: '12h',
    CONSUMER_HTTP_PORT: '0',
    WEB_HTTP_PORT: '0',
  };
  return {
    ...kinds,
    signup: signups.mapped,
    url,
    runs,
    client: { query: (text: string, values?: unknown[]) => queryOnce(url, text, values) },
    /** Starts the project with one version of the kind `signup`. `ask` calls the web process as an operator. */
    async start(version: keyof typeof signups) {
      const config = defineConfig({ broker: false, kinds: [...Object.values(kinds), signups[version]] });
      const consumer = await startConsumer(config, { env, logger });
      closers.push('consumer', () => consumer.stop());
      const web = await startWeb(config, { env, logger });
      closers.push('web process', () => web.stop());
      const { token } = await logIn(web);
      return {
        ask: (path: string, body?: object) => call(web, body ? 'POST' : 'GET', path, body, token),
        stop: () => Promise.all([consumer.stop(), web.stop()]),
      };
    },
    remove: () => closers.closeAll(),
  };
}

export type Tenants = Awaited<ReturnType<typeof createTenants>>;
