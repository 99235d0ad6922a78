import { randomUUID } from 'node:crypto';
import { describe, expect, onTestFinished, test } from 'vitest';
import { insertContent } from '../../../desk/store/rows.fixture.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { installedBroker } from '../../../test/harness/vhosts.ts';
import { ErrorAnswer } from '../../http/errors.ts';
import { registerCommands } from './commands.ts';
import { DryRunAnswer } from './dry-run.ts';
import { bodyOf, createDeskWithLetters, insertLetters, kinds, openGuard, serve } from './letters.fixture.ts';
import { Operation } from './operation-view.ts';
import { registerOperations } from './operations.ts';

async function setUp() {
  const desk = await createDeskWithLetters(installedBroker());
  onTestFinished(() => desk.stop());
  const { ask } = await serve((server) => {
    registerCommands(server, { kinds, deskPool: desk.pool, guard: openGuard });
    registerOperations(server, { kinds, pool: desk.pool, guard: openGuard });
  });
  desk.start();
  const request = (act: string, selection: object, more = {}) =>
    ['POST', `/v0/dead-letters/${act}`, { selection, ...(act === 'discard' && { reason: 'why' }), ...more }] as const;

  /** Resolves once the operation is done, with the IDs of the letters that it has changed. */
  async function run(act: string, selection: object) {
    const started = await ask(Operation, 202, ...request(act, selection));
    const { messages } = await eventually(async () => {
      // No sender runs here, and a redrive of other programs' letters lasts until they are sent.
      await desk.query(`update letter_sends set state = 'queued' where state = 'due'`);
      const operation = await ask(Operation, 200, 'GET', `/v0/operations/${started.id}`);
      expect(operation.state).toBe('done');
      return operation;
    });
    const acts = await desk.query<{ id: string }>('select message_id as id from acts where operation = $1', [
      started.id,
    ]);
    return { ...started, messages, ids: acts.map(({ id }) => id).sort() };
  }

  return {
    desk,
    run,
    /** A message that has died in a queue is another program's letter, whose content is in a table of its own. */
    addContent: (id: string) =>
      insertContent(
        desk.pool,
        { kind: 'order', queue: 'billing' },
        new Map([[id, Buffer.from(JSON.stringify(bodyOf(id)))]]),
      ),
    dryRun: (act: string, selection: object) => ask(DryRunAnswer, 200, ...request(act, selection, { dry_run: true })),
    refusal: (status: number, act: string, selection: object) => ask(ErrorAnswer, status, ...request(act, selection)),
  };
}

const ALL = { filter: {} };
const BY_FIELD = { filter: { where: ['body.order.price=2.50'] } };

describe('an operation with a preview', () => {
  test.each([
    ['redrive', ALL, 3],
    ['discard', ALL, 1_100],
    ['discard', BY_FIELD, 3],
  ])('leaves the letters that die after the count: %s %j, %i letters', async (act, selection, count) => {
    const { desk, dryRun, run } = await setUp();
    const ids = await desk.addLetters(count);
    const { preview } = await dryRun(act, selection);
    await desk.addLetters(2);
    const operation = await run(act, { ...selection, preview });
    expect(operation).toMatchObject({ ids: ids.sort(), messages: { total: count, sent: count, skipped: 0 } });
  });

  test.each([2, 1_100])(
    'leaves a letter that died before the count of %i, but was committed after it',
    async (count) => {
      const { desk, dryRun, run } = await setUp();
      const ids = await desk.addLetters(count);
      const slow = await desk.pool.connect();
      onTestFinished(() => slow.release());
      await slow.query('begin; set local search_path = ingestion');
      await insertLetters((text, values) => slow.query(text, values), [randomUUID()]);
      const { preview } = await dryRun('discard', ALL);
      await slow.query('commit');
      expect((await run('discard', { ...ALL, preview })).ids).toEqual(ids.sort());
    },
  );

  test.each(['dead', 'not_sent'])('skips a counted letter that was redriven and has returned as %s', async (how) => {
    const { desk, dryRun, run } = await setUp();
    const [returned = '', untouched] = await desk.addLetters(2);
    const { preview } = await dryRun('discard', ALL);
    await run('redrive', { message_ids: [returned] });
    await (how === 'dead' ? desk.settle([returned], 'dead') : desk.failSends([returned], 'not_sent', 'no queue'));
    const operation = await run('discard', { ...ALL, preview });
    expect(operation).toMatchObject({ ids: [untouched], messages: { total: 2, sent: 1, skipped: 1 } });
  });

  test('does not restore an older letter that was discarded after the count', async () => {
    const { desk, dryRun, run } = await setUp();
    const [older, newer] = await desk.addLetters(2);
    await run('discard', { message_ids: [newer] });
    const { preview } = await dryRun('restore', ALL);
    await run('discard', { message_ids: [older] });
    expect((await run('restore', { ...ALL, preview })).ids).toEqual([newer]);
  });

  test('leaves a letter among its IDs that was not dead at the count', async () => {
    const { desk, dryRun, run } = await setUp();
    const [running = '', dead] = await desk.addLetters(2);
    await run('redrive', { message_ids: [running] });
    const selection = { message_ids: [running, dead] };
    const { preview } = await dryRun('discard', selection);
    await desk.settle([running], 'dead');
    expect((await run('discard', { ...selection, preview })).ids).toEqual([dead]);
  });

  test('is refused the second time, although its letters are dead again', async () => {
    const { desk, dryRun, run, refusal } = await setUp();
    const ids = await desk.addLetters(2);
    const { preview } = await dryRun('redrive', ALL);
    await run('redrive', { ...ALL, preview });
    await desk.settle(ids, 'dead');
    expect((await refusal(400, 'redrive', { ...ALL, preview })).message).toContain('They have changed since');
  });

  test('is refused once a later dry run has deleted the preview of an earlier day', async () => {
    const { desk, dryRun, refusal } = await setUp();
    await desk.addLetters(1);
    const { preview } = await dryRun('discard', ALL);
    await desk.query(`update previews set counted_at = counted_at - interval '25 hours'`);
    await dryRun('discard', ALL);
    expect((await refusal(409, 'discard', { ...ALL, preview })).code).toBe('PREVIEW_UNKNOWN');
  });
});

describe('a letter of unknown fate', () => {
  async function setUpFates() {
    const system = await setUp();
    const [unknown = '', other] = await system.desk.addLetters(2);
    await system.run('redrive', { message_ids: [unknown] });
    await system.desk.failSends([unknown], 'unknown', 'its dead-letter queue was down');
    await system.addContent(unknown);
    return { ...system, unknown, other };
  }

  test.each([ALL, BY_FIELD, { filter: { q: 'thing' } }])(
    'is left out and counted by a redrive of %j',
    async (selection) => {
      const { dryRun, run, refusal, other } = await setUpFates();
      expect(await dryRun('redrive', selection)).toMatchObject({ count: 1, unknown_fates: 1 });
      expect(await run('redrive', selection)).toMatchObject({ ids: [other], unknown_fates: 1 });
      expect((await refusal(400, 'redrive', selection)).message).toContain('only matches 1 letter of unknown fate');
    },
  );

  test('is still left out after a discard and a restore', async () => {
    const { run, other } = await setUpFates();
    expect((await run('discard', ALL)).ids).toHaveLength(2);
    await run('restore', ALL);
    expect((await run('redrive', ALL)).ids).toEqual([other]);
  });

  test.each(['its ID', 'its fate', 'its fate and a field'])('is redriven by %s', async (by) => {
    const { run, unknown } = await setUpFates();
    const filter = { fate: 'unknown', ...(by.endsWith('field') && BY_FIELD.filter) };
    expect((await run('redrive', by === 'its ID' ? { message_ids: [unknown] } : { filter })).ids).toEqual([unknown]);
  });
});

test('an operation records its filter beside a search, but not the values that were searched for', async () => {
  const { desk, run, addContent } = await setUp();
  const [id = ''] = await desk.addLetters(1);
  await addContent(id);
  await desk.query(`update messages set died_in = 'billing', died_of = 'rejected'`);
  const { filter } = await run('discard', { filter: { queue: 'billing', q: 'thing', ...BY_FIELD.filter } });
  expect(filter).toEqual({ queue: 'billing', q: '…', where: ['body.order.price …'] });
  expect(await desk.query(`select detail -> 'filter' as filter from audit`)).toEqual([{ filter }]);
});
