import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createPublisher, sendIn } from '../../index.ts';
import { queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { call } from '../harness/system.ts';
import { withChannel } from '../harness/vhosts.ts';
import { type Accounts, createAccounts, deliverPush, TOKENS } from './accounts.ts';
import { restoreBroker } from './other-stores.ts';
import { releasesWith } from './released-files.ts';
import { keepPairing, readDump } from './restore.ts';

// `dump-accounts.ts` shows what the dumps contain. The tests of a release share one restored system.
describe.each(releasesWith('accounts-destination.sql'))('in a restored project of release %s', (release) => {
  let accounts: Accounts;
  let web: { url: string };
  let holdsAfterProbe: object[] = [];

  beforeAll(async () => {
    const dump = readDump(release);
    const onEvent = async (name: string) => {
      if (name === 'held 4')
        holdsAfterProbe = await accounts.query('select key from ingestion.groups where held_since is not null');
    };
    accounts = await createAccounts(onEvent, dump.virtualHostOf('accounts-rabbitmq'));
    await queryOnce(accounts.source, dump.sql('accounts-source'));
    await accounts.query(dump.sql('accounts-destination'));
    // Turn numbers are transaction IDs. A server that has run for years is far ahead of the new one that gets its dump.
    await accounts.query(
      'update ingestion.groups set held_in_turn = held_in_turn + 1e9; update ingestion.line set lease = lease + 1e9',
    );
    await keepPairing(accounts.destination);
    await restoreBroker(accounts.vhost, dump.queues('accounts-rabbitmq'));
    ({ web } = await accounts.start());
  });
  afterAll(() => accounts.remove());

  const post = (path: string, body?: object) => call(web, 'POST', path, body, TOKENS.valid);
  const idsOf = async (condition: string) => {
    const text = `select message_id as id from ingestion.messages where ${condition}`;
    return (await accounts.query<{ id: string }>(text)).map(({ id }) => id);
  };
  const redrive = async (condition: string) => {
    const selection = { message_ids: await idsOf(`state = 'dead' and ${condition}`) };
    expect(await post('/v0/dead-letters/redrive', { selection })).toMatchObject({ status: 202 });
  };
  const runNow = async (condition: string) => {
    for (const id of await idsOf(condition))
      expect(await post(`/v0/messages/${id}/run`)).toMatchObject({ status: 200 });
  };
  /** Waits until events 1 to `last` of an account have taken effect, each once and in order. */
  const untilEvents = (account: string, last: number) =>
    eventually(async () =>
      expect(await accounts.effects(account)).toEqual(Array.from({ length: last }, (_, n) => `${account} ${n + 1}`)),
    );

  test('a group finishes in order: the message in flight, its backlog, and then those in the broker', async () => {
    await untilEvents('ana', 6);
  });

  test('the messages in the outbox follow the published ones of their group', async () => {
    await untilEvents('outbox', 3);
  });

  test('a dead letter blocks its group until it is redriven, and then runs first', async () => {
    expect(await accounts.effects('blocked')).toEqual(['blocked 1']);
    await redrive(`kind = 'event'`);
    await untilEvents('blocked', 4);
  });

  test('a message that waits for a retry stays first in its group', async () => {
    expect(await accounts.effects('retrying')).toEqual(['retrying 1']);
    await runNow(`group_key = 'retrying' and state = 'waiting' and attempt = 1`);
    await untilEvents('retrying', 4);
  });

  test('a held group finishes in order once its service is available', async () => {
    await untilEvents('held', 4);
  });

  test('a successful probe ends a hold that another server has stored', async () => {
    await untilEvents('held', 4);
    expect(holdsAfterProbe).toEqual([]);
  });

  test('a follow-up keeps its parent, and its key prevents a second one', async () => {
    await untilEvents('ana', 6);
    const parents =
      'select group_key from ingestion.follow_ups f join ingestion.messages m on m.message_id = f.parent_id';
    expect(await accounts.query(parents)).toEqual([{ group_key: 'ana' }]);
  });

  test('scheduled messages still wait and can be run, except for the canceled one', async () => {
    const scheduled = `kind = 'mail' and state = 'waiting' and due_at > now() + interval '11 hours'`;
    await eventually(async () => expect(await idsOf(scheduled)).toHaveLength(4));
    expect(await accounts.effects('mail')).toEqual([]);
    const publisher = createPublisher(accounts.vhost.url, { system: 'app', prefix: '', timeout: 120_000 });
    onTestFinished(() => publisher.close());
    expect(await publisher.runNow('mail', { key: 'by publisher' })).toBe('due');
    expect(await publisher.runNow('mail', { key: 'canceled' })).toBe('too_late');
    await runNow(scheduled);
    const sent = ['mail by HTTP', 'mail by outbox', 'mail by publisher', 'mail check-in'];
    await eventually(async () => expect((await accounts.effects('mail')).sort()).toEqual(sent));
  });

  test('a repeated webhook is recognized, and a new one is processed', async () => {
    const [stored] = await idsOf(`kind = 'push'`);
    expect((await deliverPush(web, 'main')).body).toMatchObject({ message_id: stored });
    await deliverPush(web, 'next');
    await eventually(async () => expect(await accounts.effects('push')).toEqual(['push main', 'push next']));
    expect(await idsOf(`kind = 'push'`)).toHaveLength(2);
  });

  describe('a foreign dead letter', () => {
    const IS_LETTER = `kind = 'jobs.dlq'`;
    const redriveTo = (answer: 'ack' | 'reject') =>
      withChannel(accounts.vhost.url, async (channel) => {
        const delivered: unknown[] = [];
        await channel.consume('jobs', (delivery) => {
          if (!delivery) return;
          delivered.push(delivery);
          if (answer === 'ack') channel.ack(delivery);
          else channel.reject(delivery, false);
        });
        await redrive(IS_LETTER);
        await eventually(() => expect(delivered).toHaveLength(1));
        return delivered;
      });

    test('returns to its queue with its bytes and properties', async () => {
      expect(await redriveTo('reject')).toMatchObject([
        { content: Buffer.of(0, 255, 1), properties: { messageId: 'job 1', headers: { tenant: 'acme' } } },
      ]);
    });

    test('is recognized when it dies again, and can be redriven once more', async () => {
      await eventually(async () =>
        expect(await idsOf(`${IS_LETTER} and state = 'dead' and cycle = 1`)).toHaveLength(1),
      );
      expect(await idsOf(IS_LETTER)).toHaveLength(1);
      await redriveTo('ack');
    });
  });

  test('a token still works, and a revoked one does not', async () => {
    const read = (token: string) => call(web, 'GET', '/v0/audit', undefined, token);
    expect(await read(TOKENS.valid)).toMatchObject({ status: 200 });
    expect(await read(TOKENS.revoked)).toMatchObject({ status: 401, body: { code: 'TOKEN_REVOKED' } });
  });

  test('the copy catches up on unpublished changes, and follows new ones', async () => {
    await queryOnce(accounts.source, `update people set name = 'Renamed' where id = 4`);
    await eventually(async () =>
      expect(await accounts.query('select * from people order by id')).toEqual([
        { id: 1, name: 'Person 1', credit: '10.00' },
        { id: 2, name: 'Person 2', credit: '0.50' },
        { id: 4, name: 'Renamed', credit: '40.00' },
        { id: 5, name: 'Zoë', credit: null },
      ]),
    );
  });

  if (release !== '1.3.0') {
    const untilEffects = (kind: string, numbers: number[]) =>
      eventually(async () => expect(await accounts.effects(kind)).toEqual(numbers.map((n) => `${kind} ${n}`)));
    const client = { query: (text: string, values: unknown[]) => accounts.query(text, values) };

    test('a long job that was running starts over, and the waiting ones follow by priority', async () => {
      await untilEffects('report', [9, 3, 2, 1]);
    });

    test('a schedule remembers its last run, and can run again', async () => {
      const [last] = await idsOf(`kind = 'digest'`);
      expect(await accounts.query('select last_id from ingestion.schedules')).toEqual([{ last_id: last }]);
      await post('/v0/schedules/digest/run');
      await untilEffects('digest', [1, 1]);
    });

    test('a debounced message still waits, and a new one replaces it', async () => {
      await sendIn(client, accounts.jobs.index, { n: 3 });
      await eventually(async () => expect(await idsOf(`reason = 'replaced'`)).toHaveLength(2));
      await runNow(`kind = 'index' and state = 'waiting'`);
      await untilEffects('index', [3]);
    });

    test('the keys of sendIn stay taken, except for the canceled one, and its delayed and dead messages can run', async () => {
      for (const key of ['stored', 'delayed', 'canceled'])
        await sendIn(client, accounts.jobs.reminder, { n: 5 }, { key });
      await untilEffects('reminder', [1, 5]);
      await runNow(`kind = 'reminder' and state = 'waiting'`);
      await untilEffects('reminder', [1, 5, 2]);
      await redrive(`kind = 'reminder'`);
      await untilEffects('reminder', [1, 5, 2, 4]);
      await untilEffects('failed reminder', [4]);
    });

    test('a job that waited for a consumer with its kind runs', async () => {
      await untilEffects('survey', [1]);
    });
  }

  test('the books balance', async () => {
    await eventually(async () => {
      const { body } = await call(web, 'GET', '/v0/balance', undefined, TOKENS.valid);
      expect(body).toMatchObject({ quiet: true, balanced: true });
      expect(body).toHaveProperty(
        'sources',
        expect.arrayContaining([expect.objectContaining({ source: 'crm', rows: 8, difference: 0 })]),
      );
    });
  });
});
