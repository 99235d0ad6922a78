import { execFile } from 'node:child_process';
import { cp, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ROOT } from '../../runtime/data-folder.ts';
import { withoutSettings } from '../harness/environment.ts';

// `make test-all` repeats these tests on another version of Node, because 20 compiles TypeScript and 24 runs it.

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'config-'));
  await mkdir(join(folder, 'kinds'));
  await mkdir(join(folder, 'node_modules'));
  await symlink(ROOT, join(folder, 'node_modules/order-ingestion'));
  await cp(join(ROOT, 'examples/own-kind/kinds'), join(folder, 'kinds'), { recursive: true });
});
afterEach(() => rm(folder, { recursive: true }));

const CONFIG = `import { defineConfig } from 'order-ingestion';
import { reading } from './kinds/reading.ts';
export default defineConfig({ kinds: [reading] });
`;
const IN_JAVASCRIPT = `import { defineConfig, order } from 'order-ingestion';
export default defineConfig({ kinds: [order] });
`;

/** Writes the project and starts a consumer. Resolves with what it prints, which is about a wrong setting once the config is loaded. */
async function load(files: Record<string, string>, NODE_OPTIONS = ''): Promise<string> {
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(folder, name)), { recursive: true });
    await writeFile(join(folder, name), text);
  }
  const env = { ...withoutSettings(process.env), DESTINATION_DATABASE_URL: 'not a URL', NODE_OPTIONS };
  const args = [join(ROOT, 'dist/cli.js'), 'consumer'];
  return new Promise((resolve) => {
    execFile(process.execPath, args, { cwd: folder, env }, (_, printed, errors) => resolve(printed + errors));
  });
}
const LOADED = 'DESTINATION_DATABASE_URL';

test.each([
  ['commonjs', 'ts', CONFIG],
  ['commonjs', 'mts', CONFIG],
  ['module', 'ts', CONFIG],
  ['module', 'js', IN_JAVASCRIPT],
  [undefined, 'ts', CONFIG],
  [undefined, 'mjs', IN_JAVASCRIPT],
])('a project of type %s can have a config in .%s', async (type, extension, config) => {
  const manifest = JSON.stringify({ type });
  expect(await load({ 'package.json': manifest, [`ingestion.config.${extension}`]: config })).toContain(LOADED);
});

const MODULE = '{ "type": "module" }';
const APPLICATION = {
  'package.json': MODULE,
  'tsconfig.json': '{ "extends": "./tsconfig.base.json" }',
  'tsconfig.base.json': '{ "compilerOptions": { "paths": { "@app/*": ["./src/*"] }, "experimentalDecorators": true } }',
  'src/first.ts': "console.log('first runs');",
  'src/plain.ts': 'export const value = 7;\nexport interface Shape { value: number }',
  'src/folder/index.ts': "export { value, Shape } from '../plain.ts';",
  'src/enum.ts': 'enum Level { High = 7 }\nexport const value = Level.High;',
  'src/class.ts': `const marked = (_: unknown) => {};
    @marked class Box { constructor(public value: number) {} }
    export const { value } = new Box(7);`,
  'src/place.ts':
    "enum Level { High = 7 }\nexport const value = import.meta.filename.endsWith('src/place.ts') && Level.High;",
  'src/data.json': '{ "value": 7 }',
};

test.each([
  "import { value } from './src/plain.ts'",
  "import { value } from '@app/plain'",
  "import { value } from './src/plain'",
  "import { value } from './src/plain.js'",
  "import { value } from './src/folder'",
  "import { value, Shape } from './src/plain.ts'",
  "import { value } from './src/enum.ts'",
  "import { value } from './src/class.ts'",
  "import { value } from './src/place.ts'",
  "import { value } from './src/data.json'",
  "const { value } = await import('./src/enum.ts')",
  "import data from './src/data.json' with { type: 'json' }; const { value } = data",
  "const { value } = await import('@app/plain')",
])('a config can use the code of an application, which runs once: %s', async (statement) => {
  const config = `import './src/first.ts';\n${statement};\nconsole.log('value', value);\n${IN_JAVASCRIPT}`;
  const printed = await load({ ...APPLICATION, 'ingestion.config.ts': config });
  expect(printed).toMatch(/^first runs\nvalue 7\nThe consumer's settings/);
});

test('code that its project builds as CommonJS keeps its variables and its imports', async () => {
  const printed = await load({
    'package.json': '{}',
    'tsconfig.json': '{ "compilerOptions": { "module": "commonjs" } }',
    'node_modules/old/part.js': "module.exports = Object.fromEntries([['value', 7]]);",
    'src/plain.js': "exports.place = require('node:path').basename(__filename);",
    'src/ingestion.config.ts': `import 'server-only';
      import { value } from 'old/part';
      console.log(value, __dirname.endsWith('src'), require('./plain').place, require('order-ingestion').order === order);
      ${IN_JAVASCRIPT}`,
  });
  expect(printed).toMatch(/^7 true plain.js true\nThe consumer's settings/);
});

const projectOf = (type: string | undefined, module: string) => ({
  'package.json': JSON.stringify({ type, sideEffects: false }),
  'tsconfig.json': JSON.stringify({ compilerOptions: { module } }),
});

test.each([
  ['ES modules', projectOf('module', 'nodenext'), ''],
  ['CommonJS', projectOf(undefined, 'commonjs'), ''],
  ['CommonJS with a top-level await', projectOf(undefined, 'commonjs'), 'await 0;'],
  ['a bundler', projectOf(undefined, 'esnext'), ''],
])('files and packages run once and in the written order, also in a cycle, with %s', async (_, project, more) => {
  const printed = await load({
    ...project,
    'node_modules/old/index.js': 'console.log(2); exports.two = 2;',
    'node_modules/new/package.json': '{ "type": "module", "exports": "./index.js" }',
    'node_modules/new/index.js': 'console.log(4);',
    'node_modules/unused/index.js': "console.log('never');",
    'src/first.ts': "import { order } from 'order-ingestion'; console.log(order && 1);",
    'src/plain.cjs': 'module.exports = { three: 3 }; console.log(3);',
    'src/all.ts': "export * from './base';\nexport * from './child';\nexport * from 'old';",
    'src/base.ts': `import { Child } from './all'; console.log(5);
      export interface Shape {}
      export class Base { make = () => new Child() }`,
    'src/child.ts': `import { Base } from './all'; export class Child extends Base {} console.log(6); ${more}`,
    'src/app.ts': "import 'unused'; import './child';",
    'src/parts/one.ts': "export { Child as default, Shape } from '../all'; console.log(8);",
    'src/parts/other.ts': "console.log('never');",
    'ingestion.config.ts': `import './src/first'; import 'old'; import { three } from './src/plain.cjs'; import 'new';
      import { Child, two } from './src/all';
      import { Unused } from 'unused';
      export const start = () => import('./src/app');
      console.log(two + two + three);
      const part = (name: string) => import(\`./src/parts/\${name}.ts\`);
      part('one').then((found) => console.log(found.default === Child));
      ${IN_JAVASCRIPT}`,
  });
  expect(printed.replaceAll('\n', ' ')).toMatch(/^1 2 3 4 5 6 7 8 true The consumer's settings/);
});

test.each([
  ['an import without an extension', "export { two } from './two';"],
  ['an enum', 'enum Level { Low = 2 }\nexport const two = Level.Low;'],
])('CommonJS can use packages that are ES modules, although Node has given up at %s', async (_, part) => {
  const printed = await load({
    ...projectOf(undefined, 'commonjs'),
    'node_modules/new/package.json': '{ "type": "module", "exports": { "./*": "./*.js" } }',
    'node_modules/new/one.js': 'export const one = 1;',
    'node_modules/new/three.js': 'export const three = 3;',
    'two.ts': 'export const two = 2;',
    'part.ts': part,
    'near.ts': "export { three } from './far.ts';",
    'far.ts': "export { three } from 'new/three';",
    'ingestion.config.ts': `${IN_JAVASCRIPT} import { one } from 'new/one';
      import { three } from './near.ts'; import { two } from './part.ts';
      console.log(one, two, three);`,
  });
  expect(printed).toMatch(/^1 2 3\nThe consumer's settings/);
});

test('ES modules and CommonJS can import each other', async () => {
  const printed = await load({
    ...projectOf(undefined, 'commonjs'),
    'node_modules/slow/package.json': '{ "type": "module", "exports": "./index.js" }',
    'node_modules/slow/index.js': 'export default await 1;',
    'one.ts': "export { default } from 'slow';",
    'two.ts': 'export default 2;',
    'cycle.mts': "export default 2; export const { three } = require('./three.mts');",
    'three.mts': "import two from './cycle.mts'; export const three = two + 1;",
    'ingestion.config.mts': `import one from './one'; import two from './two'; import { three } from './cycle.mts';
      console.log(one, two, three, (await import('./two')).default);${IN_JAVASCRIPT}`,
  });
  expect(printed).toMatch(/^1 2 3 2\nThe consumer's settings/);
});

test('in CommonJS, a statement runs before the imports below it, and an error names its line', async () => {
  const printed = await load({
    ...projectOf(undefined, 'commonjs'),
    'mailer.ts': 'export const host = process.env.MAIL_HOST;\nthrow new Error(host);',
    'ingestion.config.ts': `import { env } from 'node:process';
      // Such as dotenv.config()
      Object.assign(env, {
        MAIL_HOST: 'mail.example',
      });
      import './mailer.ts';
      export const start = () => import('./mailer.ts');
      ${IN_JAVASCRIPT}`,
  });
  expect(printed).toMatch(/cannot be used:\nmail.example\n.*mailer\.ts:2/);
});

test('a project that runs on tsx loads its config with it, unless it is missing or cannot', async () => {
  const withScript = JSON.stringify({ type: 'module', scripts: { dev: 'tsx watch src/main.ts' } });
  const reexporting = { 'package.json': withScript, 'ingestion.config.ts': `import './src/folder';${IN_JAVASCRIPT}` };
  expect(await load({ ...APPLICATION, ...reexporting })).toContain(LOADED);
  await symlink(join(ROOT, 'node_modules/tsx'), join(folder, 'node_modules/tsx'));
  expect(await load({})).toContain(LOADED);
  // No compiler can follow this import.
  const config = `await import(['.', 'src', 'enum'].join('/'));${IN_JAVASCRIPT}`;
  expect(await load({ 'ingestion.config.ts': config })).toContain(LOADED);
  expect(await load({ 'package.json': MODULE }, '--import tsx')).toContain(LOADED);
});

test('emitDecoratorMetadata is refused by name until TypeScript is installed, but only where such a file runs', async () => {
  const files = {
    'package.json': MODULE,
    'tsconfig.json': '{ "extends": "./base.json" }',
    'base.json': '{ "compilerOptions": { "experimentalDecorators": true, "emitDecoratorMetadata": true } }',
    'src/parts.ts': `export class Mailer {}
      export interface Shape {}
      export enum Level { High = 'high' }
      export const marked = (_: unknown) => {};
      Object.assign(Reflect, { metadata: (_: string, types: Function[]) => console.log(types.map(({ name }) => name).join()) });`,
    'src/app.ts': `import { Level, Mailer, marked, Shape } from './parts';
      @marked export class App { constructor(a: Mailer, b: Shape, c: Level) {} }`,
    'ingestion.config.ts': `export const start = () => import('./src/app');\n${IN_JAVASCRIPT}`,
  };
  expect(await load(files)).toContain(LOADED);
  const config = `import './src/app';\n${IN_JAVASCRIPT}`;
  expect(await load({ 'ingestion.config.ts': config })).toContain('src/app.ts needs emitDecoratorMetadata');
  await symlink(join(ROOT, 'node_modules/typescript'), join(folder, 'node_modules/typescript'));
  expect(await load({})).toMatch(/^Mailer,Object,String\nThe consumer's settings/);
});

test('a config that fails while it runs is not run again', async () => {
  const config = "import './src/first.ts';\nthrow new SyntaxError('no address');";
  const printed = await load({ ...APPLICATION, 'ingestion.config.ts': config });
  expect(printed).toMatch(/^first runs\ningestion.config.ts cannot be used:\nno address/);
});

test('a path that leads nowhere is not mistaken for a package', async () => {
  const printed = await load({ ...APPLICATION, 'ingestion.config.ts': `import '@app/gone';\n${IN_JAVASCRIPT}` });
  expect(printed).toContain('paths in tsconfig.json');
  expect(printed).not.toContain('npm install');
});

test.each<[string, Record<string, string>, RegExp]>([
  ['a syntax error in a kind', { 'kinds/reading.ts': 'export const reading = {;' }, /kinds\/reading\.ts:1/],
  ['a missing export', { 'kinds/reading.ts': 'export const other = 1;' }, /ingestion\.config\.ts:2/],
  [
    'an error in a kind',
    { 'kinds/reading.ts': "export const reading = 1;\nthrow new Error('no address');" },
    /no address\n.*kinds\/reading\.ts:2/,
  ],
  [
    'a missing package',
    { 'kinds/reading.ts': "import nothing from 'no-such-package';\nexport const reading = nothing;" },
    /Cannot find package 'no-such-package'.*\. Run npm install no-such-package/,
  ],
  ['no default export', { 'ingestion.config.ts': 'export const config = 1;' }, /use export default defineConfig/],
])('%s is reported with its place or advice', async (_, files, expected) => {
  const printed = await load({ 'package.json': MODULE, 'ingestion.config.ts': CONFIG, ...files });
  expect(printed).toContain('ingestion.config.ts cannot be used');
  expect(printed).toMatch(expected);
  expect(printed).not.toContain('.cache');
});

test('mistakes in JavaScript are reported with their line, and a wrong type of module with advice', async () => {
  const broken = 'export default { kinds: [1 };';
  expect(await load({ 'package.json': MODULE, 'ingestion.config.js': broken })).toContain('ingestion.config.js:1:');
  const commonjs = { 'package.json': '{ "type": "commonjs" }', 'ingestion.config.js': IN_JAVASCRIPT };
  expect(await load(commonjs)).toContain('name it ingestion.config.mjs');
});

test('a folder without a config is told where we looked, and how to create one', async () => {
  expect(await load({})).toMatch(/ src, .* dist, dist\/src, build, build\/src\.\n.*\nnpx order-ingestion init/);
});

test.each([
  ['module', IN_JAVASCRIPT],
  [
    'commonjs',
    `Object.defineProperty(exports, '__esModule', { value: true });
    const { defineConfig, order } = require('order-ingestion');
    exports.default = defineConfig({ kinds: [order] });`,
  ],
])("a config that was compiled to type %s is loaded with the project's .env", async (type, config) => {
  const printed = await load({
    'package.json': JSON.stringify({ type }),
    '.env': 'PLACE=project',
    'dist/.env': 'PLACE=dist',
    'dist/ingestion.config.js': `console.log(process.env.PLACE);\n${config}`,
  });
  expect(printed).toMatch(/^project\nThe consumer's settings/);
});
