import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import Type from 'typebox';
import { expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import demonstration from '../ingestion.config.ts';
import { defineKind as defineFullKind } from '../index.ts';
import { start } from '../local/start.ts';
import { describeConfig } from '../local/watch.ts';
import { startForTest, tryKind } from '../testing/index.ts';
import { defineKind } from '../messages/define-kind.ts';
import { order } from '../plugins/orders/kind.ts';
import { github } from '../plugins/webhooks/index.ts';
import { copyOf } from '../messages/source-table.ts';
import { defineConfig } from '../plugins/preset/config.ts';

/** Options may have any form, as in a program in JavaScript. */
const note = (options: object = {}) =>
  defineKind({
    ...{ name: 'note', data: Type.Object({ text: Type.String() }), table: 'notes', columns: ['text'] },
    ...{ title: () => 'note', handle: () => ({ text: '' }) },
    ...options,
  });
const warningsOf = (definition: object) => defineConfig(definition).warnings;

test('the demonstration has no warnings', () => {
  expect(demonstration.warnings).toEqual([]);
});

test('misspelled options of a kind are named with a suggestion, even if the kind is given another handler', () => {
  const kind = note({
    retry: { attempts: 1 },
    http: { path: '/notes', role: 'anyone', answer: 'Thanks', compleet: () => ({}) },
  });
  expect(warningsOf({ kinds: [{ ...kind, handle: () => ({}) }] })).toEqual([
    'kind "note": retry is not an option, so it is ignored. Did you mean retries?',
    'kind "note": http.compleet is not an option, so it is ignored. Did you mean complete?',
  ]);
});

test('a misspelled option beside a built-in kind is named, but a member of its own is not', () => {
  expect(warningsOf({ kinds: [{ ...order, handler: () => ({}), client: {} }] })).toEqual([
    'kind "order": handler is not an option, so it is ignored. Did you mean handle?',
  ]);
});

test('misspelled options of copies, tables, sources and programs are named', () => {
  const options = { columns: ['id'], tabel: 'bills', deletes: 'follow' };
  expect(
    warningsOf({
      sources: {
        billing: { prot: 8001, tables: { invoices: { kind: copyOf(options), deletes: 'keep', delete: 'follow' } } },
      },
      programs: { mail: { main: 'mail.ts', port: 1, portVariable: 'PORT', urlvariable: 'MAIL_URL' } },
    }),
  ).toEqual([
    'kind "invoices": tabel is not an option, so it is ignored. Did you mean table?',
    'kind "invoices": deletes is an option of the table, so copyOf ignores it. Move it next to kind',
    'sources.billing: prot is not an option, so it is ignored. Did you mean port?',
    'programs.mail: urlvariable is not an option, so it is ignored. Did you mean urlVariable?',
    'sources.billing.tables["invoices"]: delete is not an option, so it is ignored. Did you mean deletes?',
  ]);
});

test('a check that incoming messages skip is reported', () => {
  const check = () => undefined;
  const http = { path: '/notes', webhook: github({ secret: 'made up' }) };
  const of = (options: object) =>
    warningsOf({ kinds: [defineFullKind({ name: 'note', data: Type.Object({}), handle: check, ...options })] });
  expect(of({ check, http })).toEqual([expect.stringContaining('check is not called for incoming webhooks')]);
  expect(of({ check, from: { queue: 'notes' } })).toEqual([
    expect.stringContaining('check is not called for the messages of from'),
  ]);
  expect([...of({ http }), ...of({ check, http: { path: '/notes', role: 'anyone' } })]).toEqual([]);
});

class ForeignSchema {
  '~standard' = { vendor: 'zod', version: 1 };
}

test.each([
  ['that is a function', () => true, 'data is not a TypeBox schema'],
  ['that validates with a function', { type: 'object', parse: () => true }, 'data is not a TypeBox schema'],
  ['of Zod inside Type.Unsafe', Type.Unsafe(z.object({})), 'data is not a TypeBox schema'],
  ['without Type.Object', { text: Type.String() }, 'data is not a TypeBox schema'],
  ['with a foreign part', Type.Object({ tags: Type.Array(new ForeignSchema()) }), 'data.tags is not a TypeBox schema'],
])('a schema %s is reported, because it validates nothing', (_, data, warning) => {
  expect(warningsOf({ kinds: [note({ data })] })).toEqual([expect.stringContaining(warning)]);
});

test('a plain JSON schema validates, so it is accepted', () => {
  const kind = note({
    data: { type: 'object', required: ['text'], properties: { text: { type: 'string' }, any: {} } },
  });
  expect(warningsOf({ kinds: [kind] })).toEqual([]);
  expect(() => kind.read({ message_id: crypto.randomUUID(), data: { text: 1 } })).toThrow('data.text');
});

test('migrations of the same name are reported, unless their kinds share the folder', () => {
  const root = mkdtempSync(join(tmpdir(), 'migrations-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const folder of ['a', 'b']) {
    mkdirSync(join(root, folder));
    for (const file of ['0001_init.sql', `0002_${folder}.sql`, 'README.md'])
      writeFileSync(join(root, folder, file), '');
  }
  const kinds = ['a', 'a/', 'b', 'missing'].map((folder, n) =>
    note({ name: `kind${n}`, table: `notes${n}`, migrations: pathToFileURL(join(root, folder)) }),
  );
  expect(warningsOf({ kinds })).toEqual([
    expect.stringContaining('kinds "kind0" and "kind2" both have a migration 0001_init.sql'),
  ]);
});

test.each([
  ['timout', 'Did you mean timeout?'],
  ['tilte', 'Did you mean title?'],
  ['retry', 'Did you mean retries?'],
  ['attempts', 'Use retries.attempts'],
  ['policy', 'Use unique or debounce'],
  ['transactional', 'Use store'],
  ['ignoreDependencyOnFailure', "Use waitFor with onDead: 'pass'"],
])('development and tests refuse the option %s', async (name, advice) => {
  const kind = note({ [name]: 1 });
  const config = defineConfig({ kinds: [kind] });
  const error = `kind "note": ${name} is not an option. ${advice}`;
  await expect(tryKind(kind, { text: '' })).rejects.toThrow(error);
  await expect(startForTest(config)).rejects.toThrow(error);
  await expect(start({ CONSUMERS: 'none' }, config)).rejects.toThrow(error);
  expect(() => describeConfig(config)).toThrow(error);
});

test.each(['meta', 'owner', 'tags', 'description'])('the property %s only causes a warning', async (name) => {
  const kind = note({ [name]: 1 });
  expect(warningsOf({ kinds: [kind] })).toEqual([expect.stringContaining(`${name} is unknown`)]);
  expect(await tryKind(kind, { text: '' })).toMatchObject({ state: 'stored' });
});
