// Our side of `topologies.broker.test.ts`: a config for a plan, its consumer and web process, and what an operator does with them.
import { randomUUID } from 'node:crypto';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { readOperation } from '../../db/destination/dead-letters/operations.ts';
import { createWebPool } from '../../db/destination/pool.ts';
import { readHeldGroups } from '../../db/destination/scheduler/held.ts';
import { deadLettersOf, defineConfig, previewImport, startConsumer, startWeb } from '../../index.ts';
import { RETRY_GROUP } from '../../messages/placement.ts';
import type { createClosers } from '../../runtime/lifecycle.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { callManagement } from '../../test/harness/management.ts';
import { OPEN_DESK, OPERATOR, PASSWORD } from '../../test/harness/secret.ts';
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
  create function public.block() returns trigger language plpgsql as $$
    begin perform pg_advisory_xact_lock_shared(1); return new; end $$;
  create trigger block before insert on ingestion.messages for each row when (new.title like '%${FILLER}%') execute function public.block()`;

const ID = `substring(title from '\\S+$') as id`;
const LETTERS = `
  select ${ID}, message_id as "messageId", m.kind, m.state, m.cycle, error_message as error, s.state as send, s.why
    from ingestion.messages m left join lateral (
      select state, why from ingestion.letter_sends where (message_id, cycle) = (m.message_id, m.cycle) order by started_at desc limit 1) s on true
   order by 1`;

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

  const kindsWith = (watch: string) =>
    teams.flatMap(({ deadLetterQueue, hasManagement, returnTo, attempts, services }) => [
      deadLettersOf(deadLetterQueue.name, {
        watch,
        errorHeader: ERROR_HEADER,
        returnTo:
          returnTo === 'fixed'
            ? (services[0]?.name ?? '')
            : ({ headers }) => headers?.[PARKED_BY] as string | undefined,
        ...(attempts && { retries: { attempts, delays: ['20ms'] } }),
        ...(!hasManagement && { url: untagged.href }),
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
  let consumer: Awaited<ReturnType<typeof startConsumer>> | undefined;
  const stopConsumer = async () => {
    await consumer?.stop();
    consumer = undefined;
  };
  closers.push('consumer', stopConsumer);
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
    stopConsumer,
    async startConsumer(watch = '0s'): Promise<void> {
      consumer = await startConsumer(defineConfig({ kinds: kindsWith(watch) }), { env, logger: silent });
    },
    previewImport: (queue: string) => previewImport(env, config, { queue, kind: queue, as: 'dead' }),
    /** Lists the letters of one service, or of all. */
    async letters(service = ''): Promise<Letter[]> {
      return (await pool.query<Letter>(LETTERS)).rows.filter(({ id }) => id.startsWith(service));
    },
    everStored: async () =>
      (await pool.query<{ id: string }>(`select ${ID} from public.ever_stored`)).rows.map(({ id }) => id),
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
      const text = `update ingestion.letter_sends set watch_until = now() where state = 'watching' and dead_letter_queue = $1`;
      await pool.query(text, [queue]);
    },
    /** Whether the watcher has had a second to end each watch that is still open. */
    async hasWatchedPastEnd(queue: string): Promise<boolean> {
      const text = `select from ingestion.letter_sends s join ingestion.watermarks w on (w.kind, w.queue) = (s.kind, s.dead_letter_queue)
                     where s.state = 'watching' and w.queue = $1 and w.up_at < s.watch_until + interval '1 s'`;
      return (await pool.query(text, [queue])).rowCount === 0;
    },
    holdsRetriesFor: async (queue: string) =>
      (await readHeldGroups(pool, 100, undefined)).some(({ group }) => group === RETRY_GROUP + queue),
    previewRedrive: (letters: readonly Letter[]) => requestRedrive<DryRun>(letters, { dry_run: true }),
    /** Resolves with the ID of the operation. */
    redrive: async (letters: readonly Letter[]) => (await requestRedrive<{ id: string }>(letters, {})).id,
    operation: (id: string) => readOperation(pool, id),
  };
}
