// The light edition has the same source and name. It depends on as little as possible, so that it changes no package of an application.
import type { Plugin } from 'esbuild';
import { execFile } from 'node:child_process';
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { isBuiltin } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { promisify } from 'node:util';
import manifest from '../package.json' with { type: 'json' };
import { bundle, DIST, listAssets, ROOT } from './build.ts';
import { buildCommonJs } from './commonjs.ts';
import { librariesOf } from './libraries.ts';

/** Most of these are shared with an application, or our types refer to them. npm upgrades older copies, so keep the minimums low. */
export const LIGHT_DEPENDENCIES = {
  '@opentelemetry/api': '^1.4.0',
  '@types/pg': '^8.11.0',
  // It contains other libraries without their versions and licenses, so we cannot ship it.
  'get-tsconfig': '^4.10.0',
  pg: '^8.16.0',
  'pg-types': '^2.2.0',
  pino: '^9.0.0 || ^10.0.0',
  'prom-client': '^15.0.0',
};

/** The oldest Node on which our code runs. The full package declares a newer one, because some of its dependencies do. */
export const LIGHT_ENGINES = { node: '>=20.19' };

/**
 * These become empty modules. The code that uses them checks the edition first. Swagger UI is a bundle of about a hundred libraries, whose
 * versions it does not record.
 */
const LEFT_OUT = /^(mongodb|@platformatic\/kafka|ioredis|fflate|@fastify\/swagger-ui)$/;

/** The files of libraries that go into `dist/libraries`, because browsers or the compiler read them. */
const COPIED = {
  'lit-html': /^(directives\/)?[\w-]+\.js$/,
  diff: /^libesm\/diff\/(array|base)\.js$/,
  typebox: /\.d\.mts$/,
  '@standard-schema/spec': /^dist\/index\.d\.ts$/,
};
const COPIED_TYPES = { typebox: 'build/index.mjs', '@standard-schema/spec': 'dist/index.js' };

export const LIGHT_TARBALL = `${manifest.name}-light-${manifest.version}.tgz`;

const run = promisify(execFile);

/** Writes the tarball into `destination`, and resolves with its path. It takes the type declarations from `dist`, so build those first. */
export async function packLight(destination: string): Promise<string> {
  const tarball = join(destination, LIGHT_TARBALL);
  await inTemporaryFolder(async (folder) => {
    await buildLight(folder);
    await run('npm', ['pack', '--silent'], { cwd: folder });
    await cp(join(folder, `${manifest.name}-${manifest.version}.tgz`), tarball);
  });
  return tarball;
}

/** Tags a commit that has only the unpacked tarball, and no parent. The work tree, the index and the branches stay as they are. */
export async function tagLight(tarball: string, repository: string): Promise<string> {
  const tag = `light-${manifest.version}`;
  await inTemporaryFolder(async (folder) => {
    await run('tar', ['-xzf', tarball, '-C', folder]);
    const env = { ...process.env, GIT_INDEX_FILE: join(folder, 'index'), GIT_WORK_TREE: join(folder, 'package') };
    const git = async (...args: string[]) => (await run('git', args, { cwd: repository, env })).stdout.trim();
    await git('-c', 'core.autocrlf=false', 'add', '--all', '--force');
    await git('tag', tag, await git('commit-tree', '-m', `Light edition ${manifest.version}`, await git('write-tree')));
  });
  return tag;
}

async function inTemporaryFolder(use: (folder: string) => Promise<void>): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'light-'));
  await use(folder).finally(() => rm(folder, { recursive: true }));
}

async function buildLight(folder: string): Promise<void> {
  const dist = join(folder, 'dist');
  const copied = await Promise.all(Object.entries(COPIED).map(([name, files]) => copyLibrary(name, files, dist)));
  await bundle(await listAssets(), {
    dist,
    external: Object.keys({ ...LIGHT_DEPENDENCIES, ...manifest.optionalDependencies }),
    define: { LIGHT_EDITION: 'true' },
    plugins: [BUNDLING],
    libraries: await librariesOf(copied.flat()),
  });
  await Promise.all([buildCommonJs(dist), copyTypes(dist)]);
  for (const file of ['README.md', 'LICENSE', ...manifest.files.filter((name) => !/^!?dist/.test(name))])
    await cp(join(ROOT, file), join(folder, file), { recursive: true });
  // Without scripts, an installation from Git builds nothing.
  const omitted = ['scripts', 'workspaces', 'devDependencies', 'optionalDependencies', 'allowScripts'];
  const light = {
    ...Object.fromEntries(Object.entries(manifest).filter(([key]) => !omitted.includes(key))),
    engines: LIGHT_ENGINES,
    dependencies: LIGHT_DEPENDENCIES,
    // The Dockerfile reads these. As optional peers, they would conflict with other versions in an application.
    suggestedDependencies: manifest.optionalDependencies,
  };
  await writeFile(join(folder, 'package.json'), `${JSON.stringify(light, undefined, 2)}\n`);
}

async function filesIn(folder: string, pattern: RegExp): Promise<string[]> {
  return (await readdir(folder, { recursive: true })).filter((file) => pattern.test(file));
}

/** Resolves with the paths of the originals. */
async function copyLibrary(name: string, pattern: RegExp, dist: string): Promise<string[]> {
  const from = join(ROOT, 'node_modules', name);
  const files = await filesIn(from, pattern);
  await Promise.all(files.map((file) => cp(join(from, file), join(dist, 'libraries', name, file))));
  return files.map((file) => join(from, file));
}

async function copyTypes(dist: string): Promise<void> {
  for (const file of await filesIn(DIST, /\.d\.ts$/)) {
    let text = await readFile(join(DIST, file), 'utf8');
    for (const [name, entry] of Object.entries(COPIED_TYPES)) {
      const path = `./${relative(dirname(file), join('libraries', name, entry))}`;
      text = text.replaceAll(new RegExp(`(?<=(from |import\\()['"])${name}(?=['"])`, 'g'), path);
    }
    await mkdir(dirname(join(dist, file)), { recursive: true });
    await writeFile(join(dist, file), text);
  }
}

const BUNDLING: Plugin = {
  name: 'bundling',
  setup(compiler) {
    const isExternal = (path: string) => isBuiltin(path) || compiler.initialOptions.external?.includes(path);
    compiler.onResolve({ filter: /^[^./]/ }, ({ path, kind, importer }) => {
      if (LEFT_OUT.test(path)) return { path, namespace: 'left-out' };
      if (isExternal(path)) return kind === 'require-call' ? { path, namespace: 'required' } : undefined;
      return kind === 'dynamic-import' && importer.endsWith('.ts') ? { path, namespace: 'lazy' } : undefined;
    });
    compiler.onLoad({ filter: /./, namespace: 'left-out' }, () => ({ contents: 'module.exports = {};' }));
    // An ES module has no `require`, so these calls become imports. OpenTelemetry's API has a default export that lacks most of it.
    compiler.onLoad({ filter: /./, namespace: 'required' }, ({ path }) => ({
      contents: `import ${path === '@opentelemetry/api' ? '* as ' : ''}all from '${path}'; module.exports = all;`,
    }));
    // A dynamic import of bundled CommonJS would lose its named exports, so it gets a module that lists them.
    compiler.onLoad({ filter: /./, namespace: 'lazy' }, async ({ path }) => {
      const names = Object.keys((await import(path)) as object).filter((name) => /^[a-z]\w*$/i.test(name));
      return { contents: `export { ${names.join(', ')} } from '${path}';`, resolveDir: ROOT };
    });
    // The main file of glob is a bundle, which would hide its dependencies from our list.
    compiler.onResolve({ filter: /^glob$/ }, ({ kind, resolveDir }) =>
      compiler.resolve('glob/raw', { kind, resolveDir }),
    );
  },
};
