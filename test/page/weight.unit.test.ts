import { readdir, readFile } from 'node:fs/promises';
import { join, posix, relative, sep } from 'node:path';
import { brotliCompressSync, gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { LIBRARY_FOLDERS, PAGE_FOLDER } from '../../apis/pages/files.ts';
import { ALL_PAGES } from './all-pages.ts';

/** These include what a page only loads on demand. The desk also has all that concerns other programs' queues. */
const maxBytesOf = (page: string) => (page === '/desk' ? 190_000 : 150_000);
const PAGES = ALL_PAGES.html;
/** Folders by the path that serves them. The last one matches every address. */
const FOLDERS = Object.entries({ ...ALL_PAGES.folders, ...LIBRARY_FOLDERS, '/': PAGE_FOLDER });

async function filesOfThePage() {
  const own = FOLDERS.filter(([prefix]) => !(prefix in LIBRARY_FOLDERS)).map(async ([prefix, folder]) => {
    const entries = await readdir(folder, { recursive: true, withFileTypes: true });
    // The build leaves out tsconfig.json.
    const paths = entries
      .filter((entry) => entry.isFile() && entry.name !== 'tsconfig.json')
      .map((entry) => join(entry.parentPath, entry.name));
    const nameOf = (path: string) => prefix.slice(1) + relative(folder, path).split(sep).join('/');
    return Promise.all(paths.map(async (path) => ({ name: nameOf(path), bytes: await readFile(path) })));
  });
  return (await Promise.all(own)).flat();
}

/** Resolves a module as the import map does. */
const addressOf = (module: string) =>
  module === 'lit-html'
    ? 'lit-html/lit-html.js'
    : module.replace('diff/lib/', 'diff/').replace(/^\/(apis\/pages\/browser\/)?/, '');

/** All files that a page may request, including itself: from its markup and from imports. */
async function filesOf(page: string) {
  const markup = PAGES[page] ?? '';
  const found = new Map<string, Buffer>([['', Buffer.from(markup)]]);
  const read = async (name: string): Promise<void> => {
    if (found.has(name)) return;
    const [prefix = '', folder = ''] = FOLDERS.find(([path]) => `/${name}`.startsWith(path)) ?? [];
    const bytes = await readFile(join(folder, name.slice(prefix.length - 1)));
    found.set(name, bytes);
    // A browser does not request the modules that a JSDoc comment imports for their types.
    const code = bytes.toString().replaceAll(/\/\*\*[^]*?\*\//g, '');
    const imports = code.matchAll(/(?:^import |\bfrom ?|\bimport\()['"]((?:\.|lit-html|diff\/)[^'"]*)['"]/gm);
    const named = [...imports].map(([, file = '']) =>
      addressOf(file.startsWith('.') ? posix.join('/', posix.dirname(name), file) : file),
    );
    await Promise.all(named.map(read));
  };
  const named = [...markup.matchAll(/(?:href|src)="\.\/([\w./-]+\.\w+)(?:#[\w-]+)?"/g)].map(([, file = '']) => file);
  await Promise.all(named.map(read));
  return found;
}

const ADDRESSES = Object.keys(PAGES);
test.each(ADDRESSES)('%s stays within its compressed size, in all languages', async (page) => {
  const files = await filesOf(page);
  expect(files.size).toBeGreaterThan(20);
  expect([...files.keys()]).toEqual(expect.arrayContaining(['text/texts.js', 'lit-html/lit-html.js']));
  for (const compress of [gzipSync, brotliCompressSync]) {
    const weight = [...files.values()].reduce((sum, bytes) => sum + compress(bytes).length, 0);
    expect(weight).toBeLessThan(maxBytesOf(page));
  }
});

test('every served file is used by a page', async () => {
  const asked = new Set((await Promise.all(ADDRESSES.map(filesOf))).flatMap((files) => [...files.keys()]));
  // The light edition's `/docs` runs this script.
  asked.add('docs.js');
  const served = (await filesOfThePage()).map(({ name }) => name);
  expect(served.filter((name) => !asked.has(name))).toEqual([]);
});

test('no file refers to another host', async () => {
  const allowed = new Set(['http://www.w3.org/2000/svg']);
  for (const { name, bytes } of await filesOfThePage()) {
    const named = [...bytes.toString().matchAll(/\b(?:https?|wss?):\/\/[^\s'"`$]+/g)].map(([url]) => url);
    expect([name, named.filter((url) => !allowed.has(url))]).toEqual([name, []]);
  }
});
