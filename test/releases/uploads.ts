// A project without a broker, whose steps wait and whose results are kept. Its services run in the test worker.
// The dumps of all releases since 1.5.0 are opened with this config, so keep the names of its kinds and steps.
import { pino } from 'pino';
import {
  defineConfig,
  defineKind,
  InvalidMessageError,
  sleepFor,
  startConsumer,
  startWeb,
  Type,
  waitFor,
  type WaitResult,
} from '../../index.ts';
import { createClosers } from '../../runtime/lifecycle.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { deskSettings } from '../harness/processes.ts';

const logger = pino({ level: 'silent' });

/** Each handler and step adds its name to `runs`. A contact that is in `refused` becomes a dead letter. */
function kindsOf(runs: string[], refused: readonly string[]) {
  const approval = defineKind({
    name: 'approval',
    data: Type.Object({ by: Type.String(), pin: Type.String() }),
    hide: ['pin'],
    handle: (data) => data,
  });
  const contact = defineKind({
    name: 'contact',
    data: Type.Object({ name: Type.String() }),
    handle({ name }) {
      runs.push(name);
      if (refused.includes(name)) throw new InvalidMessageError('the address is unknown');
      return name.toUpperCase();
    },
  });
  const resultsOf = (wait: unknown) => (wait as WaitResult).outcomes.map(({ state, result }) => result ?? state);
  const upload = defineKind({
    name: 'upload',
    data: Type.Object({ id: Type.String() }),
    steps: {
      review({ id }) {
        runs.push(`${id} review`);
        return waitFor([{ kind: approval, key: id }], { timeout: '12h' });
      },
      split({ id }, { send }) {
        runs.push(`${id} split`);
        const children = [1, 2].map((n) => send(contact, { name: `${id} ${n}` }));
        return waitFor(children, { timeout: '12h' });
      },
      rest({ id }) {
        runs.push(`${id} rest`);
        return id === 'asleep' ? sleepFor('12h') : null;
      },
      finish({ id }, { results }) {
        runs.push(`${id} finish`);
        return [...resultsOf(results.review), ...resultsOf(results.split)];
      },
    },
  });
  return { approval, contact, upload };
}

/** Creates the empty database of the project, which also holds the attempt log. `remove` stops the services, too. */
export async function createUploads(refused: readonly string[] = []) {
  const { url, drop } = await createDatabase();
  const closers = createClosers(logger);
  closers.push('database', drop);
  const runs: string[] = [];
  const kinds = kindsOf(runs, refused);
  const config = defineConfig({ broker: false, kinds: Object.values(kinds), keep: { data: '7d', result: '7d' } });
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
    url,
    runs,
    client: { query: (text: string, values?: unknown[]) => queryOnce(url, text, values) },
    async start() {
      const consumer = await startConsumer(config, { env, logger });
      closers.push('consumer', () => consumer.stop());
      const web = await startWeb(config, { env, logger });
      closers.push('web process', () => web.stop());
      return { consumer, web };
    },
    remove: () => closers.closeAll(),
  };
}
