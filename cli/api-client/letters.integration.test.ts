import { describe, expect, onTestFinished, test } from 'vitest';
import { EXIT } from './client.ts';
import { registerCommands } from '../../apis/web/dead-letters/commands.ts';
import { registerDeadLetters } from '../../apis/web/dead-letters/dead-letters.ts';
import {
  createDeskWithLetters,
  kinds,
  lanes,
  openGuard,
  serve,
  silent,
} from '../../apis/web/dead-letters/letters.fixture.ts';
import { registerOperations } from '../../apis/web/dead-letters/operations.ts';
import { countUnknownFates } from '../../db/destination/dead-letters/fates.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { installedBroker } from '../../test/harness/vhosts.ts';
import { changeLetters } from './changes.ts';
import { exportLetters, listCauses, listLetters, showLetter } from './letters.ts';
import { changeOperation, listOperations, showOperation } from './operations.ts';
import { runAction } from './terminal.fixture.ts';
import type { Terminal } from './terminal.ts';

/** Serves the routes of dead letters. The test plays the consumer. */
async function setUp() {
  const desk = await createDeskWithLetters(installedBroker());
  onTestFinished(() => desk.stop());
  const { pool } = desk;
  const services = {
    ...{ kinds, lanes, pool, deskPool: pool, guard: openGuard, logger: silent, maxAttempts: 5, attemptLogTtl: 600_000 },
    queues: { readyIn: () => Promise.resolve(0) },
    attemptLog: { attemptsOf: () => Promise.resolve([]) },
  };
  const { app } = await serve((server) => {
    registerDeadLetters(server, services);
    registerCommands(server, services);
    registerOperations(server, services);
  });
  // A connection that the server closes while the client stalls would fail the next request.
  app.server.keepAliveTimeout = 0;
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  const run = (action: (terminal: Terminal) => Promise<number>, json = false) => runAction(url, action, json);
  async function notesOf(action: (terminal: Terminal) => Promise<number>) {
    let notes = '';
    await runAction(url, action, false, {}, (text) => (notes = text));
    return notes;
  }
  return { desk, run, notesOf, app };
}

test('a dry run prints the flag with which the command takes only the letters that it has counted', async () => {
  const { desk, run } = await setUp();
  await desk.addLetters(2);
  desk.start();
  const discard = (options: object) =>
    run((terminal) => changeLetters(terminal, 'discard', [], { kind: 'order', comment: 'test data', ...options }));
  const [, preview] = /--preview (\S+)/.exec((await discard({ dryRun: true })).text) ?? [];
  const [later] = await desk.addLetters(1);
  expect((await discard({ preview, wait: true })).code).toBe(EXIT.ok);
  expect(await desk.query(`select message_id as id from messages where state = 'dead'`)).toEqual([{ id: later }]);
});

test('a canary stops while the cause remains, and the exit code tells that from success', async () => {
  const { desk, run } = await setUp();
  await desk.addLetters(3, { error: 'the provider is closed' });
  await desk.addLetters(2, { error: 'the provider has moved' });
  desk.start();
  const redrive = (options: object, json = false) =>
    run((terminal) => changeLetters(terminal, 'redrive', [], options), json);
  const consume = async (count: number, state: 'stored' | 'dead') => {
    const ids = await eventually(async () => {
      const rows = await desk.query<{ id: string }>(`select message_id as id from messages where state = 'waiting'`);
      expect(rows).toHaveLength(count);
      return rows.map(({ id }) => id);
    });
    await desk.settle(ids, state, 'the provider is closed');
  };

  await expect(redrive({})).rejects.toThrow('or --all');
  await expect(redrive({ cause: 'provider' })).rejects.toThrow(/matches 2 causes.*is closed.*has moved/s);
  await expect(redrive({ cause: 'timeout' })).rejects.toThrow('matches no cause');
  await expect(run((terminal) => changeLetters(terminal, 'discard', [], { all: true }))).rejects.toThrow('--comment');
  const { text: causes } = await run((terminal) => listCauses(terminal, { limit: 1 }));
  const [, cause] = /^(\w{8}) +3 /m.exec(causes) ?? [];
  expect((await redrive({ cause, dryRun: true })).text).toContain('This would redrive 3 letters');
  expect(await desk.query('select from operations')).toEqual([]);

  const [stopped] = await Promise.all([redrive({ cause: 'CLOSED', canary: 0, wait: true }), consume(1, 'dead')]);
  expect(stopped.code).toBe(EXIT.wrong);
  expect(stopped.text).toMatch(/STOPPED by the canary: 1 of 1 message died again.\s+the provider is closed/);
  const [, id = ''] = /operations cancel (\S+)/.exec(stopped.text) ?? [];
  expect((await run((terminal) => changeOperation(terminal, 'cancel', id, {}))).code).toBe(EXIT.ok);

  const [done] = await Promise.all([redrive({ cause, wait: true }, true), consume(3, 'stored')]);
  expect(done.code).toBe(EXIT.ok);
  expect(JSON.parse(done.text)).toMatchObject({ state: 'done', messages: { total: 3, stored: 3 } });
  expect((await redrive({ cause: 'moved', wait: true, timeout: 1 })).code).toBe(EXIT.inProgress);
});

test('an export has every letter once, with its exact body', async () => {
  const { desk, run } = await setUp();
  const add = (count: number, body: string | Buffer) => desk.addLetters(count, { body: () => Buffer.from(body) });
  const huge = `"${'h'.repeat(2_000_000)}"`;
  const many = await add(1_001, '{}');
  // Together they are too large for one page.
  const large = await add(6, `"${'l'.repeat(1_000_000)}"`);
  const [digits = ''] = await add(1, '{"id": 12345678901234567890123,\n"price": 1.10}');
  const [binary = ''] = await add(1, Buffer.from([0xff, 0, 0x1b]));
  const [downloaded = ''] = await add(1, huge);

  const lines = (await run((terminal) => exportLetters(terminal, [], {}))).text.trimEnd().split('\n');
  const byId = new Map(lines.map((line) => [(JSON.parse(line) as { message_id: string }).message_id, line]));
  expect(lines).toHaveLength(byId.size);
  expect([...byId.keys()].sort()).toEqual([...many, ...large, digits, binary, downloaded].sort());
  expect(large.filter((id) => !byId.get(id)?.includes('l'.repeat(1_000_000)))).toEqual([]);
  expect(byId.get(digits)).toContain('"body":{"id": 12345678901234567890123, "price": 1.10}}');
  expect(byId.get(binary)).toContain('"body_base64":"/wAb"}');
  expect(byId.get(downloaded)?.endsWith(`"body":${huge}}`)).toBe(true);
  expect((await run((terminal) => exportLetters(terminal, [binary], {}))).text).toBe(`${byId.get(binary) ?? ''}\n`);
});

describe('letters that come back without another death', () => {
  const NO_QUEUE = 'its headers do not name its queue';
  const WAS_DOWN = 'queue billing.dlq was down';

  async function setUpRedrive(count: number) {
    const { desk, run, notesOf, app } = await setUp();
    const ids = await desk.addLetters(count);
    desk.start();
    const untilTaken = (some: readonly string[]) =>
      eventually(async () =>
        expect(
          await desk.query(`select from messages where state = 'waiting' and message_id = any ($1)`, [some]),
        ).toHaveLength(some.length),
      );
    const redrive = (options: object) =>
      run((terminal) => changeLetters(terminal, 'redrive', [], { all: true, wait: true, ...options }));
    const get = async (url: string) => (await app.inject({ url })).json<Record<string, unknown>>();
    const operation = async () => (await desk.query<{ id: string }>('select id from operations'))[0]?.id ?? '';
    return { desk, run, notesOf, ids, untilTaken, redrive, get, operation };
  }

  /** Redrives four letters. Two are not sent, one has an unknown fate, and one dies again. */
  async function redriveFour() {
    const system = await setUpRedrive(4);
    const { desk, ids } = system;
    const redriving = system.redrive({});
    await system.untilTaken(ids);
    await desk.failSends(ids.slice(0, 2), 'not_sent', NO_QUEUE);
    await desk.failSends(ids.slice(2, 3), 'unknown', WAS_DOWN);
    await desk.settle(ids.slice(3), 'dead');
    return { ...system, result: await redriving };
  }

  test('a redrive counts them apart from those that died again, and fails', async () => {
    const { result, run } = await redriveFour();
    expect(result.code).toBe(EXIT.wrong);
    expect(result.text).toContain(
      '1 message died again, and 2 messages could not be sent, and the fate of 1 message is unknown.\n' +
        `  2 not sent: ${NO_QUEUE}\n  1 of unknown fate: ${WAS_DOWN}\n`,
    );
    const { text } = await run((terminal) => listOperations(terminal, { limit: 1 }));
    expect(text).toContain('1 dead again, 2 not sent, 1 of unknown fate');
  });

  test('an operation says how many of its letters a crash may have sent twice', async () => {
    const { desk, run, operation, ids } = await redriveFour();
    const id = await operation();
    const show = async () => (await run((terminal) => showOperation(terminal, id, {}))).text;
    await desk.query(`update operations set queues = '{billing}'`);
    expect(await show()).not.toContain('repeats');
    await desk.query('update letter_sends set repeats = 3 where message_id = any ($1)', [ids.slice(1, 3)]);
    expect(await show()).toMatch(/^repeats +after a crash, the service may have received 2 letters twice$/m);
  });

  test('dead_again includes them, because released commands would otherwise wait for them forever', async () => {
    const { get, operation } = await redriveFour();
    expect(await get(`/v0/operations/${await operation()}`)).toMatchObject({
      messages: { sent: 4, stored: 0, dead_again: 4, not_sent: 2, unknown: 1 },
    });
  });

  test("an operation's messages can be listed by their fate", async () => {
    const { get, operation, ids } = await redriveFour();
    const inState = async (state: string) =>
      (await get(`/v0/operations/${await operation()}/messages?state=${state}`)).messages;
    expect(await inState('unknown')).toMatchObject([{ message_id: ids[2], why: WAS_DOWN }]);
    expect(await inState('not_sent')).toHaveLength(2);
    expect(await inState('dead_again')).toMatchObject([{ message_id: ids[3] }]);
  });

  test('a canary names the outcomes of only the step that has stopped it', async () => {
    const { desk, run, ids, untilTaken, redrive, operation } = await setUpRedrive(12);
    const first = redrive({ canary: 0 });
    await untilTaken(ids.slice(0, 1));
    await desk.failSends(ids.slice(0, 1), 'not_sent', NO_QUEUE);
    expect((await first).text).toContain(`canary: 1 of 1 message could not be sent.\n  1 not sent: ${NO_QUEUE}\nFix`);

    const id = await operation();
    const second = run((terminal) => changeOperation(terminal, 'resume', id, { wait: true }));
    await untilTaken(ids.slice(1, 11));
    await desk.failSends(ids.slice(1, 2), 'unknown', WAS_DOWN);
    await desk.settle(ids.slice(2, 3), 'dead', 'no such tariff');
    await desk.settle(ids.slice(3, 11), 'stored');
    expect((await second).text).toContain(
      'canary: 1 of 10 messages died again, and the fate of 1 of 10 messages is unknown.\n' +
        `  no such tariff\n  1 of unknown fate: ${WAS_DOWN}\nTo list`,
    );
  });

  test('list, show and export keep the error apart from our reasons', async () => {
    const { desk, run, ids } = await redriveFour();
    const id = ids[2] ?? '';
    await desk.query(`update messages set not_retried = 'imported' where message_id = $1`, [id]);
    expect((await run((terminal) => listLetters(terminal, [], { fate: 'unknown', limit: 9 }))).text).toMatch(
      /^ID.*\n.* fate unknown .* the shop is closed +not retried: it was imported; fate unknown: queue billing.dlq was down\n$/,
    );
    expect((await run((terminal) => showLetter(terminal, id, {}))).text).toMatch(
      /^error +the shop is closed\nnot retried +it was imported\nfate unknown +queue billing.dlq was down$/m,
    );
    expect(JSON.parse((await run((terminal) => exportLetters(terminal, [ids[0] ?? ''], {}))).text)).toMatchObject({
      error_message: 'the shop is closed',
      fate: { state: 'not_sent', why: NO_QUEUE },
      times_sent: 0,
    });
  });

  test('an operation on a fate takes only those letters, and records its filter', async () => {
    const { desk, run } = await redriveFour();
    await run((terminal) => changeLetters(terminal, 'discard', [], { fate: 'unknown', comment: 'done', wait: true }));
    expect(await desk.query(`select filter, taken from operations where act = 'discard'`)).toEqual([
      { filter: { fate: 'unknown' }, taken: 1 },
    ]);
  });

  test('a redrive by filter and its dry run say how many letters of unknown fate they leave out', async () => {
    const { notesOf } = await redriveFour();
    for (const options of [{ dryRun: true }, { all: true }]) {
      const notes = await notesOf((terminal) => changeLetters(terminal, 'redrive', [], options));
      expect(notes).toContain('The redrive leaves out 1 letter of unknown fate');
    }
  });

  test('status counts a letter of unknown fate only until its next redrive', async () => {
    const { desk, run, ids } = await redriveFour();
    expect(await countUnknownFates(desk.pool)).toMatchObject([{ queue: 'billing', letters: 1, why: WAS_DOWN }]);
    await run((terminal) => changeLetters(terminal, 'redrive', [], { fate: 'unknown' }));
    await eventually(async () => expect(await countUnknownFates(desk.pool)).toEqual([]));
    await desk.settle(ids.slice(2, 3), 'dead');
    expect(await countUnknownFates(desk.pool)).toEqual([]);
  });
});
