// Our side of `topologies.broker.test.ts`: a config for a plan, its two consumers and its web process, and what an operator does with them.
import { randomUUID } from 'node:crypto';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { readOperation } from '../../db/destination/dead-letters/operations.ts';
import { createWebPool } from '../../db/destination/pool.ts';
import { deadLettersOf, defineConfig, previewImport, startConsumer, startWeb } from '../../index.ts';
import type { createClosers } from '../../runtime/lifecycle.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { callManagement } from '../../test/harness/management.ts';
import { OPEN_DESK, OPERATOR, PASSWORD } from '../../test/harness/secret.ts';
import { startTcpProxy, through } from '../../test/harness/tcp-proxy.ts';
import type { RunningBroker } from '../../test/harness/vhosts.ts';
import { delayQueueOf, type TeamPlan } from './topology-plan.fixture.ts';
import { ERROR_HEADER, PARKED_BY } from './topology-service.fixture.ts';

export interface Letter {
  /** The AMQP message ID, which begins with the name of its service. */
  id: string;
  messageId: string;
  kind: string;
  state: string;
  cycle: number;
  error: string | null;
  /** The state of its send in this cycle, if it has one. */
  send: string | null;
  /** Why that send has failed, or why its fate is unknown. */
  why: string | null;
  /** How often that send was published again, because a lost connection had hidden its confirmation. */
  repeats: number | null;
}

interface DryRun {
  targets: { queue: string; count: number }[];
  refusals: { reason: string; count: number }[];
}

/** A letter with this in its message ID cannot be stored while the readers are blocked, and neither can those behind it. */
export const FILLER = ':filler-';

const TRIGGERS = `
  create table public.ever_stored (title text);
  create function public.note_stored() returns trigger language plpgsql as $$
    begin insert into public.ever_stored values (new.title); return null; end $$;
  create trigger note_stored after update on ingestion.messages for each row when (new.state = 'stored') execute function public.note_stored();
  create table public.ever_unknown (message_id uuid, why text);
  create function public.note_unknown() returns trigger language plpgsql as $$
    begin insert into public.ever_unknown values (new.message_id, new.why); return null; end $$;
  create trigger note_unknown after update on ingestion.letter_sends for each row when (new.state = 'unknown') execute function public.note_unknown();
  create function public.block() returns trigger language plpgsql as $$
    begin perform pg_advisory_xact_lock_shared(1); return new; end $$;
  create trigger block before insert on ingestion.messages for each row when (new.title like '%${FILLER}%') execute function public.block()`;

const ID = `substring(title from '\\S+$') as id`;
const LETTERS = `
  select ${ID}, message_id as "messageId", m.kind, m.state, m.cycle, error_message as error, s.state as send, s.why, s.repeats
    from ingestion.messages m left join lateral (
      select state, why, repeats from ingestion.letter_sends where (message_id, cycle) = (m.message_id, m.cycle) order by started_at desc limit 1) s on true
   order by 1`;

const OF_DEAD_LETTER_QUEUE = `s.state = 'watching' and q.id = s.dead_letter_queue and q.name = $1`;

export type Desk = Awaited<ReturnType<typeof openDesk>>;

export async function openDesk(
  broker: RunningBroker,
  url: string,
  teams: readonly TeamPlan[],
  closers: ReturnType<typeof createClosers>,
) {
  const database = await createEndput();
  closers.push('database', () => database.drop());
  const pool = createWebPool(database.url, { name: 'test', logger: silent });
  closers.push('pool', () => pool.end());
  await pool.query(TRIGGERS);

  // The management API refuses a user without tags.
  const untagged = new URL(url);
  untagged.username = `desk-${randomUUID()}`;
  const manage = callManagement.bind(undefined, broker.managementUrl);
  await manage(`/users/${untagged.username}`, 'PUT', { password: PASSWORD, tags: '' });
  closers.push('user', () => manage(`/users/${untagged.username}`, 'DELETE'));
  await manage(`/permissions${untagged.pathname}/${untagged.username}`, 'PUT', {
    configure: '.*',
    write: '.*',
    read: '.*',
  });

  const kindsWith = (watch: string, untaggedUrl = untagged.href) =>
    teams.flatMap(({ deadLetterQueue, hasManagement, returnTo, attempts, services }) => [
      deadLettersOf(deadLetterQueue.name, {
        watch,
        errorHeader: ERROR_HEADER,
        returnTo:
          returnTo === 'fixed'
            ? (services[0]?.name ?? '')
            : ({ headers }) => headers?.[PARKED_BY] as string | undefined,
        ...(attempts && { retries: { attempts, delays: ['20ms'] } }),
        ...(!hasManagement && { url: untaggedUrl }),
      }),
      ...services.filter((one) => one.isDelayQueueRead).map((one) => deadLettersOf(delayQueueOf(one))),
    ]);
  const config = defineConfig({ kinds: kindsWith('0s') });
  const env = {
    RABBITMQ_URL: url,
    RABBITMQ_MANAGEMENT_URL: broker.managementUrl,
    DESTINATION_DATABASE_URL: database.url,
    ATTEMPT_LOG_URL: database.url,
    ...OPEN_DESK,
    WEB_HTTP_PORT: '0',
  };

  /** Each consumer reaches the two servers through its own proxies. */
  async function createInstance() {
    const proxyTo = async (target: string) => {
      const proxy = await startTcpProxy(Number(new URL(target).port));
      closers.push('proxy', () => proxy.close());
      return proxy;
    };
    const proxies = { broker: await proxyTo(url), database: await proxyTo(database.url) };
    const databaseUrl = through(proxies.database, database.url);
    const ownEnv = {
      ...env,
      RABBITMQ_URL: through(proxies.broker, url),
      DESTINATION_DATABASE_URL: databaseUrl,
      ATTEMPT_LOG_URL: databaseUrl,
    };
    let consumer: Awaited<ReturnType<typeof startConsumer>> | undefined;
    async function stop(): Promise<void> {
      await consumer?.stop();
      consumer = undefined;
    }
    closers.push('consumer', stop);
    async function start(watch = '0s'): Promise<void> {
      const kinds = kindsWith(watch, through(proxies.broker, untagged.href));
      consumer = await startConsumer(defineConfig({ kinds }), { env: ownEnv, logger: silent });
    }
    return { proxies, start, stop };
  }
  const instances = [await createInstance(), await createInstance()] as const;
  const web = await startWeb(config, { env, logger: silent });
  closers.push('web', () => web.stop());

  async function post<T>(path: string, body: object, token = ''): Promise<T> {
    const headers = { 'content-type': 'application/json', authorization: `Bearer ${token}` };
    const response = await fetch(web.url + path, { method: 'POST', headers, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`POST ${path}: ${response.status} ${await response.text()}`);
    return (await response.json()) as T;
  }
  const { token } = await post<{ token: string }>('/v0/login', OPERATOR);
  const requestRedrive = <T>(letters: readonly Letter[], more: object) =>
    post<T>(
      '/v0/dead-letters/redrive',
      { selection: { message_ids: letters.map((one) => one.messageId) }, ...more },
      token,
    );

  return {
    instances,
    startConsumers: (watch?: string) => Promise.all(instances.map(({ start }) => start(watch))),
    stopConsumers: () => Promise.all(instances.map(({ stop }) => stop())),
    /** Restarts one consumer after the other, as a deployment does. */
    async restartConsumers(watch?: string): Promise<void> {
      for (const { start, stop } of instances) await stop().then(() => start(watch));
    },
    previewImport: (queue: string) => previewImport(env, config, { queue, kind: queue, as: 'dead' }),
    /** Lists the letters of one service, or of all. */
    async letters(service = ''): Promise<Letter[]> {
      return (await pool.query<Letter>(LETTERS)).rows.filter(({ id }) => id.startsWith(service));
    },
    everStored: async () =>
      (await pool.query<{ id: string }>(`select ${ID} from public.ever_stored`)).rows.map(({ id }) => id),
    /** Lists the letters whose fate has been unknown at any time. */
    async everUnknown() {
      const text = `select ${ID}, why from public.ever_unknown join ingestion.messages using (message_id)`;
      return (await pool.query<Record<'id' | 'why', string>>(text)).rows;
    },
    /** Resolves with a function that lets the readers continue. */
    async blockReaders() {
      const client = await pool.connect();
      const held = [client];
      const unblock = () => held.pop()?.release(true);
      closers.push('lock', unblock);
      await client.query('select pg_advisory_lock(1)');
      return unblock;
    },
    /** Lets the `watch` time of the letters from this dead-letter queue run out now. */
    async endWatchTime(queue: string): Promise<void> {
      const text = `update ingestion.letter_sends s set watch_until = now() from ingestion.queues q where ${OF_DEAD_LETTER_QUEUE}`;
      await pool.query(text, [queue]);
    },
    /** Whether the watcher has had a second to end each watch that is still open. */
    async hasWatchedPastEnd(queue: string): Promise<boolean> {
      const text = `select from ingestion.letter_sends s, ingestion.queues q
                     where ${OF_DEAD_LETTER_QUEUE} and (q.up_at < s.watch_until + interval '1 s') is not false`;
      return (await pool.query(text, [queue])).rowCount === 0;
    },
    async holdsRetriesFor(queue: string): Promise<boolean> {
      const text = 'select from ingestion.queues where name = $1 and retries_wait_for is not null';
      return (await pool.query(text, [queue])).rows.length > 0;
    },
    previewRedrive: (letters: readonly Letter[]) => requestRedrive<DryRun>(letters, { dry_run: true }),
    /** Resolves with the ID of the operation. */
    redrive: async (letters: readonly Letter[]) => (await requestRedrive<{ id: string }>(letters, {})).id,
    operation: (id: string) => readOperation(pool, id),
  };
}
