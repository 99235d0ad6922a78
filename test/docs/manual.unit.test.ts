import { describe, expect, test } from 'vitest';
import { pagesOf } from '../../site/pages.ts';
import {
  ABOUT_ORDERS,
  blocksOf,
  codeOf,
  type Document,
  documents,
  isGenerated,
  linksOf,
  proseOf,
  read,
} from './documents.ts';

const manifest = JSON.parse(read('package.json')) as { files: string[] };

/** Whether npm packs this file. It always includes the README and the license. */
function isShipped(path: string): boolean {
  const isIn = (entry: string) => path === entry || path.startsWith(`${entry}/`);
  const excluded = manifest.files.filter((entry) => entry.startsWith('!')).map((entry) => entry.slice(1));
  return ['README.md', 'LICENSE', ...manifest.files].some(isIn) && !excluded.some(isIn);
}

const byPath = (list: Document[]) => list.map((document) => [document.path, document] as const);
const shipped = documents.filter(({ path }) => isShipped(path));
const manual = documents.filter(({ path }) => path.startsWith('docs/'));
const written = manual.filter((page) => !isGenerated(page) && !ABOUT_ORDERS.test(page.path));

test.each(byPath(shipped))('%s links only to files in the installed package', (_, document) => {
  expect(linksOf(document).filter(({ path }) => !isShipped(path))).toEqual([]);
});

test('the index, which is also the navigation of the site, lists every page once', () => {
  const listed = pagesOf(read('docs/README.md')).flatMap(({ pages }) => pages.map(({ path }) => path));
  const inDocs = listed.filter((path) => path.startsWith('docs/'));
  expect(['docs/README.md', ...inDocs].toSorted()).toEqual(manual.map(({ path }) => path).toSorted());
});

const wordsIn = ({ text }: Document) => text.trim().split(/\s+/).length;

test.each(byPath(manual.filter(isGenerated)))('%s has at most 7,000 words', (_, page) => {
  expect(wordsIn(page), 'Split the page by topic').toBeLessThanOrEqual(7_000);
});

test('the written pages have at most 44,000 words', () => {
  const pages = documents.filter((page) => page.path.startsWith('docs/') && !isGenerated(page));
  expect(pages.reduce((sum, page) => sum + wordsIn(page), 0)).toBeLessThanOrEqual(44_000);
});

const inFolder = (pattern: RegExp) => byPath(written.filter(({ path }) => pattern.test(path)));

test.each(inFolder(/^docs\/(?!README|performance)/))('%s begins with code', (_, { text }) => {
  expect(text.split(/^## /m)[0]).toContain('```');
});

test.each(inFolder(/^docs\/jobs\//))('%s needs no word of the other guides', (_, page) => {
  const words = /\b(messages?|broker|publishers?|sources?|balance|tickets?|destination|web process|scheduler)\b/gi;
  expect(proseOf(page).match(words)).toBeNull();
});

// These two pages say how to build the package, and how to repeat a measurement.
test.each(inFolder(/^docs\/(?!install|performance)/))('%s needs no command that only a clone has', (_, page) => {
  expect(codeOf(page).filter((code) => /^(make|npm run) /m.test(code))).toEqual([]);
});

describe.each(byPath(written))('%s', (_, page) => {
  test('has no JavaScript, which no compiler would check', () => {
    expect(blocksOf(page).filter(({ language, source }) => /^(js|)$/.test(language) && !source)).toEqual([]);
  });

  test('does not use the words of the demonstration', () => {
    const text = proseOf(page).replaceAll('order-ingestion', '');
    expect(text.match(/\b(orders|an order(?!, once)|products?|shop|storefronts?|endput)\b/gi)).toBeNull();
    expect(codeOf(page).filter((code) => code.includes('/v0/orders'))).toEqual([]);
  });
});
