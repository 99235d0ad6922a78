import { expect, test } from 'vitest';
import { fieldsOf, parseBody } from '../../messages/body.ts';
import { digestOf } from '../../messages/content.ts';
import { writeEnvelope } from '../../messages/outgoing.ts';
import { messageOfRow, messageOfSent, rowMessageId } from './outgoing.ts';

const UUID = '0b8f5b1e-3a59-4a55-8f0a-6d2a53c1a111';
const stamp = {
  system: 'billing',
  kind: 'invoice',
  table: 'public.invoices',
  key: ['id', '2'],
  deletes: 'follow' as const,
};
const key = ['5', '"a"'];
const row = (more: object) =>
  messageOfRow({ key, text: undefined, tooLarge: undefined, ...more }, stamp, rowMessageId(UUID, key));
const sent = (kind: string, data: string) => messageOfSent({ n: '1', messageId: UUID, kind, data }, 'billing');

const ROW = String.raw`{"message_id":"00000000-0005-87dc-8cd6-f4978488494f","origin":{"system":"billing","table":"public.invoices"},"key":{"2":"\"a\"","id":"5"}`;
const SENT = `{"message_id":"${UUID}","origin":{"system":"billing"}`;

// Destinations keep these IDs and digests. If one changed, a snapshot would process every row again.
test.each([
  ['a row', row({ text: '{"total": 1.50}' }), `${ROW},"data":{"total": 1.50}}`, '1805b51b1f6b383853562a104885c707'],
  ['a deletion', row({}), `${ROW},"deleted":"follow"}`, 'ce6772793e3b208cb757a32e0512ca8f'],
  [
    'an entry of the outbox',
    sent('mail', '{"to": "é"}'),
    `${SENT},"data":{"to": "é"}}`,
    'b1deafa9ca75f016f666ab6efc555c2a',
  ],
  [
    'an entry without a kind',
    sent('', '1'),
    String.raw`${SENT},"refused_by_source":"the message \"${UUID}\" in ingestion.outbox has \"\" as its kind, which is not the name of a kind. Send it again with ingestion.send(kind, data), and discard this dead letter","sent":{"kind":"","data":"1"}}`,
    'ab81562375c5f48baef482b34c2fd00d',
  ],
  [
    'data of an application',
    { kind: 'mail', id: UUID, source: 'billing', data: { to: 'é' } },
    `${SENT},"data":{"to":"é"}}`,
    'b1deafa9ca75f016f666ab6efc555c2a',
  ],
])('the message of %s keeps its body and its digest, byte for byte', (_, message, body, digest) => {
  expect(writeEnvelope(message)).toBe(body);
  expect(digestOf(fieldsOf(parseBody(Buffer.from(body))))).toBe(digest);
});

test('the ID of a row ascends with the first column of its key if that is a number', () => {
  const ids = [['1'], ['2'], ['10'], ['281474976710655']].map((one) => rowMessageId(UUID, one));
  expect(ids.toSorted()).toEqual(ids);
  const others = [['a'], ['b'], ['-1'], ['281474976710656'], ['a', 'b'], ['a","b']];
  expect(new Set(others.map((one) => rowMessageId(UUID, one))).size).toBe(others.length);
});
