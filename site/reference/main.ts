// Writes docs/reference.
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ROOT } from '../../runtime/data-folder.ts';
import { apiPages } from './api.ts';
import { pages } from './pages.ts';

for (const [path, text] of Object.entries({ ...(await apiPages()), ...pages() })) {
  const file = join(ROOT, path);
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, text);
}
