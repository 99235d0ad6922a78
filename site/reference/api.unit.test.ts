import { describe, expect, test } from 'vitest';
import * as client from '../../client.ts';
import * as main from '../../index.ts';
import * as webhooks from '../../plugins/webhooks/index.ts';
import * as testing from '../../testing/index.ts';
import { ENTRY_POINTS } from './api-layout.ts';
import { apiPages } from './api.ts';
import { readSource } from './text.ts';

const pages = await apiPages();
const everything = Object.values(pages).join('\n');

/** The text below each heading of an export, by its name. */
const sections = new Map(
  [...everything.matchAll(/^#{3,4} (\w+)\n([^]*?)(?=^#+ |(?![^]))/gm)].map(([, name = '', text = '']) => [name, text]),
);

test.each(Object.keys(pages))('%s is up to date', (path) => {
  expect(readSource(path), `${path} is stale. Run make docs`).toBe(pages[path]);
});

test.each(ENTRY_POINTS)('every name that $entryPoint exports is in the reference', ({ entryPoint }) => {
  const lists = [entryPoint, 'plugins/preset/inferred/kinds.ts', 'plugins/preset/inferred/configs.ts'].flatMap(
    (file) =>
      readSource(file).match(/^export (type )?\{[^}]*\}|^export (async )?(function|const|type|interface) \w+/gm) ?? [],
  );
  const names = lists.flatMap((list) => list.match(/\w+(?=\s*([,}]|$))/g) ?? []);
  expect(names.length).toBeGreaterThan(0);
  expect(names.filter((name) => !sections.has(name) && !everything.includes(`\`${name}\``))).toEqual([]);
});

const callable = Object.entries({ ...client, ...main, ...testing, ...webhooks })
  .filter(([, value]) => typeof value === 'function')
  .map(([name]) => name);

describe.each(callable)('%s', (name) => {
  test('has a summary after its signature', () => {
    expect(sections.get(name)).toMatch(/^\n```text\n[^`]+```\n\n(?!```|Types: )\S/);
  });

  test('has an example that imports it', () => {
    expect(sections.get(name)).toMatch(new RegExp(`^import \\{[^}]*\\b${name}\\b`, 'm'));
  });
});

test('every option has a comment', () => {
  const withOptions = /(Options|Definition)$|^(Source|SourceTable|Program|Schedule|HttpRoute|When|DebounceTimes)$/;
  // The line with an option's name ends in a backslash if a comment follows.
  const bare = [...sections]
    .filter(([name]) => withOptions.test(name))
    .flatMap(([name, text]) =>
      [...text.matchAll(/^- \*\*`(\w+).*[^\\\n]$/gm)].map(([, option]) => `${name}.${option}`),
    );
  expect(bare).toEqual([]);
});

test.each([
  ['KindDefinition', ['name', 'handle', 'retries', 'timeout', 'http', 'from']],
  ['ConfigDefinition', ['kinds', 'broker', 'databaseUrl']],
])('%s shows its own options and those that it inherits', (name, options) => {
  const shown = [...(sections.get(name) ?? '').matchAll(/^- \*\*`(\w+)/gm)].map(([, option]) => option);
  expect(shown).toEqual(expect.arrayContaining(options));
});
