// Prepares the input of VitePress in site/.staged: the Markdown files that the package ships, their pictures, and llms.txt.
import { cpSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ROOT } from '../runtime/data-folder.ts';
import { llmsText, withoutComments } from './llms.ts';
import { readSource } from './reference/text.ts';

const STAGED = join(ROOT, 'site', '.staged');

const filesIn = (folder: string): string[] =>
  readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name));

function write(path: string, text: string): void {
  mkdirSync(dirname(join(STAGED, path)), { recursive: true });
  writeFileSync(join(STAGED, path), text);
}

/** GitHub shows README.md for a folder, and a web server index.html. */
const forSite = (text: string): string =>
  withoutComments(text).replaceAll(/(\]\((?:[\w./-]*\/)?)README\.md/g, '$1index.md');

rmSync(STAGED, { recursive: true, force: true });
const files = ['README.md', 'CHANGELOG.md', 'SECURITY.md', 'demo/README.md', 'demo/orders.md'];
for (const path of [...files, ...filesIn('docs')]) {
  if (path.endsWith('.md')) write(path.replace(/README\.md$/, 'index.md'), forSite(readSource(path)));
  else if (/\.(png|svg)$/.test(path)) cpSync(join(ROOT, path), join(STAGED, path));
  else if (path.endsWith('.env')) cpSync(join(ROOT, path), join(STAGED, 'public', path));
}
write('public/llms.txt', llmsText());
