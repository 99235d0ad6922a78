import { randomUUID } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { startOperation } from '../../../db/destination/dead-letters/commands.ts';
import { insertLetter } from '../../../desk/store/letters.fixture.ts';
import { findQueueIds } from '../../../desk/store/queues.ts';
import { kindsOf } from '../../../messages/message-kind.ts';
import { order as orderKind } from '../../../plugins/orders/kind.ts';
import { deadLettersOf } from '../../../plugins/desk/kind.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { installedBroker } from '../../../test/harness/vhosts.ts';
import { ErrorAnswer } from '../../http/errors.ts';
import { bodyOf, createDeskWithLetters, kinds, lanes, openGuard, serve, silent } from './letters.fixture.ts';
import { LetterGroupPage, LetterPage, LetterSummary, registerDeadLetters } from './dead-letters.ts';
import { LetterDetails } from './letter.ts';

const LETTERS = '/v0/dead-letters';

async function setUp(known = kinds) {
  const desk = await createDeskWithLetters(installedBroker());
  onTestFinished(() => desk.stop());
  const { ask } = await serve((app) =>
    registerDeadLetters(app, {
      kinds: known,
      lanes,
      ...{
        pool: desk.pool,
        deskPool: desk.pool,
        guard: openGuard,
        logger: silent,
        maxAttempts: 5,
        attemptLogTtl: 600_000,
      },
      attemptLog: { attemptsOf: () => Promise.resolve([]) },
      queues: { readyIn: () => Promise.resolve(20) },
    }),
  );
  return {
    desk,
    ask,
    letters: (query = '') => ask(LetterPage, 200, 'GET', `${LETTERS}?${query}`),
    groups: (query = '') => ask(LetterGroupPage, 200, 'GET', `${LETTERS}/groups?${query}`),
    details: (id: string) => ask(LetterDetails, 200, 'GET', `${LETTERS}/${id}`),
  };
}

test('dead letters are grouped by cause, filtered, paged and counted', async () => {
  const { desk, ask, letters, groups } = await setUp();
  const closed = [...(await desk.addLetters(5)), ...(await desk.addLetters(3, { source: 'system_2' }))];
  const tea: string[] = [];
  for (const n of [1, 2, 3, 4])
    tea.push(...(await desk.addLetters(1, { error: `price "${n}" of order ${n} is wrong`, title: `Green tea ${n}` })));
  const [broken = ''] = await desk.addLetters(1, { source: 'unknown', error: 'no JSON', title: '' });
  const all = [...closed, ...tea, broken];

  const first = await groups('limit=2');
  expect(first.groups).toMatchObject([
    {
      ...{ count: 8, cause: 'the shop is closed', reason: 'attempts_exhausted', error_kind: 'transient' },
      sources: [
        { source: 'system_1', count: 5 },
        { source: 'system_2', count: 3 },
      ],
      example: { message_id: closed.at(-1), title: 'a thing', error_message: 'the shop is closed' },
    },
    { count: 4, cause: 'price … of order # is wrong', example: { message_id: tea.at(-1) } },
  ]);
  const second = await groups(`limit=2&after=${first.next ?? ''}`);
  expect(second).toMatchObject({ groups: [{ count: 1, cause: 'no JSON' }], next: null });
  expect((await groups('source=system_2')).groups).toMatchObject([{ count: 3, sources: [{ source: 'system_2' }] }]);
  expect((await groups('title=TE%20gre')).groups).toMatchObject([{ count: 4 }]);

  const idsOf = async (query: string) => (await letters(query)).dead_letters.map((letter) => letter.message_id);
  for (const [order, expected] of [
    ['newest', all.toReversed()],
    ['oldest', all],
  ] as const) {
    const found: string[] = [];
    let next: string | null = '';
    while (next !== null) {
      const page: Awaited<ReturnType<typeof letters>> = await letters(
        `order=${order}&limit=5${next === '' ? '' : `&after=${next}`}`,
      );
      expect(page.dead_letters.length).toBeLessThanOrEqual(5);
      found.push(...page.dead_letters.map((letter) => letter.message_id));
      ({ next } = page);
    }
    expect(found).toEqual(expected);
  }
  const causeKey = first.groups[1]?.cause_key.toUpperCase() ?? '';
  expect(await idsOf(`cause_key=${causeKey}&title=tea&source=system_1&reason=attempts_exhausted`)).toEqual(
    tea.toReversed(),
  );
  const [, one = ''] = tea;
  expect(await letters(`message_id=${one.toUpperCase()}`)).toMatchObject({
    dead_letters: [{ message_id: one, state: 'dead', attempt: 5, cycle: 0, title: 'Green tea 2' }],
    next: null,
  });
  expect(await idsOf(`message_id=${one}&source=system_2`)).toEqual([]);

  await desk.query(`update messages set died_at = '2026-01-15T12:00:00.000001Z' where message_id = any ($1::uuid[])`, [
    tea.slice(0, 2),
  ]);
  await desk.query(`update messages set state = 'discarded', kind = 'invoice' where message_id = $1`, [broken]);
  expect(await idsOf('died_from=2026-01-15&died_before=2026-01-15T14:00:00%2B01:00')).toEqual(
    tea.slice(0, 2).sort().reverse(),
  );
  expect(await idsOf('died_before=2026-01-15T12:00:00Z')).toEqual([]);
  expect(await letters('died_from=2026-01-16&died_before=2026-01-15')).toMatchObject({
    dead_letters: [],
    hint: 'The period does not end after it begins, so it has no letters.',
  });
  expect((await groups('died_before=2026-01-16')).groups).toMatchObject([{ count: 2 }]);
  expect(await idsOf('state=discarded')).toEqual([broken]);
  expect(await idsOf('kind=invoice')).toEqual([broken]);
  expect((await groups('kind=order')).groups.map(({ count }) => count)).toEqual([8, 4]);
  expect((await groups('state=dead')).groups.map(({ count }) => count)).toEqual([8, 4]);
  expect(await ask(LetterSummary, 200, 'GET', `${LETTERS}/summary`)).toMatchObject({
    sources: [
      { source: 'system_1', dead: 9, discarded: 0 },
      { source: 'system_2', dead: 3, discarded: 0 },
      { source: 'unknown', dead: 0, discarded: 1 },
    ],
    kinds: [
      { kind: 'invoice', dead: 0, discarded: 1 },
      { kind: 'order', dead: 12, discarded: 0 },
    ],
    reasons: [{ reason: 'attempts_exhausted', dead: 12 }],
    queue: 20,
  });
});

test('a letter is shown with any kind of body and with its history, even after a redrive', async () => {
  const { desk, ask, details } = await setUp();
  const bodies = [Buffer.from([0xff, 0x00, 0x80]), Buffer.from(`\uFEFF🍵`), Buffer.from('🍵'.repeat(300_000))];
  const texts = [bodies[0]?.toString('base64'), '\uFEFF🍵', '🍵'.repeat(262_144)];
  for (const [at, body] of bodies.entries()) {
    const [id = ''] = await desk.addLetters(1, { body: () => body });
    const encoding = at === 0 ? 'base64' : 'utf8';
    expect((await details(id)).body).toEqual({ encoding, text: texts[at], bytes: body.length, cut: at === 2 });
  }

  const [id = ''] = await desk.addLetters(1);
  const shown = await details(id.toUpperCase());
  expect(shown).toMatchObject({ state: 'dead', type: 'order', reason: 'attempts_exhausted', history: [], attempt: 5 });
  expect(JSON.parse(shown.body?.text ?? '')).toEqual(bodyOf(id));
  await startOperation(desk.pool, {
    ...{
      act: 'redrive',
      selection: { scope: null, messageIds: [id] },
      actor: 'ada',
      comment: 'try',
      rate: null,
      maxDeadShare: null,
    },
  });
  desk.start();
  const history = [
    {
      ...{ action: 'redriven', actor: 'ada', comment: 'try', body_before: null, body_after: null },
      before: { cycle: 0, attempt: 5, error_message: 'the shop is closed' },
    },
  ];
  await eventually(async () =>
    expect(await details(id)).toMatchObject({
      ...{ state: 'waiting', cycle: 1, attempt: 0, reason: null, error_message: null, died_at: shown.died_at, history },
    }),
  );
  await desk.settle([id], 'stored');
  expect(await details(id)).toMatchObject({ state: 'stored', attempt: 1, history });

  expect((await ask(ErrorAnswer, 404, 'GET', `${LETTERS}/${randomUUID()}`)).code).toBe('DEAD_LETTER_UNKNOWN');
  // A message that never was a dead letter is not found.
  await desk.query('delete from acts');
  await ask(ErrorAnswer, 404, 'GET', `${LETTERS}/${id}`);
});

test('invalid queries are refused, and filters that can never match find nothing', async () => {
  const { desk, ask, letters, groups } = await setUp();
  await desk.addLetters(1);
  for (const path of [
    '?state=gone',
    '?reason=x',
    '?limit=0',
    '?order=best',
    '?after=x',
    '?after=1',
    `?after=1~2~${randomUUID()}`,
    '?cause_key=x',
    '?queues=',
    '?died_from=yesterday',
    '?died_before=2026-13-01',
    '?died_from=0000-01-01',
    '?more=1',
    `?title=${'x'.repeat(257)}`,
    '?product=tea',
    '/groups?after=1',
    '/no-id',
  ]) {
    expect((await ask(ErrorAnswer, 400, 'GET', `${LETTERS}${path}`)).code, path).toBe('INVALID_REQUEST');
  }
  for (const query of [
    'title=%00',
    'source=%00',
    'title=%F0%9F%8E%89',
    'title=%27%3B--',
    'died_from=2999-01-01',
    `after=-9007199254740991~${randomUUID()}`,
  ]) {
    expect((await letters(query)).dead_letters, query).toEqual([]);
    if (!query.startsWith('after')) expect((await groups(query)).groups, query).toEqual([]);
  }
});

test('causes and counts name their kinds, and letters under an alias belong to the current name', async () => {
  const { desk, ask, groups, letters } = await setUp(kindsOf({ ...orderKind, aliases: ['sale'] }));
  const [sale, invoice] = await desk.addLetters(4, { error: 'the provider answered 503' });
  await desk.addLetters(1, { error: 'the provider answered 401' });
  await desk.query(`update messages set kind = 'sale' where message_id = $1`, [sale]);
  await desk.query(`update messages set kind = 'invoice' where message_id = $1`, [invoice]);

  expect((await groups()).groups).toMatchObject([
    {
      cause: 'the provider answered 503',
      kinds: [
        { kind: 'invoice', count: 1 },
        { kind: 'order', count: 3 },
      ],
    },
    { cause: 'the provider answered 401', kinds: [{ kind: 'order', count: 1 }] },
  ]);
  expect((await letters('kind=sale')).dead_letters).toHaveLength(4);
  expect(await ask(LetterSummary, 200, 'GET', `${LETTERS}/summary?kind=order`)).toMatchObject({
    kinds: [{ kind: 'order', dead: 4, discarded: 0 }],
    reasons: [{ reason: 'attempts_exhausted', dead: 4 }],
  });
});

test("the queues of a letter's sends are decoded, and do not reveal hidden values", async () => {
  const kind = deadLettersOf('dlq', { hide: ['tenant'] });
  const { desk, details } = await setUp(kindsOf(kind));
  const { messageId: id } = await insertLetter(desk.pool, kind, { body: '{"tenant":"açaí-shop"}' });
  const queue = 'billing açaí-shop';
  await desk.query(
    `insert into letter_sends (message_id, cycle, origin, state, queue) values ($1, 0, 'redrive', 'died_again', $2)`,
    [id, (await findQueueIds(desk.pool, kind.name, [queue]))(queue)],
  );
  expect((await details(id)).sends).toMatchObject([{ queue: 'billing [hidden]', dead_letter_queue: null }]);
});
