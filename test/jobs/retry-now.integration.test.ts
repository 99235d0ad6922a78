import { expect, onTestFinished, test } from 'vitest';
import { retryNow } from '../../cli/api-client/messages.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import { countMessages, createPublisher, defineKind, RetryLater, sendIn, Type } from '../../index.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { call } from '../harness/system.ts';
import { createStage } from '../schedules/schedules.fixture.ts';

const data = Type.Object({ n: Type.Number() });
const numbers = (length: number) => Array.from({ length }, (_, n) => ({ n }));

async function setUp(options: { broker?: false }) {
  const stage = await createStage(options);
  const service = { isDown: true };
  const failing = (scope?: 'group') => () => {
    if (service.isDown) throw new RetryLater('1h', 'the service is busy', scope && { scope });
  };
  const mail = defineKind({ name: 'mail', data, handle: failing() });
  const event = defineKind({ name: 'event', data, group: ({ n }) => n % 2, ordered: true, handle: failing('group') });
  await stage.consumer([mail, event]);
  const web = await stage.web([mail, event]);
  const { token } = await logIn(web);
  const retry = (kind: string, rate?: number) =>
    runAction(web.url, (terminal) => retryNow(terminal, kind, rate), false, { INGESTION_TOKEN: token });
  const reaches = (kind: typeof mail, counts: object) =>
    eventually(async () =>
      expect(await countMessages(stage.pool, { kind })).toEqual({
        ...{ scheduled: 0, waiting: 0, running: 0, retrying: 0, dead: 0 },
        ...counts,
      }),
    );
  return { stage, service, mail, event, web, token, retry, reaches };
}

test.each([{}, { broker: false } as const])(
  'with %j, all retries of a kind run now, also in held groups',
  async (options) => {
    const { stage, service, mail, event, retry, reaches } = await setUp(options);
    if ('broker' in options) await sendIn(stage.pool, mail, numbers(3));
    else {
      const publisher = createPublisher(stage.publisherUrl, { system: 'shop', prefix: '' });
      onTestFinished(() => publisher.close());
      for (const one of numbers(3)) await publisher.send(mail, one);
    }
    await sendIn(stage.pool, mail, { n: 3 }, { delay: '1h' });
    await sendIn(stage.pool, event, numbers(4));
    await reaches(mail, { retrying: 3, scheduled: 1 });
    await reaches(event, { retrying: 2, waiting: 2 });
    await eventually(async () =>
      expect(await stage.column('select key from ingestion.groups where held_since is not null')).toHaveLength(2),
    );
    const inBroker = await stage.column('select 1 from ingestion.messages where lane is null');
    expect(inBroker).toHaveLength('broker' in options ? 0 : 3);

    service.isDown = false;
    expect(await retry('mail')).toEqual({ code: 0, text: '3 retries are due now.\n' });
    await reaches(mail, { scheduled: 1 });
    await reaches(event, { retrying: 2, waiting: 2 });
    expect((await retry('event', 10)).text).toContain('2 retries are due by');
    await reaches(event, {});
    expect(await stage.column(`select attempt from ingestion.jobs where state = 'stored' order by 1`)).toEqual([
      1, 1, 2, 2, 2, 2, 2,
    ]);

    expect((await retry('mail')).text).toContain('No message of kind mail');
    await expect(retry('male')).rejects.toThrow('There is no kind male');
    expect(
      await stage.column(
        `select detail from ingestion.audit where (action, actor) = ('retry_now', 'operator') order by id`,
      ),
    ).toEqual([
      { kind: 'mail', total: 3 },
      { kind: 'event', total: 2, rate: 10 },
    ]);
  },
);

test('a rate spreads the retries in their order, and postpones none', async () => {
  const { stage, mail, web, token } = await setUp({ broker: false });
  await call(web, 'POST', '/v0/lanes/mail/pause', undefined, token);
  await sendIn(stage.pool, mail, numbers(600));
  // The last ones are due before their turn would come.
  await stage.pool.query(`
    update ingestion.messages set attempt = 1, error_kind = 'transient', error_message = 'busy', title = n,
           due_at = now() + case when n < 500 then interval '480 s' else '481 s' end + n * interval '1 ms'
      from (select message_id as id, row_number() over () - 1 as n from ingestion.messages) m where message_id = id`);
  const dueTimes = async () =>
    (await stage.column<Date>('select due_at from ingestion.messages order by title::int')).map(Number);
  const before = await dueTimes();
  const retry = async (rate: number) => {
    const { body } = await call(web, 'POST', '/v0/messages/retry', { kind: 'mail', rate }, token);
    return Date.parse((body as { due_by: string }).due_by);
  };
  const last = await retry(1);
  expect(await dueTimes()).toEqual(before.map((at, n) => Math.min(at, last - (599 - n) * 1_000)));
  const sooner = await retry(10);
  expect((await dueTimes()).slice(-200)).toEqual(numbers(200).map(({ n }) => sooner - (199 - n) * 100));
});
