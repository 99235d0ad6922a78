import Type from 'typebox';
import { expect, test } from 'vitest';
import { defineKind } from '../messages/define-kind.ts';
import { order } from '../plugins/orders/kind.ts';
import { defineConfig } from '../plugins/preset/config.ts';
import { copyOf } from '../plugins/preset/kind.ts';
import { environmentOf, environmentOfSource } from './define.ts';

const kind = (name: string, path?: string) =>
  defineKind({
    name,
    data: Type.Object({ text: Type.String() }),
    title: ({ text }) => text,
    handle: ({ text }) => ({ text }),
    table: 'texts',
    columns: ['text'],
    ...(path !== undefined && { http: { path, role: 'anyone', answer: 'Thank you' } }),
  });

/** The mistakes in a config, which may have any form, as in a program in JavaScript. */
function faultsOf(definition: object): string[] {
  try {
    defineConfig(definition);
    return [];
  } catch (error) {
    expect(error).toMatchObject({ code: 'CONFIGURATION_INVALID' });
    return (error as Error).message.split('\n');
  }
}

test('all mistakes are named at once', () => {
  const faults = faultsOf({
    kind: [],
    kinds: [kind('a'), undefined],
    sources: { System1: {} },
    settings: { MAX_ATEMPTS: 3, DESK_OPERATOR_PASSWORD: 'a long password' },
  });
  expect(faults).toEqual([
    'kind is not an option. Did you mean kinds?',
    expect.stringContaining('kinds[1] is not a kind of message'),
    expect.stringContaining('"System1" must consist of lower-case letters'),
    expect.stringContaining("import { order } from 'order-ingestion'"),
    'settings: MAX_ATEMPTS does not exist. Did you mean MAX_ATTEMPTS?',
    'settings: DESK_OPERATOR_PASSWORD is a secret. Set it as an environment variable',
  ]);
});

test.each<[string, object, string]>([
  ['no kinds', {}, 'kinds must be a list with at least one kind'],
  [
    'ordered orders',
    { kinds: [{ ...order, group: () => 'all', ordered: true }] },
    'rows of a table, which have no order',
  ],
  ['services that are not a function', { kinds: [order], services: {} }, 'services must be a function'],
  ['a list of wrappers', { kinds: [order], around: [] }, 'around must be a function'],
  [
    'an unknown option',
    { kinds: [order], mystery: '' },
    'Use kinds, broker, sources, services, around, listeners, notify, teams, keep, settings, programs, compose, databaseUrl, databasePassword',
  ],
  [
    'two kinds with one path',
    { kinds: [kind('a', '/texts'), kind('b', '/texts')] },
    'two of them have the path /texts',
  ],
  ['two kinds with one name', { kinds: [kind('a'), kind('a')] }, 'two kinds of messages have the same name'],
  ['a reserved name', { kinds: [kind('ticket')] }, '"ticket" is reserved'],
  ['an invalid lane', { kinds: [{ ...order, lane: { rate: '50' } }] }, 'kind "order": lane.rate must be a number per'],
  ['an invalid retry', { kinds: [{ ...order, retries: { attempts: 0 } }] }, 'kind "order": retries.attempts must be'],
  [
    'an unknown setting',
    { kinds: [order], settings: { COLOR_OF_THE_SKY: 1 } },
    'lists all settings in docs/settings.env',
  ],
  ['a password in a URL', { kinds: [order], settings: { RABBITMQ_URL: 'amqp://a:b@c' } }, 'RABBITMQ_URL is a secret'],
  ['a misspelled event', { kinds: [order], listeners: [{ dead: () => 0, setled: () => 0 }] }, 'Did you mean settled?'],
  ['an invalid value', { kinds: [order], settings: { MAX_ATTEMPTS: 0 } }, 'settings: MAX_ATTEMPTS is "0" but must be'],
])('%s is refused with advice', (_, definition, advice) => {
  expect(faultsOf(definition)).toEqual([expect.stringContaining(advice)]);
});

test('environment variables take precedence over the config, unless they are empty', () => {
  const config = defineConfig({
    kinds: [order],
    sources: { system_1: { port: 8001 } },
    settings: { MAX_ATTEMPTS: 3, RETRY_DELAYS: '1s' },
  });
  expect(environmentOf(config, { MAX_ATTEMPTS: '7', RETRY_DELAYS: '' })).toMatchObject({
    ...{ MAX_ATTEMPTS: '7', RETRY_DELAYS: '1s' },
    SOURCE_API_URLS: 'system_1=http://127.0.0.1:8001',
  });
});

test('a source listens on its port, unless a variable names another one', () => {
  const config = defineConfig({ kinds: [order], sources: { a: { port: 8001 }, b: { port: 8002 } } });
  expect(environmentOfSource(config, { SYSTEM: 'b', HTTP_PORT: '' }).HTTP_PORT).toBe('8002');
  expect(environmentOfSource(config, { SYSTEM: 'b', HTTP_PORT: '9000' }).HTTP_PORT).toBe('9000');
});

test('tables of other applications add their kinds, and mistakes in them are named', () => {
  const tables = { 'public.invoices': { kind: copyOf({ columns: ['id'] }), deletes: 'follow' as const } };
  const config = defineConfig({ sources: { billing: { url: undefined, tables } } });
  expect([...config.kinds.keys()]).toEqual(['invoices']);
  expect(config.sources.billing?.attached?.tables).toMatchObject([{ table: 'public.invoices', deletes: 'follow' }]);

  const faultsOfTable = (table: object) =>
    faultsOf({ kinds: [kind('a')], sources: { billing: { tables: { t: table } } } });
  expect(faultsOfTable({ kind: order })).toEqual([expect.stringContaining('have a format of their own')]);
  expect(faultsOfTable({ kind: kind('b'), deletes: 'all' })).toEqual([expect.stringContaining('"keep" or "follow"')]);
  const appended = { ...kind('b'), hasNoMessageId: true };
  expect(faultsOfTable({ kind: appended })).toContainEqual(expect.stringContaining('Set key to the columns'));
  const keyed = { ...appended, key: ['id'] };
  expect(faultsOfTable({ kind: keyed })).toEqual([]);
  expect(faultsOfTable({ kind: keyed, deletes: 'follow' })).toEqual([expect.stringContaining('cannot be found in it')]);
});

test.each([{ dead: () => 0 }, [() => 0], [{ died: () => 0 }], [{ dead: true }], [undefined]].map((one) => [one]))(
  'listeners that could never be called are refused with an example, case %#',
  (listeners) => {
    expect(() => defineConfig({ kinds: [order], listeners: listeners as never })).toThrow(
      /^listeners.* must be .*such as/,
    );
  },
);

test('two sources cannot share a table, or a database for the sake of its outbox', () => {
  const source = (url: string | undefined, name: string, ...tables: string[]) => ({
    url,
    tables: Object.fromEntries(
      tables.map((table) => [table, { kind: copyOf({ columns: [], name, table: name }), deletes: 'keep' }]),
    ),
  });
  const faultsWith = (second: object, url: string | undefined = 'postgres://db/a') =>
    faultsOf({ sources: { first: source(url, 'one', 'public.t'), second } });
  expect(faultsWith(source('postgres://db/a', 'two', 't'))).toEqual([
    expect.stringContaining('first and second have the same url and table t'),
  ]);
  expect(faultsWith(source('postgres://db/a', 'two'))).toEqual([expect.stringContaining('ingestion.send')]);
  expect(faultsWith(source('postgres://db/a', 'two', 'u'))).toEqual([]);
  expect(faultsWith(source('postgres://db/b', 'two', 't'))).toEqual([]);
  expect(faultsWith(source('', 'two', 't'), '')).toEqual([]);
});

test('copies whose default names are the same are refused with both tables and the remedy', () => {
  const copy = { kind: copyOf({ columns: [] }), deletes: 'keep' as const };
  const tables = { 'public."客户"': copy, 'public."订单"': copy };
  expect(() => defineConfig({ sources: { app: { url: 'postgres://app', tables } } })).toThrow(
    /客户.*订单.*copyOf\(\{ name/,
  );
});

test('tables named order and ticket can be copied without a name', () => {
  const copy = { kind: copyOf({ columns: [] }), deletes: 'keep' as const };
  const tables = { 'public."order"': copy, ticket: copy, 'public."客户"': copy };
  const { kinds } = defineConfig({ sources: { app: { url: 'postgres://app', tables } } });
  expect([...kinds.keys()]).toEqual(['public.order', 'public.ticket', '__']);
});

test.each([undefined, 'viewer', null])(
  'a route with the role %s is refused, with both lines to choose from',
  (role) => {
    const note = { ...kind('note'), http: { path: '/notes', role } };
    expect(faultsOf({ kinds: [note] })).toEqual([
      expect.stringMatching(/kind "note": .* \/notes\. Add role: 'sender' .* role: 'anyone'/),
    ]);
  },
);
