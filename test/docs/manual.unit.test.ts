import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { describe, expect, test } from 'vitest';
import { ABOUT_ORDERS, codeOf, documentAt, documents, linksOf, read, ROOT, spansOf } from './documents.ts';

const manifest = JSON.parse(read('package.json')) as { files: string[] };

/** Whether npm packs this file. It always includes the README and the license. */
function isShipped(path: string): boolean {
  const isIn = (entry: string) => path === entry || path.startsWith(`${entry}/`);
  const excluded = manifest.files.filter((entry) => entry.startsWith('!')).map((entry) => entry.slice(1));
  return ['README.md', 'LICENSE', ...manifest.files].some(isIn) && !excluded.some(isIn);
}

const shipped = documents.filter(({ path }) => isShipped(path));
const general = shipped.filter(({ path }) => !ABOUT_ORDERS.test(path));

test.each(shipped)('$path links only to files in the installed package', (document) => {
  expect(linksOf(document).filter(({ path }) => !isShipped(path))).toEqual([]);
});

test('the index lists every page of the manual', () => {
  const listed = ['docs/README.md', 'demo/README.md'].flatMap((index) => linksOf(documentAt(index)));
  const pages = documents.map(({ path }) => path).filter((path) => path.startsWith('docs/'));
  expect(pages.filter((page) => !listed.some(({ path }) => path === page))).toEqual([]);
});

test.each(general.filter(({ path }) => /^docs\/(?!README|architecture|performance)/.test(path)))(
  '$path shows an example before its first section',
  ({ text }) => {
    expect(text.split(/^## /m)[0]).toContain('```');
  },
);

describe.each(general)('$path', (document) => {
  test('does not use the words of the demonstration', () => {
    // Code spans and alerts have released names, such as the exchange `orders`. The glossary explains them.
    const text = document.text
      .replaceAll(/^ *```[\s\S]*?^ *```$|`[^`]*`|\]\([^)]*\)|order-ingestion/gm, '')
      .replaceAll(/\s+/g, ' ');
    expect(text.match(/\b(orders|an order(?!, once)|products?|shop|storefronts?|endput)\b/gi)).toBeNull();
    const renamed = /ENDPUT_DATABASE_URL|STOREFRONT_|\/v0\/orders|order-ingestion storefront/;
    expect(codeOf(document).filter((code) => renamed.test(code))).toEqual([]);
  });

  // The README also says how to run the demonstration in a clone.
  // The page about performance names the command that reproduces its comparison.
  if (['README.md', 'docs/performance.md'].includes(document.path)) return;
  test('needs no command that only a clone has', () => {
    expect(codeOf(document).filter((code) => /^(make|npm run) /m.test(code))).toEqual([]);
  });
});

/** The names that a module exports, including types. */
function exportsOf(path: string): string[] {
  const { statements } = ts.createSourceFile(path, read(path), ts.ScriptTarget.Latest);
  return statements.flatMap((statement) => {
    if (ts.isExportDeclaration(statement)) {
      const names = statement.exportClause;
      if (!names && statement.moduleSpecifier && (statement.moduleSpecifier as ts.StringLiteral).text === './client.ts')
        return [];
      // The types that are only exported for the compiler have no entries.
      if (!names && statement.isTypeOnly) return [];
      if (!names || !ts.isNamedExports(names)) throw new Error(`${path} has to name each of its exports`);
      return names.elements.map(({ name }) => name.text);
    }
    const modifiers = ts.canHaveModifiers(statement) ? ts.getModifiers(statement) : undefined;
    if (!modifiers?.some(({ kind }) => kind === ts.SyntaxKind.ExportKeyword)) return [];
    const declarations = ts.isVariableStatement(statement) ? statement.declarationList.declarations : [statement];
    return declarations.map((declaration) => (declaration as unknown as { name: ts.Identifier }).name.text);
  });
}

test.each(['index.ts', 'client.ts', 'testing/index.ts', 'plugins/webhooks/index.ts'])(
  'the API reference names every export of %s',
  (path) => {
    const references = ['docs/api.md', 'docs/orders/kind.md'].map(documentAt);
    const named = references.flatMap(({ text }) => text.match(/^\| [^|]+\|/gm) ?? []).flatMap(spansOf);
    const names = named.map((span) => /^\w+/.exec(span)?.[0]);
    expect(exportsOf(path).length).toBeGreaterThan(1);
    expect(exportsOf(path).filter((name) => !names.includes(name))).toEqual([]);
  },
);

test('docs/commands.md names every command with its options', () => {
  const { text } = documentAt('docs/commands.md');
  const files = readdirSync(join(ROOT, 'cli')).filter((name) => /^[a-z-]+\.ts$/.test(name));
  const definitions = files.flatMap((name) => read(`cli/${name}`).split('new Command(').slice(1));
  // The others are the program itself and hidden commands.
  const commands = definitions.filter((code) => /^'(?!order-ingestion)[a-z-]+'\)\s+\.description/.test(code));
  expect(commands.length).toBeGreaterThan(15);
  for (const code of commands) {
    const [, name = ''] = code.split("'");
    const row = text.split('\n').find((line) => new RegExp(`^\\| \`${name}[ \`]`).test(line));
    expect(row, name).toBeDefined();
    for (const [, option = ''] of code.matchAll(/\.option\(\s*'(--[a-z-]+)/g)) expect(row).toContain(`\`${option}`);
  }
});
