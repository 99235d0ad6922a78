import { describe, expect, test } from 'vitest';
import type { Static } from 'typebox';
import type { Operation } from '../../apis/web/dead-letters/operation-view.ts';
import { judgeSource } from '../../apis/web/balance/verdict.ts';
import { partsOf } from '../../apis/pages/browser/dead-letters/balance.js';
import {
  addressOfFilter,
  changeFilter,
  filterOfAddress,
  commandFilter,
  queryOf,
} from '../../apis/pages/browser/dead-letters/filter.js';
import { kindOfBody, readable } from '../../apis/pages/browser/dead-letters/message-text.js';
import { diffLines } from '../../apis/pages/browser/message/diff.js';
import { controlsOf, progressOf, whyItStands } from '../../apis/pages/browser/dead-letters/operations.js';
import { isTimeToRenew } from '../../apis/pages/browser/view/session.js';
import { LIBRARY_TEXTS } from './all-texts.ts';
import { createFormats, createText } from '../../apis/pages/browser/text/language.js';

const KEY = '08d0382e-8681-58ff-a43e-12f9d167641c';

describe('the filter of the desk', () => {
  test('can be written to the URL and read from it', () => {
    const filter = filterOfAddress(
      `?state=discarded&source=system_1&reason=invalid_message&cause_key=${KEY}&search=mug%20%26&died_from=2026-01-01T00:00:00.000Z`,
    );
    expect(filter).toEqual({
      state: 'discarded',
      source: 'system_1',
      reason: 'invalid_message',
      cause_key: KEY,
      q: 'mug &',
      died_from: '2026-01-01T00:00:00.000Z',
    });
    expect(filterOfAddress(addressOfFilter(filter))).toEqual(filter);
    expect(addressOfFilter(filterOfAddress(''))).toBe('');
  });

  test('ignores invalid values in the URL', () => {
    expect(filterOfAddress('?state=alive&reason=bad&cause_key=1&died_from=x&source=&message_id=%3Cb%3E')).toEqual({
      state: 'dead',
    });
  });

  test('finds a message in any state, and has no state in commands', () => {
    const filter = filterOfAddress(`?state=discarded&source=a&message_id=${KEY}`);
    expect(queryOf(filter)).toEqual({ message_id: KEY });
    expect(commandFilter(filter)).toEqual({ source: 'a' });
    expect(changeFilter(filter, { source: undefined, message_id: undefined })).toEqual({ state: 'discarded' });
  });
});

describe('the balance', () => {
  const source = {
    source: 'system_1',
    reachable: true,
    running: false,
    rows: 1_000_010,
    unpublished: 0,
    stored: 1_000_000,
    dead: 5,
    discarded: 0,
    in_flight: 5,
    difference: 0,
  };

  test.each([
    ['balanced', {}],
    ['unaccounted', { difference: 3 }],
    ['unaccounted', { difference: -1 }],
    ['moving', { difference: null }],
    ['away', { reachable: false, rows: null, unpublished: null, in_flight: null, difference: null }],
    [
      'unchecked',
      { reachable: false, has_api: false, rows: null, unpublished: null, in_flight: null, difference: null },
    ],
  ] as const)('is %s', (verdict, of) => {
    expect(judgeSource({ ...source, ...of })).toBe(verdict);
  });

  test('has nothing in flight if there are more orders than rows', () => {
    const parts = partsOf({ ...source, verdict: 'unaccounted', in_flight: -2, difference: -2 });
    expect(parts.find(({ name }) => name === 'in_flight')).toEqual({ name: 'in_flight', count: 0 });
  });
});

/** A running redrive. */
const operation = (
  of: Partial<Static<typeof Operation>>,
  messages: Partial<Static<typeof Operation>['messages']> = {},
) => ({
  id: KEY,
  kind: 'redrive' as const,
  state: 'running' as const,
  waits_for: null,
  stopped_by: null,
  actor: 'ana',
  comment: null,
  kinds: ['order'],
  queues: [],
  filter: null,
  rate: null,
  canary: null,
  started_at: '',
  finished_at: null,
  messages: { total: 120, waiting: 20, sent: 90, stored: 60, dead_again: 10, skipped: 10, ...messages },
  ...of,
});

describe('an operation', () => {
  test('has parts that add up to all its messages', () => {
    for (const kind of ['redrive', 'discard'] as const) {
      const { parts, share } = progressOf(operation({ kind }, kind === 'discard' ? { stored: 0, dead_again: 0 } : {}));
      expect(parts.reduce((sum, { count }) => sum + count, 0)).toBe(120);
      expect(share).toBeCloseTo(100 / 120);
    }
    expect(progressOf(operation({}, { total: 0, waiting: 0 })).share).toBe(1);
  });

  test('can be paused while running, resumed while stopped, and not controlled once done', () => {
    expect(controlsOf(operation({}))).toEqual(['pause', 'cancel']);
    expect(controlsOf(operation({ state: 'stopped' }))).toEqual(['resume', 'cancel']);
    expect(controlsOf(operation({ state: 'done' }))).toEqual([]);
  });
});

describe('why an operation is waiting or stopped', () => {
  const canary = { max_dead_share: 0.005, step: 10_000 };
  const why = (locale: 'en' | 'pt-BR', of: Partial<Static<typeof Operation>>) => {
    const text = createText(LIBRARY_TEXTS, locale);
    return whyItStands({ text, formats: createFormats(locale) }, operation({ canary, ...of }));
  };

  test('is explained with localized numbers and the original error', () => {
    const stopped_by = { sent: 10_000, dead_again: 1_234, error: 'the shop is {dead}' };
    expect(why('en', { stopped_by: { ...stopped_by, error: null } })).toBe(
      '1,234 of 10,000 messages in this batch died again (12.34%, limit 0.5%)',
    );
    expect(why('pt-BR', { stopped_by })).toBe(
      'mortas de novo neste lote: 1.234 de 10.000 (12,34%, limite 0,5%); erro mais frequente: the shop is {dead}',
    );
    expect(why('pt-BR', { waits_for: 'connect ECONNREFUSED' })).toBe(
      'em espera: o broker de mensagens está indisponível (connect ECONNREFUSED)',
    );
    expect(why('en', {})).toBe('');
  });

  test('does not say that letters died again if they were not sent, or their fate is unknown', () => {
    expect(why('en', { stopped_by: { sent: 10, dead_again: 3, not_sent: 2, unknown: 1, error: null } })).toBe(
      '3 of 10 messages in this batch came back to the desk (30%, limit 0.5%); not sent: 2; fate unknown: 1',
    );
  });
});

describe('the difference of two texts', () => {
  const signed = (before: string, after: string) =>
    diffLines(before, after).map(({ kind, text }) => `${{ same: ' ', removed: '-', added: '+' }[kind]}${text}`);

  test('keeps common lines, and shows removed lines before added ones', () => {
    expect(signed('a\nb\nc\nd', 'a\nx\nc\nd\ne')).toEqual([' a', '-b', '+x', ' c', ' d', '+e']);
  });

  test('shows only the removed lines, even in a long text', () => {
    const lines = Array.from({ length: 2_000 }, (_, line) => `line ${line}`);
    const changed = diffLines(lines.join('\n'), [...lines.slice(0, 500), ...lines.slice(1_200)].join('\n'));
    expect(changed.filter(({ kind }) => kind !== 'same').map(({ text }) => text)).toEqual(lines.slice(500, 1_200));
  });

  test('contains both texts completely, even if they are too long to compare', () => {
    const long = Array.from({ length: 2_000 }, (_, line) => `line ${line * 7}`).join('\n');
    for (const [before, after] of [
      [long, `x\n${long.replaceAll('7', '8')}`],
      ['b\nc\na', 'a\nb\nc\nd'],
    ] as const) {
      const lines = diffLines(before, after);
      const side = (other: string) => lines.flatMap(({ kind, text }) => (kind === other ? [] : [text])).join('\n');
      expect(side('added')).toBe(before);
      expect(side('removed')).toBe(after);
    }
  });
});

test('a body is formatted if it is JSON, and unchanged otherwise', () => {
  const body = (text: string, encoding: 'utf8' | 'base64' = 'utf8') => ({
    encoding,
    text,
    bytes: text.length,
    cut: false,
  });
  expect(kindOfBody(body('{"a":1}'))).toBe('json');
  expect(kindOfBody(body('{"a":'))).toBe('text');
  expect(kindOfBody(body('1234', 'base64'))).toBe('base64');
  expect(readable('{"a":{"b":1}}')).toBe('{\n  "a": {\n    "b": 1\n  }\n}');
  expect(readable('{"a":')).toBe('{"a":');
});

test('a session is renewed in its second half while the page is used', () => {
  const times = { madeAt: 0, endsAt: 900_000, usedAt: 300_000, now: 460_000 };
  expect(isTimeToRenew(times)).toBe(true);
  expect(isTimeToRenew({ ...times, now: 440_000 })).toBe(false);
  expect(isTimeToRenew({ ...times, usedAt: 0 })).toBe(false);
  expect(isTimeToRenew({ ...times, now: 900_000 })).toBe(false);
  // A session at its maximum age is not renewed every second.
  expect(isTimeToRenew({ madeAt: 890_000, endsAt: 900_000, usedAt: 895_000, now: 897_000 })).toBe(false);
});
