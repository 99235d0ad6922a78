import fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseJson } from '../json.ts';
import { fieldsIn, MAX_VALUES } from './fields.ts';
import { type View, viewOf } from './view.ts';
import { matcherOf, readWhere, writeWhere } from './where.ts';

const viewWith = (json: string, more: Partial<View> = {}): View => ({
  properties: { key: 'order.paid', priority: 3 },
  headers: { tenant: 'acme', 'dc:title': 'a=b', note: 'pay [hidden]' },
  body: { format: 'json', json: parseJson(`{"data":${json}}`) as { data: unknown }, bytes: 0 },
  hide: ['card'],
  ...more,
});
const BODY = `{"price":2.50,"amount":"-7.10","id":9007199254740993,"at":"2026-01-31 12:00:00","paid":false,"coupon":null,"note":"",
  "items":[{"sku":"a"},{"sku":"b"}],"tags":[],"a=b":1,"card":null}`;
const matches = (condition: string, view = viewWith(BODY)) => {
  const where = readWhere(condition);
  const result = matcherOf([where])(fieldsIn(view));
  expect(matcherOf([where])(fieldsIn(view, [where.field]))).toBe(result);
  return result;
};

test.each([
  ...['key=order.paid', 'key!=order', 'key~.pa', 'priority>=3', 'header.tenant=acme', 'header.dc:title=a=b'],
  ...['header.other:missing', 'header.other!=x', 'body.price=2.5', 'body.price=2.500', 'body.price<3', 'body.amount<0'],
  ...['body.amount:string', 'body.id=9007199254740993', 'body.id>9007199254740992', 'body.id:number'],
  ...['body.at>=2026-01-31T13:00+01:00', 'body.at<2026-02-01', 'body.paid=false', 'body.coupon:null', 'body.note='],
  ...[
    'body.coupon:present',
    'body.note:empty',
    'body.items.sku=b',
    'body.items:array',
    'body.tags:empty',
    'body.a\\=b=1',
  ],
])('%s holds', (condition) => expect(matches(condition)).toBe(true));

test.each([
  ...['key=order', 'key=ORDER.PAID', 'priority>3', 'header.other<1', 'header.tenant:missing', 'body.amount=-7.1'],
  ...['body.id=9007199254740992', 'body.at>2026-01-31T12:00Z', 'body.paid<1', 'body.coupon:missing', 'body.note<1'],
  ...['body.items.sku!=a', 'body.items:empty', 'body.price~2'],
])('%s does not hold', (condition) => expect(matches(condition)).toBe(false));

test.each(['body.card:null', 'body.card.number:missing', 'body.x.CARD!=1', 'header.note~pay', 'header.note!=x'])(
  '%s is about a hidden field, so it has no answer',
  (condition) => expect(matches(condition)).toBeUndefined(),
);

test('a body that is binary or has too many values lacks no field, and its headers still count', () => {
  const binary = viewWith('0', { body: { format: 'binary', bytes: 1 } });
  for (const view of [binary, viewWith(JSON.stringify(Array(MAX_VALUES).fill(1)))])
    expect([matches('body.id:missing', view), matches('header.tenant=acme', view)]).toEqual([undefined, true]);
});

test.each(['body.currency=CHF', 'body.currency!=CHF', 'body.currency:missing', 'body.rate<1'])(
  '%s has no answer for a body that we cannot parse',
  (condition) => {
    const text = '{"currency": "CHF", "rate": NaN}';
    const ofWebhook = JSON.stringify({ received: { bytes: btoa(text), error: 'the payload is not JSON' } });
    const ofJobs = [text, ofWebhook].map((stored) =>
      viewOf(new Map(), { messageId: '', kind: '' }, Buffer.from(stored)),
    );
    for (const view of [viewWith('0', { body: { format: 'text', text, bytes: 0 } }), ...ofJobs])
      expect([matches(condition, view), matches('body~NaN', view)]).toEqual([undefined, true]);
  },
);

test.each([
  ['currency', 'is incomplete'],
  ['=CHF', 'is incomplete'],
  ['body.a:gone', 'unknown test'],
  ['body.a<ten', 'must compare with a number'],
  ['body.a!=', 'lacks a value'],
  ['body.a!==1', 'unknown operator'],
  ['body.a===1', 'unknown operator'],
  ['body.a=~^x', 'unknown operator'],
  ['body.a=>5', 'unknown operator'],
  ['body.a!=""', 'lacks a value'],
  [' =CHF', 'is incomplete'],
  ['key=order.refunded  header.tenant=acme', 'has several conditions'],
  ['body.a!=1 and body.b:missing', 'has several conditions'],
])('%s is refused', (text, reason) => expect(() => readWhere(text)).toThrow(reason));

test.each([
  ['body.city==Bern', '=', 'Bern'],
  ['body.city = New York', '=', 'New York'],
  ['body.city="New York"', '=', 'New York'],
  ["body.city != 'New York'", '!=', 'New York'],
  ['body.city="\\"Bern\\""', '=', '"Bern"'],
  ['body.city="C:\\Users"', '=', 'C:\\Users'],
  ['body.city="=1"', '=', '=1'],
  ['body.city="no key=1"', '=', 'no key=1'],
  ['body.city~ York', '~', ' York'],
  ['body.city=<none>', '=', '<none>'],
])('%s is read as people mean it', (text, operator, value) =>
  expect(readWhere(text)).toEqual({ field: 'body.city', operator, value }),
);

test('a value that looks like a second condition is written in quotes', () => {
  expect(writeWhere({ field: 'body.note', operator: '=', value: 'no key=1' })).toBe('body.note="no key=1"');
});

test('a written condition reads the same, whatever its field and value', () => {
  const text = fc.string({ minLength: 1, unit: fc.constantFrom(...'a1.:=!<>~\\ \n\'"é'.split('')) });
  fc.assert(
    fc.property(text, fc.constantFrom('=', '~'), text, (field, operator, value) => {
      expect(readWhere(writeWhere({ field, operator, value }))).toEqual({ field, operator, value });
    }),
  );
});
