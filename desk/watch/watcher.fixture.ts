// A desk that reads `billing.dlq`, and the steps that the tests of the watcher share.
import type { ConfirmChannel } from 'amqplib';
import { expect, onTestFinished } from 'vitest';
import { readOperation } from '../../db/destination/dead-letters/operations.ts';
import { deadLettersOf } from '../../index.ts';
import type { DeadLettersOptions } from '../../plugins/desk/options.ts';
import { fill, startSlowService, systemFor } from '../../plugins/queues/hazards.fixture.ts';
import { managementOf } from '../../rabbitmq/management.ts';
import { takeSurvey } from '../../rabbitmq/survey.ts';
import { eventually } from '../../test/harness/eventually.ts';
import type { RunningBroker } from '../../test/harness/vhosts.ts';

/** SQL for the row that has the watermark. */
export const WATERMARK = `(select up_at, delivered from ingestion.queues where name = 'billing.dlq') watermark`;
export const DEAD_LETTERING = { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' };
export const REJECTED = 'a consumer of queue billing rejected it';
export const containing = (text: string) => expect.stringContaining(text) as string;
export const rejection = () => {
  const time = { '!': 'timestamp', value: Math.floor(Date.now() / 1_000) };
  const death = { count: 1, reason: 'rejected', queue: 'billing', exchange: '', 'routing-keys': ['billing'], time };
  return { headers: { 'x-death': [death] } };
};

export async function startWatchedSystem(
  broker: RunningBroker | undefined,
  options: DeadLettersOptions,
  env: object = {},
) {
  async function prepare(channel: ConfirmChannel) {
    await channel.assertQueue('billing', DEAD_LETTERING);
    return env;
  }
  const system = await systemFor(broker, { kinds: [deadLettersOf('billing.dlq', options)], prepare });
  const { pool, channel } = system;
  const valueOf = async (text: string) => (await pool.query({ text, rowMode: 'array' })).rows[0]?.[0] as unknown;
  const countSends = (state: string) =>
    valueOf(`select count(*)::int from ingestion.letter_sends where state = '${state}'`);
  /** Keeps the locks that the statements take until the returned function is called. */
  async function holdLocks(statements: string) {
    const client = await pool.connect();
    const held = [client];
    const release = () => held.pop()?.release(true);
    onTestFinished(release);
    await client.query(statements);
    return release;
  }
  return {
    ...system,
    valueOf,
    countSends,
    untilSends: (state: string, count: number) => eventually(async () => expect(await countSends(state)).toBe(count)),
    untilWaiting: (id: string, why: string) =>
      eventually(async () => expect((await readOperation(pool, id))?.waitsFor).toContain(why)),
    /** Resolves once the watcher has recorded that the service has finished with all letters that we have sent. */
    untilFinished: () =>
      eventually(async () => {
        const text =
          'select bool_and((sent_at <= finished_until) is true) from ingestion.letter_sends join ingestion.queues on id = queue';
        expect(await valueOf(text)).toBe(true);
      }),
    async addDead(...ids: string[]) {
      await fill(channel, 'billing.dlq', ids, rejection());
      await system.untilLetters(
        '',
        ids.map(() => ({ state: 'dead' })),
      );
    },
    /** Resolves once the watcher has had this many milliseconds after the last change of a send. */
    untilWatchedFor: (milliseconds: number) =>
      eventually(async () => {
        const text = `select up_at > (select max(greatest(sent_at, delivered_at, watch_until)) from ingestion.letter_sends)
                                         + interval '${milliseconds} ms' from ${WATERMARK}`;
        expect(await valueOf(text)).toBe(true);
      }),
    /** Redrives to a busy service, which then stops, so that a letter stays in its queue. Resolves with the ID of the operation. */
    async strandLetter(maxDeadShare: number | null) {
      const service = await startSlowService(channel, 'billing');
      await fill(channel, 'billing', ['new']);
      // If the statistics showed this delivery later, it could be that of the letter.
      const management = managementOf(system.env.RABBITMQ_URL, broker?.managementUrl ?? '');
      await eventually(async () =>
        expect((await takeSurvey(management)).queues.get('billing')?.statistics?.delivered).toBe(1),
      );
      const id = await system.redrive('', maxDeadShare);
      await eventually(async () => expect(await countSends('queued')).toBe(1));
      await service.stop();
      const text = `select up_at > to_timestamp(${String(await valueOf(`select date_part('epoch', now())`))} + 1) from ${WATERMARK}`;
      await eventually(async () => expect(await valueOf(text)).toBe(true));
      return id;
    },
    untilTotalDelivered: (count: number) =>
      eventually(async () => expect(await valueOf(`select delivered::int from ${WATERMARK}`)).toBe(count)),
    blockWatcher: () =>
      holdLocks('begin; set local idle_in_transaction_session_timeout = 0; lock ingestion.letter_readers'),
    /** Keeps the reader from storing the letter `blocker`, and so all letters behind it, until the returned function is called. */
    async blockReader() {
      const release = await holdLocks(`
            create function public.block() returns trigger language plpgsql as $$
              begin perform pg_advisory_xact_lock_shared(1); return new; end $$;
            create trigger block before insert on ingestion.messages for each row when (new.title like '%blocker') execute function public.block();
            select pg_advisory_lock(1)`);
      await fill(channel, 'billing.dlq', ['blocker']);
      await eventually(async () =>
        expect(
          await valueOf(
            `select count(*)::int from pg_locks where locktype = 'advisory' and not granted and objid = 1 and database = (select oid from pg_database where datname = current_database())`,
          ),
        ).toBe(1),
      );
      return release;
    },
  };
}
