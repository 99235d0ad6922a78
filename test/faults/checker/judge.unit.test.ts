import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { condensed, decimal } from './content.ts';
import type { DeviationKind } from './deviation.ts';
import type { AttemptRecord, Evidence, Message } from './evidence.ts';
import { expectationOf, processingTimesOf } from './expectation.ts';
import { judge, type Look } from './judge.ts';
import { messageIdOf } from './message-id.ts';
import { createTally, inBoth } from './tally.ts';

const RULES = { maxAttempts: 5, simulatedFailures: true };
const NOW = Date.parse('2026-01-02T00:00:00Z');
const TTL = 600_000;
/** Milliseconds between two attempts. Long enough for some records to have expired. */
const PACE = 100_000;
const LOOK: Look = {
  settled: false,
  maxAttempts: RULES.maxAttempts,
  logExpiredBefore: NOW - TTL,
  recordsUnderWay: false,
  lettersSeen: true,
};

/** A source row and the history of its message. */
interface Story {
  id: number;
  product: string;
  price: string;
  securityCheck: boolean;
  published: boolean;
  /** True if the destination has the message. */
  arrived: boolean;
  /** Milliseconds between its arrival there and `NOW`. */
  age: number;
  /** The operator's reaction to each death. */
  acts: ('redrive' | 'edit' | 'discard')[];
  /** The number of remaining attempts in the last cycle. */
  toCome: number;
}

/** The contents of all stores for a message without deviations. */
function evidenceOf({ published, arrived, age, acts, toCome, ...order }: Story): Evidence {
  const origin = { system: 'system_1', database: 'db', schema: 'public', table: 'orders' };
  const created = { ...order, ...origin, id: String(order.id), createdAt: '2026-01-01T00:00:00.000001Z' };
  const row = { ...created, messageId: messageIdOf('0b5f1c1e-0c9e-4a57-9d0e-6f1a6e6b4c11', created) };
  const processingTimes = processingTimesOf(row, RULES);
  const content = { ...row, product: condensed(order.product), price: decimal(order.price), processingTimes };
  const expected = expectationOf(row, RULES);
  const evidence: Evidence = {
    messageId: row.messageId,
    row: { content, published, expected },
    ...{ message: undefined, order: undefined, hasOtherRow: false, redrives: [], letters: [], records: [] },
  };
  if (!arrived) return evidence;

  let time = NOW - age;
  let body = content;
  let { end, attempts } = expected;
  for (let cycle = 0; ; cycle += 1) {
    const act = end === 'stored' ? undefined : acts[cycle];
    const isSentAgain = act === 'redrive' || act === 'edit';
    const attempt = isSentAgain ? attempts : Math.max(cycle === 0 ? 1 : 0, attempts - toCome);
    for (let n = 1; n <= attempt; n += 1) {
      time += PACE;
      const outcome = n < attempts ? 'retrying' : end === 'stored' ? 'succeeded' : 'dead';
      const hasFailed = outcome !== 'succeeded';
      const record = { cycle, attempt: n, outcome, step: undefined, hasFailed, processedAt: time, isConsistent: true };
      // Older records have expired.
      if (time > LOOK.logExpiredBefore) evidence.records.push({ ...record, processingTimes: body.processingTimes });
    }
    const state =
      attempt < attempts ? 'waiting' : end === 'stored' ? 'stored' : act === 'discard' ? 'discarded' : 'dead';
    const died = state === 'dead' || state === 'discarded';
    if (died) evidence.letters.push({ cycle, attempt, reason: end, bodyHash: body.price });
    if (!isSentAgain) {
      if (state === 'stored') evidence.order = body;
      evidence.message = {
        ...{ cycle, attempt, state, body, bodyHash: body.price, kind: 'order', source: 'system_1', deaths: 0 },
        ...{ isTableRead: true, isVersioned: false, hasFailed: state !== 'stored', reason: died ? end : null },
        ...{ firstSeenAt: NOW - age + PACE, settledAt: time },
      };
      return evidence;
    }
    evidence.redrives.push({ cycle, attempt, diedAt: time, at: time + PACE / 2, edited: act === 'edit' });
    if (act === 'edit') {
      body = { ...content, price: '1.5', processingTimes: 1 };
      ({ end, attempts } = { end: 'stored', attempts: 1 });
    }
  }
}

const anyStory = fc.record<Story>({
  id: fc.nat(),
  product: fc.oneof(
    { arbitrary: fc.string({ minLength: 1 }), weight: 5 },
    fc.constantFrom('', '\u00a0', 'x'.repeat(5_000)),
  ),
  price: fc.oneof(
    { arbitrary: fc.integer({ min: 1, max: 99_999 }).map((cents) => (cents / 100).toFixed(2)), weight: 5 },
    fc.constantFrom('0', '-1.00', 'NaN', '1.234', '999999999999.99', '1000000000000.00'),
  ),
  securityCheck: fc.boolean(),
  published: fc.boolean(),
  arrived: fc.boolean(),
  age: fc.integer({ min: 0, max: 3 * TTL }),
  acts: fc.array(fc.constantFrom('redrive', 'edit', 'discard'), { maxLength: 3 }),
  toCome: fc.nat(3),
});

test('a correctly processed message has no deviations and exactly one state', () => {
  fc.assert(
    fc.property(anyStory, (story) => {
      const evidence = evidenceOf(story);
      const { tally, add } = createTally(['system_1']);
      add(evidence, judge(evidence, LOOK));
      expect(tally.deviations).toEqual({});
      const place = evidence.message?.state ?? (story.published ? 'in_flight' : 'unpublished');
      expect(tally.sources.system_1).toMatchObject({ rows: 1, lost: 0, [place]: 1 });
      const isSettled = place !== 'waiting' && place !== 'in_flight';
      expect(judge(evidence, { ...LOOK, settled: true }).deviations.length === 0).toBe(isSettled);
    }),
    { numRuns: 500 },
  );
});

const LAMP: Story = {
  ...{ id: 1, product: 'Lamp', price: '12.50', securityCheck: true },
  ...{ published: true, arrived: true, age: 0, acts: [], toCome: 0 },
};
/** A row that succeeds at its third attempt. */
const THIRD = (() => {
  for (let id = 1; ; id += 1) if (evidenceOf({ ...LAMP, id }).message?.attempt === 3) return { ...LAMP, id };
})();
const stored = evidenceOf(THIRD);
const waiting = evidenceOf({ ...THIRD, toCome: 1 });

test('a newer version of a row begins a new cycle, and a deletion ends it', () => {
  const records = [...stored.records, ...stored.records.map((record) => ({ ...record, cycle: 1 }))];
  const foundIn = (isVersioned: boolean, more: object = {}, evidence: object = {}) => {
    const message = { ...(stored.message as Message), cycle: 1, isVersioned, ...more };
    return judge({ ...stored, message, records, ...evidence }, LOOK).deviations.map(({ kind }) => kind);
  };
  expect(foundIn(true)).toEqual([]);
  expect(foundIn(false)).toContain('wrong_attempt');
  expect(foundIn(true, { state: 'deleted' }, { row: undefined })).toEqual([]);
  expect(foundIn(true, { state: 'deleted' })).toEqual(['lost']);
});
const queued = evidenceOf({ ...THIRD, arrived: false });
const dead = evidenceOf({ ...LAMP, securityCheck: false });
const discarded = evidenceOf({ ...LAMP, securityCheck: false, acts: ['discard'] });
const redriven = evidenceOf({ ...LAMP, securityCheck: false, acts: ['redrive'] });
const edited = evidenceOf({ ...LAMP, securityCheck: false, acts: ['edit'] });

const unknown = { message: undefined, order: undefined };
const withMessage = (evidence: Evidence, more: Partial<Message>): Evidence => ({
  ...evidence,
  message: evidence.message && { ...evidence.message, ...more },
});
const withRecord = (evidence: Evidence, at: number, more: Partial<AttemptRecord>): Evidence => ({
  ...evidence,
  records: evidence.records.map((record, index) => (index === at ? { ...record, ...more } : record)),
});
const withoutRecord = (evidence: Evidence, at: number): Evidence => ({
  ...evidence,
  records: evidence.records.toSpliced(at, 1),
});
const ownHandler = (evidence: Evidence): Evidence => ({
  ...evidence,
  row: evidence.row && {
    ...evidence.row,
    expected: undefined,
    content: { ...evidence.row.content, processingTimes: undefined },
  },
});

// See also `planted-faults.integration.test.ts`.
describe('a deviation is found:', () => {
  test.each<[string, Evidence, DeviationKind[]]>([
    ['only dlq_queue has the message', { ...dead, ...unknown, records: [] }, ['lost', 'dead_letter_of_nothing']],
    ['waiting after the last attempt', withMessage(waiting, { attempt: 3 }), ['wrong_attempt', 'attempt_missing']],
    ['an unreadable body', withMessage(waiting, { body: 'it is not JSON' }), ['wrong_content']],
    ['a missing body', withMessage(waiting, { body: undefined }), ['wrong_content']],
    ['a wrong source', withMessage(stored, { source: 'other' }), ['wrong_content']],
    ['a waiting message without a source row', { ...waiting, row: undefined }, ['no_source']],
    ['a record of a future cycle', withRecord(stored, 2, { cycle: 1 }), ['attempt_too_high', 'attempt_missing']],
    [
      'an additional attempt before a redrive',
      withRecord(redriven, 4, { attempt: 6 }),
      ['attempt_too_high', 'attempt_missing'],
    ],
    ['a stored message in dlq_queue', { ...stored, letters: dead.letters }, ['dead_letter_of_nothing']],
  ])('%s', (_, evidence, kinds) => {
    expect(judge(evidence, LOOK).deviations.map(({ kind }) => kind)).toEqual(kinds);
  });

  test('with --settled, missing and waiting messages', () => {
    const found = (evidence: Evidence) =>
      judge(evidence, { ...LOOK, settled: true }).deviations.map(({ kind }) => kind);
    expect(found(queued)).toEqual(['lost']);
    expect(found(waiting)).toEqual(['under_way']);
  });
});

describe('no deviation is reported for', () => {
  test.each<[string, Evidence, Partial<Look>?]>([
    [
      'a message that is stored before its source has recorded the position',
      { ...stored, row: stored.row && { ...stored.row, published: false } },
    ],
    ['a record that was written after the destination was read', { ...waiting, records: stored.records }],
    ['a dead letter without a source row', { ...dead, row: undefined }],
    [
      'a message of an unknown kind, whose rows are in another table',
      withMessage({ ...stored, order: undefined }, { kind: 'other', isTableRead: false }),
    ],
    [
      'another outcome with a custom handler',
      ownHandler(withMessage(withoutRecord(withRecord(stored, 1, { outcome: 'succeeded' }), 2), { attempt: 2 })),
    ],
    ['records that are still in the broker', { ...stored, records: [] }, { recordsUnderWay: true }],
    ['expired records', { ...stored, records: [] }, { logExpiredBefore: NOW + TTL }],
  ])('%s', (_, evidence, look) => {
    expect(judge(evidence, { ...LOOK, ...look }).deviations).toEqual([]);
  });

  test('a message that crashed its consumers, whatever its row says', () => {
    const died = { state: 'dead', reason: 'consumer_crashed', bodyHash: '' } as const;
    const evidence = withRecord(withMessage({ ...stored, order: undefined }, died), 2, { outcome: 'dead' });
    const letters = [{ cycle: 0, attempt: 3, reason: 'consumer_crashed', bodyHash: '' }];
    expect(judge({ ...evidence, letters }, LOOK).deviations).toEqual([]);
  });
});

type Step = [step: string, outcome: 'advanced' | 'succeeded' | 'retrying' | 'dead'];
/** A message with steps. Each element of `cycles` has the attempts of one cycle. */
function purchaseOf(state: 'stored' | 'waiting' | 'dead', ...cycles: Step[][]): Evidence {
  const records = cycles.flatMap((steps, cycle) =>
    steps.map(([step, outcome], index) => ({
      ...{ cycle, attempt: index + 1, step, outcome, hasFailed: outcome === 'retrying' || outcome === 'dead' },
      ...{ processedAt: NOW, processingTimes: undefined, isConsistent: true },
    })),
  );
  const ends = cycles.map((steps, cycle) => ({ cycle, attempt: steps.length }));
  const last = ends.pop() ?? { cycle: 0, attempt: 0 };
  const reason = state === 'dead' ? 'attempts_exhausted' : null;
  return {
    ...{ messageId: 'a purchase', row: undefined, order: undefined, hasOtherRow: state === 'stored', records },
    redrives: ends.map((end) => ({ ...end, diedAt: NOW, at: NOW, edited: false })),
    letters: reason ? [{ ...last, reason, bodyHash: '' }] : [],
    message: {
      ...{ ...last, state, reason, kind: 'purchase', isTableRead: true, isVersioned: false, source: 'storefront' },
      deaths: 0,
      ...{ hasFailed: records.at(-1)?.hasFailed ?? false, firstSeenAt: NOW, settledAt: NOW, body: '', bodyHash: '' },
    },
  };
}
const CHECKED: Step[] = [
  ['validate', 'advanced'],
  ['reserve', 'advanced'],
];
const PENDING = Array.from({ length: 9 }, (): Step => ['pay', 'advanced']);
const paid = purchaseOf('stored', [...CHECKED, ['pay', 'retrying'], ...PENDING, ['store', 'succeeded']]);

describe('of a message with steps', () => {
  test.each<[string, Evidence]>([
    ['a retried and a postponed step', paid],
    ['an early end', purchaseOf('stored', [...CHECKED.slice(0, 1), ['reserve', 'succeeded']])],
    ['a step that waits longer than there are attempts', purchaseOf('waiting', [...CHECKED, ...PENDING])],
    ['a failed step that waits for its retry', purchaseOf('waiting', [...CHECKED, ['pay', 'retrying']])],
    ['no attempt yet', purchaseOf('waiting', [])],
    ['an erasure between steps', withMessage(purchaseOf('waiting', CHECKED), { state: 'discarded', reason: 'erased' })],
    ['a dead letter', purchaseOf('dead', [...CHECKED, ['pay', 'dead']])],
    ['a redrive from the failed step', purchaseOf('stored', [...CHECKED, ['pay', 'dead']], [['pay', 'succeeded']])],
  ])('%s is correct', (_, evidence) => {
    expect(judge(evidence, LOOK).deviations).toEqual([]);
  });

  test.each<[string, Evidence, DeviationKind[]]>([
    ['a missing row', { ...paid, hasOtherRow: false }, ['lost']],
    ['a row of a dead letter', { ...purchaseOf('dead', [['pay', 'dead']]), hasOtherRow: true }, ['doubled']],
    ['a missing record', withoutRecord(paid, 1), ['attempt_missing']],
    ['a missing message', { ...paid, message: undefined }, ['lost']],
    ['an additional attempt', withMessage(paid, { attempt: 12 }), ['attempt_differs', 'attempt_too_high']],
    ['a finished step recorded as failed', withRecord(paid, 1, { outcome: 'retrying' }), ['attempt_differs']],
    ['a failed step recorded as finished', withRecord(paid, 2, { outcome: 'advanced' }), ['attempt_differs']],
    ['a last step that only advanced', withRecord(paid, 12, { outcome: 'advanced' }), ['attempt_differs']],
    ['a finished step that ran again', withRecord(paid, 12, { step: 'validate' }), ['attempt_differs']],
    [
      'a step that follows a failed one',
      purchaseOf('stored', [
        ['validate', 'retrying'],
        ['reserve', 'succeeded'],
      ]),
      ['attempt_differs'],
    ],
  ])('%s is found', (_, evidence, kinds) => {
    expect(judge(evidence, LOOK).deviations.map(({ kind }) => kind)).toEqual(kinds);
  });
});

test('scheduled, blocked and canceled messages are not under way, and have no attempts', () => {
  const kindsOf = (change: Partial<Message>, more: Partial<Evidence> = {}) =>
    judge({ ...withMessage(purchaseOf('waiting', []), change), ...more }, { ...LOOK, settled: true }).deviations.map(
      ({ kind }) => kind,
    );
  const canceled = { state: 'discarded', reason: 'canceled' } as const;
  expect(
    [{ waitsFor: 'its time' } as const, { waitsFor: 'a dead letter' } as const, canceled].flatMap((change) =>
      kindsOf(change),
    ),
  ).toEqual([]);
  expect(kindsOf({ cycle: 1, isInLine: true, waitsFor: 'its time' }), 'its key is used again').toEqual([]);
  expect(kindsOf({ waitsFor: null })).toEqual(['under_way']);
  expect(kindsOf(canceled, { records: paid.records.slice(0, 1) })).toEqual(['attempt_too_high']);
  expect(kindsOf(canceled, { letters: [{ cycle: 0, attempt: 0, reason: 'canceled', bodyHash: '' }] })).toEqual([
    'dead_letter_of_nothing',
  ]);
});

test('expired and missing records and obsolete copies are counted', () => {
  const none = { ...stored, records: [] };
  expect(judge(none, { ...LOOK, logExpiredBefore: NOW + TTL })).toMatchObject({ expired: 3, notYetRecorded: 0 });
  expect(judge(none, { ...LOOK, recordsUnderWay: true })).toMatchObject({ expired: 0, notYetRecorded: 3 });
  const copies = [dead, discarded, redriven, edited].map((evidence) => judge(evidence, LOOK).copies);
  expect(copies).toEqual([0, 1, 1, 1]);
  expect(judge({ ...dead, letters: [...dead.letters, ...dead.letters] }, LOOK).copies).toBe(1);
});

test('a deviation only counts if both checks find it', () => {
  const look = (...evidences: Evidence[]) => {
    const { tally, add } = createTally([]);
    for (const evidence of evidences) add(evidence, judge(evidence, LOOK));
    return tally.deviations;
  };
  const lost = { ...stored, order: undefined };
  const first = look(lost, { ...dead, letters: [] });
  expect(Object.keys(first)).toEqual(['lost', 'dead_letter_not_in_queue']);
  expect(inBoth(first, look(lost, dead))).toEqual({ lost: first.lost });
  expect(inBoth(first, {})).toEqual({});
});
