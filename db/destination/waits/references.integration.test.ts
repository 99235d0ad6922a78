import { expect, test } from 'vitest';
import { defineKind, InvalidMessageError, outcome, sendIn, Type, waitFor, type WaitResult } from '../../../index.ts';
import type { AnyKind } from '../../../messages/message-kind.ts';
import { hashOfRules } from '../../../messages/result.ts';
import { eventually, LONGEST_WAIT } from '../../../test/harness/eventually.ts';
import { createStage } from '../../../test/schedules/schedules.fixture.ts';
import { eraseMessages } from '../erasure/erase.ts';
import { expireKept, maskResults } from '../messages/kept.ts';

const keep = { result: '1d' };
const EMAIL = 'lotte@example.com';
const RESULT = { email: EMAIL, phone: '555-0100', isValid: true };
const address = defineKind({
  ...{ name: 'address', data: Type.Object({ fails: Type.Boolean() }), keep },
  handle({ fails }) {
    if (fails) throw new InvalidMessageError(`no mailbox ${EMAIL}`);
    return RESULT;
  },
});
const data = Type.Object({ ids: Type.Array(Type.String()) });
const wait = ({ ids }: { ids: string[] }) => waitFor(ids, { timeout: '1d', onDead: 'pass' });
const campaign = defineKind({ name: 'campaign', data, keep, steps: { wait } });
const returning = (name: string, pick: (result: WaitResult) => unknown) =>
  defineKind({ name, data, keep, steps: { wait, pick: (_, { results }) => pick(results.wait as WaitResult) } });

async function open(...kinds: AnyKind[]) {
  const { pool, consumer, column } = await createStage();
  const running = await consumer([address, campaign, ...kinds]);
  const [good = '', bad = ''] = await sendIn(pool, address, [{ fails: false }, { fails: true }]);
  const by = { actor: 'test', comment: '' };
  return {
    ...{ pool, column, running, good, bad },
    run: async (kind: AnyKind, ...ids: string[]) =>
      (await outcome(pool, await sendIn(pool, kind as typeof campaign, { ids }), { wait: `${LONGEST_WAIT}ms` })).id,
    read: async (id: string) => (await outcome(pool, id)).result,
    erase: (...messageIds: string[]) =>
      eraseMessages(pool, { messageIds, orphans: [], backlogged: [], withFollowUps: false, by }),
    rowsWithEmail: (table: string) => column(`select kind from ingestion.${table} t where t::text like '%${EMAIL}%'`),
  };
}

test('an erasure reaches the outcomes in the results of parents and grandparents', async () => {
  const report = returning('report', ({ outcomes }) => ({ last: outcomes.toReversed() }));
  const { good, bad, run, read, erase, rowsWithEmail } = await open(report);
  const parent = await run(campaign, good, bad);
  const top = await run(report, good, parent);
  const outcomes = [
    {
      id: good,
      kind: 'address',
      state: 'stored',
      attempt: 1,
      progress: null,
      dueAt: null,
      result: RESULT,
      error: null,
    },
    expect.objectContaining({ id: bad, state: 'dead', result: null, error: `no mailbox ${EMAIL}` }) as object,
  ];
  expect(await read(parent)).toEqual({ timedOut: false, outcomes });
  expect(await read(top)).toMatchObject({ last: [{ result: { outcomes } }, { result: RESULT }] });
  expect(await rowsWithEmail('results')).toEqual(['address']);

  await erase(good, bad);
  expect(await rowsWithEmail('jobs')).toEqual([]);
  expect(await read(parent)).toMatchObject({
    outcomes: [{ result: null, resultNotKept: 'erased' }, { state: 'dead' }],
  });
});

test('a later hide of either kind and the expiry of the child reach the result of a parent', async () => {
  const { pool, running, column, good, run, read } = await open();
  const parent = await run(campaign, good);
  await eventually(async () => expect(await column('table ingestion.awaited')).toEqual([]));
  await running.stop();
  const hide = (kind: AnyKind, field: string) =>
    maskResults(pool, { kind: kind.name, hidden: hashOfRules(kind) }, { ...kind, hide: [field] });
  await hide(campaign, 'phone');
  await hide(address, 'email');
  expect(await read(parent)).toMatchObject({
    outcomes: [{ result: { email: '[hidden]', phone: '[hidden]', isValid: true } }],
  });
  expect(await read(good)).toEqual({ ...RESULT, email: '[hidden]' });
  await expireKept(pool, { kind: 'address', part: 'result', hidden: hashOfRules({ hide: ['email'] }) }, 0);
  expect(await read(parent)).toMatchObject({ outcomes: [{ state: 'stored', result: null }] });
});

test('an outcome that a step has changed is its own result, which an erasure of the child leaves alone', async () => {
  const changing = returning('changing', ({ outcomes }) => outcomes.map((one) => ({ ...one, result: 'mine' })));
  const { good, run, read, erase } = await open(changing);
  const changed = await run(changing, good);
  await erase(good);
  expect(await read(changed)).toMatchObject([{ result: 'mine' }]);
});

test('an erasure clears the key that a wait has saved, even if its event has not arrived', async () => {
  const steps = { wait: () => waitFor([{ kind: address, key: EMAIL }], { timeout: '1d' }) };
  const patient = defineKind({ name: 'patient', data, steps });
  const { pool, erase, rowsWithEmail } = await open(patient);
  await sendIn(pool, patient, { ids: [] });
  await eventually(async () => expect(await rowsWithEmail('awaited')).toContain('address'));
  await erase((await outcome(pool, { kind: address, key: EMAIL })).id);
  expect(await rowsWithEmail('awaited')).toEqual([]);
});
