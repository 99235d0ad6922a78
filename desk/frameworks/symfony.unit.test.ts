import { expect, test } from 'vitest';
import { deathOf } from '../read/death.ts';
import { messageOf } from './message.ts';
import { symfony } from './symfony.ts';

const resetStamps = (body: Buffer, mark: string) => symfony.resetBody?.(messageOf({}, body), mark) ?? body;
const withoutStamps = (body: Buffer) => symfony.identityOf?.(messageOf({}, body))?.content ?? body;

const NAMESPACE = 'Symfony\\Component\\Messenger\\';
const text = (value: string) => `s:${Buffer.byteLength(value)}:"${value}";`;
function object(name: string, fields: Record<string, string>) {
  const entries = Object.entries(fields).map(([field, value]) => text(`\0${NAMESPACE}${name}\0${field}`) + value);
  return `O${text(NAMESPACE + name).slice(1, -1)}:${entries.length}:{${entries.join('')}}`;
}
const stamp = (name: string, fields = {}) =>
  `${text(`${NAMESPACE}Stamp\\${name}`)}a:1:{i:0;${object(`Stamp\\${name}`, fields)}}`;
const envelope = (...stamps: string[]) =>
  object('Envelope', { stamps: `a:${stamps.length}:{${stamps.join('')}}`, message: text('é') })
    .replace(/["'\\]/g, '\\$&')
    .replaceAll('\0', '\\0');

test.each(['utf8', 'base64'] as const)(
  'an envelope in %s names its error, and returns without its failures',
  (form) => {
    const error = { exceptionClass: text('App\\Down'), exceptionMessage: text('no "café";') };
    const failures = [
      stamp('ErrorDetailsStamp', error),
      stamp('RedeliveryStamp'),
      stamp('SentToFailureTransportStamp'),
    ];
    const body = Buffer.from(Buffer.from(envelope(stamp('BusNameStamp'), ...failures)).toString(form));
    const headers = { 'x-death': [{ queue: 'delay', reason: 'expired' }] };
    expect(deathOf(messageOf({ queue: 'failed', headers }, body))).toMatchObject({
      message: 'App\\Down: no "café";',
      queue: undefined,
    });

    const reset = resetStamps(body, '1');
    const keys = String(Buffer.from(String(reset), form)).matchAll(/"Symfony[\w\\]+\\(\w+)\\";a:1/g);
    expect([...keys].map(([, name]) => name)).toEqual(['BusNameStamp']);
    expect(reset).toHaveLength(body.length);
    expect(reset).not.toEqual(resetStamps(body, '2'));
    expect(withoutStamps(reset)).toEqual(withoutStamps(Buffer.from(envelope())));
  },
);

test('the JSON serializer names its last error in a header', () => {
  const stamps = ['first', 'last'].map((exceptionMessage) => ({ exceptionClass: 'Down', exceptionMessage }));
  const headers = { [`X-Message-Stamp-${NAMESPACE}Stamp\\ErrorDetailsStamp`]: JSON.stringify(stamps) };
  expect(deathOf(messageOf({ queue: 'failed', headers }, Buffer.alloc(0))).message).toBe('Down: last');
});
