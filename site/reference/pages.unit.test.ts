import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { EXAMPLES, pathOf } from '../../cli/examples.ts';
import { ORDER_SETTINGS } from '../../config/order-settings.ts';
import { KNOWN_SETTINGS } from '../../config/settings.ts';
import { COMMANDS } from './commands.ts';
import { pages } from './pages.ts';
import { prose, readSource } from './text.ts';

const generated = pages();

test.each(Object.keys(generated))('%s is up to date (make docs)', (path) => {
  expect(readSource(path), `${path} is stale. Run: make docs`).toBe(generated[path]);
});

test('every command has an example in cli/examples.ts, which uses only its options', () => {
  expect(Object.keys(EXAMPLES).sort()).toEqual(COMMANDS.map(pathOf).sort());
  // `desk-user` parses its own options.
  for (const command of COMMANDS.filter((one) => one.name() !== 'desk-user')) {
    const used = EXAMPLES[pathOf(command)]?.join(' ').match(/--[a-z-]+/g) ?? [];
    expect(
      command.options.map(({ long }) => long),
      pathOf(command),
    ).toEqual(expect.arrayContaining([...used]));
  }
});

test('every setting has a section, except those of the demonstration', () => {
  const names = Object.keys(KNOWN_SETTINGS).filter((name) => !(name in ORDER_SETTINGS));
  expect(names.filter((name) => !generated['docs/reference/settings.md']?.includes(`\n### ${name}\n`))).toEqual([]);
});

test('every metric is listed', () => {
  const files = ['apis', 'consumer', 'desk', 'kafka-relay', 'plugins', 'rabbitmq', 'tables'].flatMap((folder) =>
    readdirSync(new URL(`../../${folder}`, import.meta.url), { recursive: true, encoding: 'utf8' })
      .map((name) => `${folder}/${name}`)
      .filter((path) => path.endsWith('.ts') && !/\.(test|fixture)\.ts$|^plugins\/orders\//.test(path)),
  );
  const names = files.flatMap((path) =>
    [...readSource(path).matchAll(/\b(?:counter|gauge|histogram|tally)\(\s*'(\w+)'/g)].map(([, name = '']) => name),
  );
  expect(names).toContain('consumer_outage');
  expect(names.filter((name) => !generated['docs/reference/metrics.md']?.includes(`\`${name}\``))).toEqual([]);
});

test('literals in a plain text become code, and pages become links', () => {
  expect(prose('Pass --url, or set INGESTION_URL to http://host:8000/a. See `a_b` in docs/access.md#users.')).toBe(
    'Pass `--url`, or set `INGESTION_URL` to `http://host:8000/a`. See `a_b` in [docs/access.md#users](../access.md#users).',
  );
});
