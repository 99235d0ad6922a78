// A correction cannot bring a hidden value into view, and its answers cannot confirm a guess.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { viewOfLetter } from '../fields/view.ts';
import { letterWith } from '../store/letters.fixture.ts';
import { correctLetter, faultOfRules } from './correct.ts';
import { readRules, RuleError, type RuleTexts } from './rules.ts';

const KIND = deadLettersOf('billing.dlq', { hide: ['email', 'card.number', 'address'] });

function answer(data: object, texts: RuleTexts, headers = {}, kind = KIND) {
  const result = correctLetter(kind, letterWith({ body: JSON.stringify(data), headers }), readRules(texts));
  return 'refusal' in result ? result.refusal : result.differences();
}

test.each<[RuleTexts, string]>([
  [{ rename: ['body.user.Email=body.user.mail'] }, 'is hidden'],
  [{ rename: ['body.card.number=body.card.n'] }, 'is hidden'],
  [{ rename: ['header.authorization=header.a'] }, 'is hidden'],
  [{ set: ['body.address.city=Bern'] }, 'part of a hidden field'],
])('%j is refused before we look at a letter', (texts, why) => {
  expect(faultOfRules(KIND, readRules(texts))).toContain(why);
});

test.each<[object, RuleTexts, string]>([
  [{ card: { number: 4 } }, { rename: ['body.card=body.c'] }, 'visible in the body'],
  [{ card: '{"number":"4111"}' }, { rename: ['body.card=body.c'] }, 'visible in the body'],
  [{ id: '1', source: '/', type: 'paid', email: 'ada' }, { set: ['body.specversion:="1.0"'] }, 'visible in the body'],
  [{ args: ['ada'] }, { rename: ['body.args=body.list'] }, 'visible in the body'],
  [{ email: 'ada@example.com', note: 'to ada@example.com' }, { unset: ['body.email'] }, 'visible in the body'],
])('%j is not corrected by %j', (data, texts, why) => {
  expect(answer(data, texts)).toContain(why);
});

test('a credential stays hidden without the option hide', () => {
  const plain = deadLettersOf('billing.dlq');
  const [headers, data] = [{ 'x-api-key': 'tok-4f9a8b7c6d' }, { copy: 'tok-4f9a8b7c6d' }];
  expect(answer(data, { unset: ['header.x-api-key'] }, headers, plain)).toContain('visible in the body');
  expect(answer({}, { set: ['header.x-api-key=tok-4f9a8b7c6d'] }, headers, plain)).toEqual([
    { field: 'header.x-api-key', before: '"[hidden]"', after: '"[hidden]"' },
  ]);
});

test('a parent can be renamed if its hidden parts stay hidden', () => {
  expect(answer({ user: { email: 'ada@example.com', n: 1 } }, { rename: ['body.user=body.buyer'] })).toEqual([
    { field: 'body.user', before: '{"email":"[hidden]","n":1}', after: null },
    { field: 'body.buyer', before: null, after: '{"email":"[hidden]","n":1}' },
  ]);
});

test.each<[object, (guess: string) => RuleTexts]>([
  [{}, (guess) => ({ set: [`body.email=${guess}`] })],
  [{ note: 'to ada@example.com' }, (guess) => ({ set: [`body.email=${guess}`] })],
  [{ note: 'ada@example.com' }, (guess) => ({ set: [`body.address=${guess}`], unset: ['body.email'] })],
  [{ note: 'ada@example.com' }, (guess) => ({ set: [`body.note=${guess}`] })],
  [{}, (guess) => ({ set: [`body.note=${guess}`] })],
  [{ note: 'sent to ada@example.com' }, (guess) => ({ set: [`body.address=to ${guess}`, 'header.a=1'] })],
])('a right guess gets the same answer as a wrong one (%#)', (others, textsFor) => {
  const [right, wrong] = ['ada@example.com', 'bob@example.org'].map((guess) =>
    JSON.stringify(answer({ email: 'ada@example.com', ...others }, textsFor(guess))).replace(guess, 'guess'),
  );
  expect(right).toBe(wrong);
});

test('no value that was hidden is visible after a correction, or in its answer', () => {
  const secrets = ['ada@example.com', '4111111111111111', 'Bearer tok4f9a8b7c6d'];
  const name = fc.constantFrom('email', 'card', 'number', 'card.number', 'args', 'a', 'token');
  const text = fc.constantFrom(...secrets, ...secrets.map((one) => `see ${one}`), 'plain');
  const { table } = fc.letrec<{ table: Record<string, unknown>; value: unknown }>((tie) => ({
    table: fc.dictionary(name, tie('value'), { minKeys: 1, maxKeys: 4, noNullPrototype: true }),
    value: fc.oneof(
      { maxDepth: 2 },
      text,
      tie('table'),
      fc.array(tie('value'), { maxLength: 2 }),
      tie('table').map((inner) => JSON.stringify(inner)),
    ),
  }));
  const path = fc.array(name, { minLength: 1, maxLength: 2 }).map((names) => names.join('.'));
  const rule = fc.tuple(
    fc.constantFrom('rename', 'rename', 'set', 'unset'),
    fc.constantFrom('body', 'body', 'header'),
    path,
    path,
  );
  const rules = fc.array(rule, { minLength: 1, maxLength: 2 });
  let corrections = 0;
  fc.assert(
    fc.property(table, fc.dictionary(name, text, { maxKeys: 2 }), rules, (data, headers, chosen) => {
      const texts = { rename: [] as string[], set: [] as string[], unset: [] as string[] };
      for (const [action, part, from, to] of chosen)
        texts[action].push(`${part}.${from}${{ rename: `=${part}.${to}`, set: ':="new"', unset: '' }[action]}`);
      const letter = letterWith({ body: JSON.stringify(data), headers });
      const before = JSON.stringify(viewOfLetter(KIND, letter));
      let result;
      try {
        result = correctLetter(KIND, letter, readRules(texts));
      } catch (error) {
        if (error instanceof RuleError) return;
        throw error;
      }
      if ('letter' in result) corrections += 1;
      const after = JSON.stringify(
        'letter' in result ? [viewOfLetter(KIND, result.letter), result.differences()] : result,
      );
      expect(after).not.toContain('could not process');
      expect(secrets.filter((secret) => !before.includes(secret) && after.includes(secret))).toEqual([]);
    }),
    { seed: 1, numRuns: 600 },
  );
  expect(corrections).toBeGreaterThan(60);
});
