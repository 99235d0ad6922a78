import { expect, test } from 'vitest';
import { describeRule, readRules, RuleError, type RuleTexts } from './rules.ts';

test('rules apply in the order rename, set, unset, and are described without their values', () => {
  const rules = readRules({ unset: ['header.x-test'], set: ['body.currency=CHF'], rename: ['body.qty=body.quantity'] });
  expect(rules.map(describeRule)).toEqual([
    'rename body.qty to body.quantity',
    'set body.currency',
    'unset header.x-test',
  ]);
});

test.each([
  ['body.a=b=c', { field: 'body.a', value: 'b=c', isJson: false }],
  ['body.a=', { field: 'body.a', value: '', isJson: false }],
  ['body.a:=2', { field: 'body.a', value: '2', isJson: true }],
  ['body.ns:a=2', { field: 'body.ns:a', value: '2', isJson: false }],
  [String.raw`body.a\=b\:=2`, { field: 'body.a=b:', value: '2', isJson: false }],
  [String.raw`body.a\[0]=2`, { field: 'body.a[0]', value: '2', isJson: false }],
])('%s is read as a field and a value', (text, rule) => {
  expect(readRules({ set: [text] })).toEqual([{ action: 'set', ...rule }]);
});

test.each<[RuleTexts, string]>([
  [{}, 'nothing to correct'],
  [{ set: ['key=order.paid'] }, 'Name a part of the body or a header'],
  [{ set: ['body=1'] }, 'Name a part of the body or a header'],
  [{ set: ['body.a'] }, 'write FIELD=VALUE'],
  [{ set: ['body.a!=1'] }, 'write FIELD=VALUE'],
  [{ set: ['body.a = 1'] }, 'a space at its end'],
  [{ set: ['body.items[0].a=1'] }, 'means each item'],
  [{ set: ['body.a:=CHF'] }, 'must be JSON'],
  [{ set: ['body.a=[hidden]'] }, 'only a placeholder'],
  [{ unset: ['body.a=1'] }, 'give only its name'],
  [{ rename: ['body.a=b'] }, 'The field "b" cannot be corrected'],
  [{ rename: ['body.a=header.a'] }, 'between the body and the headers'],
  [{ rename: ['body.a=body.a.b'] }, 'one contains the other'],
  [{ rename: ['body.a=body.c', 'body.b=body.c'] }, 'contradict'],
  [{ rename: ['body.a=body.b'], unset: ['body.b'] }, 'contradict'],
  [{ set: ['body.a=1', 'body.a=2'] }, 'contradict'],
  [{ set: ['body.a.b=1'], unset: ['body.a'] }, 'contradict'],
])('%j is refused', (texts, why) => {
  expect(() => readRules(texts)).toThrow(RuleError);
  expect(() => readRules(texts)).toThrow(why);
});
