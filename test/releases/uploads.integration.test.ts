import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { outcome, sendIn } from '../../index.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually, LONGEST_WAIT } from '../harness/eventually.ts';
import { call } from '../harness/system.ts';
import { runTasks } from '../harness/tasks.ts';
import { releasesWith } from './released-files.ts';
import { readDump } from './restore.ts';
import { createUploads } from './uploads.ts';

const APPROVAL = { by: 'Zoë', pin: '[hidden]' };
const FROM_SPLIT = ['split', '1', '2', 'rest', 'finish'];

// `dump-uploads.ts` shows what the dumps contain. The tests of a release share one restored system.
describe.each(releasesWith('uploads.sql'))('in a restored project of release %s without a broker', (release) => {
  let uploads: Awaited<ReturnType<typeof createUploads>>;
  let ask: (path: string, body?: object) => Promise<unknown>;

  beforeAll(async () => {
    uploads = await createUploads();
    await uploads.client.query(readDump(release).sql('uploads'));
    const { web } = await uploads.start();
    const { token } = await logIn(web);
    ask = async (path, body) => (await call(web, body ? 'POST' : 'GET', path, body, token)).body;
  });
  afterAll(() => uploads.remove());

  const find = (key: string, options = {}) => outcome(uploads.client, { kind: uploads.upload, key }, options);
  /** Waits for the result of an upload, and expects that exactly these steps and children have run since the restore. */
  async function expectFinished(key: string, runs: string[], approval: unknown = APPROVAL) {
    const result = [approval, ...[1, 2].map((n) => `${key.toUpperCase()} ${n}`)];
    expect(await find(key, { wait: `${LONGEST_WAIT}ms` })).toMatchObject({ state: 'stored', result });
    expect(uploads.runs.filter((run) => run.startsWith(key)).sort()).toEqual(runs.map((run) => `${key} ${run}`).sort());
  }
  async function endWait(key: string) {
    const { id, state } = await find(key);
    expect(state).toBe('waiting');
    await ask(`/v0/messages/${id}/run`, {});
  }

  test('a finished job keeps its result, its data and its attempts', async () => {
    await expectFinished('done', []);
    const details = await ask(`/v0/messages/${(await find('done')).id}?content=true`);
    expect(details).toMatchObject({ history: 'complete', data: { text: expect.stringContaining('"done"') as string } });
  });

  test('an open wait ends when its event arrives', async () => {
    expect(await find('open')).toMatchObject({ state: 'waiting' });
    await sendIn(uploads.client, uploads.approval, { by: 'Ana', pin: 'pin-0815' }, { key: 'open' });
    await expectFinished('open', FROM_SPLIT, { ...APPROVAL, by: 'Ana' });
  });

  test('an open wait can end without its event', async () => {
    await endWait('expiring');
    await expectFinished('expiring', FROM_SPLIT, 'unknown');
  });

  test('an event and a job that no consumer had seen find their counterparts', async () => {
    await expectFinished('approved', FROM_SPLIT);
    await expectFinished('early', ['review', ...FROM_SPLIT]);
  });

  test('a dead child holds its parent until it is redriven, and its sibling does not run again', async () => {
    expect(await find('held')).toMatchObject({ state: 'waiting', progress: 0.5 });
    await ask('/v0/dead-letters/redrive', { selection: { filter: {} } });
    await expectFinished('held', ['2', 'rest', 'finish']);
  });

  test('a sleeping job continues with the outcomes of its earlier waits', async () => {
    await endWait('asleep');
    await expectFinished('asleep', ['finish']);
  });

  test('a job that was canceled while it waited stays canceled', async () => {
    expect(await find('canceled')).toMatchObject({ state: 'discarded', reason: 'canceled' });
  });

  test('the history adds new attempts to the stored ones, and the books balance', async () => {
    await eventually(async () => expect(await ask('/v0/balance')).toMatchObject({ quiet: true, balanced: true }));
    await runTasks('history');
    expect(await ask('/v0/history?kind=contact')).toMatchObject({ last_24h: { succeeded: 14, failed: 1, dead: 1 } });
  });
});
