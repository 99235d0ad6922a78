import { expect, onTestFinished, test } from 'vitest';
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
import { eventually } from '../../test/harness/eventually.ts';
import { installedBroker } from '../../test/harness/vhosts.ts';
import { changeLetters } from './changes.ts';
import { exportLetters, listCauses } from './letters.ts';
import { changeOperation } from './operations.ts';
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
  return { desk, run };
}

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
