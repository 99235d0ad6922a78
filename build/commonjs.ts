// Jest has its own `require`, which cannot load ES modules, so the package also has a CommonJS form. Node and bundlers never use it.
import { transform } from 'esbuild';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFile } from '../runtime/replace-file.ts';
import { DIST, ENTRY_POINTS } from './build.ts';

/** Converts the built entry points and every chunk that they import. Resolves with the output file names. */
export async function buildCommonJs(dist = DIST): Promise<string[]> {
  const files = new Map([['chunks/require.cjs', REQUIRE]]);
  const modules = new Set(Object.keys(ENTRY_POINTS));
  // This loop also visits modules that are added to the set while it runs.
  for (const name of modules) {
    const source = (await readFile(join(dist, `${name}.js`), 'utf8')).replaceAll(IMPORT, (_, path: string) => {
      modules.add(join(name, '..', path));
      return `${path}.cjs`;
    });
    const chunks = name.startsWith('chunks') ? '.' : './chunks';
    const { code } = await transform(source, {
      ...{ format: 'cjs', target: 'node20.19', supported: { 'dynamic-import': false } },
      banner: `'use strict'; require = require('${chunks}/require.cjs')(require);`,
      define: { 'import.meta.url': 'require.url' },
    });
    files.set(`${name}.cjs`, code);
  }
  for (const [name, source] of Object.entries(ENTRY_POINTS))
    files.set(`${name}.d.cts`, `${SHARED_TYPES}\nexport * from './${source.replace(/ts$/, 'js')}';\n`);
  for (const [name, text] of files) await replaceFile(join(dist, name), text);
  return [...files.keys()];
}

const IMPORT = /(?<=(?:from |import ?\(?)")(\.\.?\/[^"]+)\.js(?=")/g;

const SHARED_TYPES = '// @ts-ignore Both forms share their types, although `module: node16` forbids this import.';

const REQUIRE = `'use strict';
// Some dependencies are ES modules, or require them. If the test runner cannot load one, Node does.
const { fileURLToPath, pathToFileURL } = require('node:url');
const ofNode = require('node:vm').runInThisContext('process').getBuiltinModule('module').createRequire(__filename);
// This one would only fail later, when it requires its parts.
const refused = new Set(['@fastify/swagger-ui']);

module.exports = (ofRunner) => {
  const load = (given) => {
    if (given.startsWith('.')) return ofRunner(given);
    const name = given.startsWith('file:') ? fileURLToPath(given) : given;
    try {
      if (!refused.has(name)) return ofRunner(name);
    } catch {
      refused.add(name);
    }
    return ofNode(name);
  };
  // The package finds its files relative to the folder of its chunks.
  return Object.assign(load, { url: pathToFileURL(__filename).href });
};
`;
