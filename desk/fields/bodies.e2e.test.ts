// What the desk shows, finds and hides in bodies that are not plain JSON.
import { gzipSync } from 'node:zlib';
import type { Options } from 'amqplib';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { listLetters, showLetter } from '../../cli/api-client/letters.ts';
import type { FilterOptions } from '../../cli/api-client/selection.ts';
import { runAction } from '../../cli/api-client/terminal.fixture.ts';
import { deadLettersOf } from '../../index.ts';
import { MAX_UNPACKED_BYTES } from '../../messages/fields/body.ts';
import { MAX_VALUES } from '../../messages/fields/fields.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { installedBroker } from '../../test/harness/vhosts.ts';
import { startSystem } from '../system.fixture.ts';

const IBAN = 'secretiban';
const TRACE = 'ab'.repeat(16);
const packed = (data: unknown) => gzipSync(JSON.stringify(data));
const quoting = { headers: { 'x-error': `account ${IBAN} is closed` } };

const MESSAGES: Record<string, Record<string, [Buffer, Options.Publish?]>> = {
  mail: {
    json: [Buffer.from('{"template":"jasmine"}'), { correlationId: 'request-7', headers: { tenant: 'initech' } }],
    gzip: [packed({ template: 'marmalade' }), { contentEncoding: 'gzip', headers: { b3: `${TRACE}-1` } }],
    xml: [Buffer.from('<to>xylophone</to>'), { contentType: 'application/xml', appId: 'shop' }],
    binary: [Buffer.from([8, 1, 0xff]), { contentType: 'application/x-protobuf' }],
    bomb: [gzipSync(Buffer.alloc(MAX_UNPACKED_BYTES + 1, 'a'))],
    wide: [Buffer.from(JSON.stringify({ template: 'wisteria', rows: Array(MAX_VALUES).fill(0) }))],
  },
  bank: {
    'hidden-json': [Buffer.from(JSON.stringify({ iban: IBAN, currency: 'EUR' })), quoting],
    'hidden-gzip': [packed({ iban: IBAN, currency: 'CHF' }), quoting],
    'hidden-form': [Buffer.from(`iban=${IBAN}&currency=USD`), quoting],
  },
  sensors: { decoded: [Buffer.from([1, 42])], undecodable: [Buffer.from('tangerine')] },
};

function decode(bytes: Buffer, { routingKey }: { routingKey: string }) {
  if (bytes[0] !== 1) throw new Error('unknown version');
  return { degrees: bytes[1], via: routingKey };
}

let system: Awaited<ReturnType<typeof startSystem>>;
const ids = new Map<string, string>();

beforeAll(async () => {
  system = await startSystem(installedBroker(), {
    kinds: [
      deadLettersOf('brief.dlq', { watch: '0s', links: { Logs: 'https://logs.example/?q={traceId}&in={queue}' } }),
      deadLettersOf('billing.dlq', { hide: ['iban'] }),
      deadLettersOf('long.dlq', { decode }),
    ],
  });
  for (const [queue, deadLetterQueue] of Object.entries({
    mail: 'brief.dlq',
    bank: 'billing.dlq',
    sensors: 'long.dlq',
  })) {
    await system.declare(queue, deadLetterQueue);
    for (const [messageId, [body, options]] of Object.entries(MESSAGES[queue] ?? {})) {
      system.channel.publish('events', `to.${queue}`, body, { messageId, ...options });
      await system.reject(queue);
    }
  }
  await eventually(async () => expect(await system.letters('')).toHaveLength(11));
  for (const { title, message_id: id } of await system.letters('')) ids.set(title.split(' ')[1] ?? '', id);
});
afterAll(() => system.stop());

const details = (name: string) => system.get(`/v0/dead-letters/${ids.get(name)}`);
const print = async (action: Parameters<typeof runAction>[1]) =>
  (await runAction(system.url, action, false, system.env)).text;

async function find(query: string, path = '/v0/dead-letters') {
  const { dead_letters, messages = dead_letters, unread = 0, message } = await system.get(`${path}?${query}`);
  if (!messages) return message;
  return [
    (messages as { title: string }[])
      .map(({ title }) => title.split(' ')[1])
      .sort()
      .join(),
    unread,
  ];
}
const where = (condition: string, queue = 'mail') => find(`queue=${queue}&where=${encodeURIComponent(condition)}`);

test.each([
  ['gzip', { format: 'json', text: '{"template":"marmalade"}', compression: 'gzip' }],
  ['xml', { format: 'text', text: '<to>xylophone</to>', content_type: 'application/xml' }],
  ['binary', { format: 'binary', text: null, bytes: 3, content_type: 'application/x-protobuf', downloadable: true }],
  ['bomb', { format: 'too_large', text: null }],
  ['wide', { format: 'json', too_many_values: true }],
  ['decoded', { format: 'json', text: '{"degrees":42,"via":"to.sensors"}' }],
  [
    'undecodable',
    {
      format: 'text',
      text: 'tangerine',
      decode_error: expect.stringMatching(/^decode failed.*unknown version/) as unknown,
    },
  ],
  ['hidden-gzip', { format: 'json', text: '{"iban":"[hidden]","currency":"CHF"}', downloadable: false }],
  ['hidden-form', { format: 'hidden', text: null }],
])('the letter %s shows its own body', async (name, content) => {
  expect(await details(name)).toMatchObject({ content });
});

test('show prints the body and the links, and not our envelope', async () => {
  const text = await print((terminal) => showLetter(terminal, ids.get('gzip'), {}));
  expect(text).toContain(`Logs: https://logs.example/?q=${TRACE}&in=mail\n`);
  expect(text).toMatch(/\nBODY \(\d+ bytes, gzip\)\n\{"template":"marmalade"\}\n$/);
  expect(await details('xml')).toMatchObject({ links: [] });
});

test.each([
  ['marmalade', 'gzip'],
  ['xylophone', 'xml'],
  ['initech', 'json'],
  ['request-7', 'json'],
  ['jasmine initech', 'json'],
  ['wisteria', 'wide'],
  ['tangerine', 'undecodable'],
  ['to.sensors', 'decoded,undecodable'],
  ['chf', 'hidden-gzip'],
  [IBAN, ''],
])('a search for %s finds "%s", and counts the bodies that it cannot read', async (words, found) => {
  expect(await find(`q=${words}`)).toEqual([found, 3]);
  expect(await find(`q=${words}`, '/v0/messages')).toEqual([found, 3]);
});

test('a list in the terminal shows the start of each body, and says what it could not search', async () => {
  let notes = '';
  const options = { queue: 'mail', search: 'marmalade', limit: 9 };
  const { text } = await runAction(
    system.url,
    (terminal) => listLetters(terminal, [], options),
    false,
    system.env,
    (all) => (notes = all),
  );
  expect(text).toMatch(/ to\.mail +gzip +\{"template":"marmalade"\} /);
  expect(notes).toContain('We could not look into 2 letters');
});

test('a filter can name several queues or kinds', async () => {
  const queuesOf = async (options: FilterOptions) =>
    (await print((terminal) => listLetters(terminal, [], { ...options, limit: 20 }))).match(/ (mail|bank|sensors) /g);
  for (const options of [{ queue: ['bank', 'sensors'] }, { kind: ['billing.dlq', 'long.dlq'] }])
    expect(new Set(await queuesOf(options))).toEqual(new Set([' bank ', ' sensors ']));
  const dryRun = { selection: { filter: { queues: ['bank', 'sensors'] } }, reason: 'test', dry_run: true };
  expect(await system.post('/v0/dead-letters/discard', dryRun)).toMatchObject({ count: 5 });
});

test('conditions look into unpacked and decoded bodies, and count those without fields', async () => {
  expect(await where('body.template=marmalade')).toEqual(['gzip', 4]);
  expect(await where('body.template:missing')).toEqual(['', 4]);
  expect(await where('body.template!=jasmine')).toEqual(['gzip', 4]);
  expect(await where('body~xylophone')).toEqual(['xml', 3]);
  expect(await where('app_id=shop')).toEqual(['xml', 0]);
  expect(await where('body.degrees>=42', 'sensors')).toEqual(['decoded', 1]);
  expect(await where("body.template=x'; drop table ingestion.messages; -- %\\\0")).toEqual(['', 4]);
});

const hintFor = async (condition: string) => (await system.get(`/v0/dead-letters?queue=mail&where=${condition}`)).hint;

test('a field that no letter has gets a hint, and one that no letter can have is an error', async () => {
  expect(await hintFor('body.tempalte:missing')).toContain('The nearest one is "body.template"');
  expect(await hintFor('body.degrees=42')).toBeUndefined();
  expect(await where('tenant=initech')).toContain('The nearest one is "header.tenant"');
  expect(await where('body.degrees=42')).toEqual(['', 4]);
});

test('a hidden value cannot be shown, filtered or explained, even if only a packed body and an error have it', async () => {
  for (const condition of [`body.iban=${IBAN}`, 'body.iban:present'])
    expect(await where(condition, 'bank')).toContain('is hidden');
  expect(await where('header.x-error~secret', 'bank')).toEqual(await where('header.x-error~other', 'bank'));
  const paths = Object.keys(MESSAGES.bank ?? {}).flatMap((name) => [
    ...[`/v0/dead-letters/${ids.get(name)}`, `/v0/dead-letters/${ids.get(name)}/body`],
    `/v0/messages/${ids.get(name)}?content=true`,
  ]);
  const lists = ['', '/export', '/groups', '/explanation'].map((path) => `/v0/dead-letters${path}?queue=bank`);
  const shown = JSON.stringify(await Promise.all([...paths, ...lists].map(system.get)));
  expect(shown).toContain('account [hidden] is closed');
  expect(shown).not.toContain(IBAN);
});

test('without a login, there are no previews, conditions or explanations', async () => {
  const get = (path: string) => fetch(`${system.url}/v0/dead-letters${path}`);
  expect(await (await get('?queue=mail')).text()).toMatch(/^(?!.*jasmine).*mail json/);
  expect(await (await get('?queue=mail&q=jasmine')).json()).toMatchObject({ dead_letters: [], unread: 6 });
  for (const path of ['?where=key:present', '/groups?where=key:present', '/explanation?queue=mail'])
    expect((await get(path)).status).toBe(401);
});

test('a redrive sends the original bytes', async () => {
  await system.post('/v0/dead-letters/redrive', { selection: { filter: { where: ['body.template=marmalade'] } } });
  expect((await system.take('mail')).content).toEqual(MESSAGES.mail?.gzip?.[0]);
});

test('an erased letter is not found', async () => {
  await system.post('/v0/erasures', { selection: { message_ids: [ids.get('xml')] }, reason: 'asked' });
  await eventually(async () => expect(await find('q=xylophone')).toEqual(['', 3]));
  expect(await find('q=xylophone&state=discarded')).toEqual(['', 0]);
  expect(await hintFor('app_id=shop')).toContain('No letter shows the field');
});
