import { build, type Plugin } from 'esbuild';
import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import manifest from '../package.json' with { type: 'json' };
import { replaceFile } from '../runtime/replace-file.ts';
import { unlessCurrent } from './last-build.ts';
import { librariesOf, type Library, noticesOf } from './libraries.ts';

export const ROOT = fileURLToPath(new URL('..', import.meta.url));
export const DIST = join(ROOT, 'dist');

/** What programs can import, by the name of the built file. */
export const ENTRY_POINTS = {
  index: 'index.ts',
  client: 'client.ts',
  testing: 'testing/index.ts',
  webhooks: 'plugins/webhooks/index.ts',
};

/** Folders that contain runtime assets, such as SQL files and pages. */
const WITH_ASSETS = ['apis', 'db', 'plugins', 'tables'];

/** The files that `order-ingestion init` copies into a new project. */
const EXAMPLE = ['ingestion.config.ts', 'send.ts', 'post.ts', 'kinds/reading.ts', 'kinds/reading.sql'].map(
  (file) => `examples/own-kind/${file}`,
);

/**
 * Bundles the package's entry points, leaving dependencies external. A few large files load faster than hundreds of small ones. Resolves
 * with the output file names. Scripts from earlier builds are kept, because running processes may still load them.
 */
export async function buildPrograms(): Promise<string[]> {
  const assets = await listAssets();
  const outputs = await unlessCurrent(LAST_BUILD, [ROOT, ...assets].join(), () => bundle(assets, FULL));
  return outputs.map((path) => relative(DIST, path));
}

export const LAST_BUILD = join(ROOT, 'node_modules', '.cache', 'last-build.json');

export const listAssets = async () => [...(await Promise.all(WITH_ASSETS.map(assetsIn))).flat(), ...EXAMPLE];

interface Edition {
  dist: string;
  /** The packages that are not bundled. */
  external: string[];
  define?: Record<string, string>;
  plugins?: Plugin[];
  /** Libraries that are shipped without passing through the bundler. */
  libraries?: Library[];
}

const FULL: Edition = {
  dist: DIST,
  // TypeBox and @exodus/bytes are bundled, because they consist of many small files, which would slow every start.
  external: Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies }).filter(
    (name) => !['typebox', '@exodus/bytes'].includes(name),
  ),
};

export async function bundle(
  assets: readonly string[],
  { dist, external, define, plugins = [], libraries = [] }: Edition,
) {
  const sql = await Promise.all(
    assets
      .filter((path) => path.endsWith('.sql'))
      .sort()
      .map(async (path) => [path, await readFile(join(ROOT, path), 'utf8')]),
  );
  const { outputFiles, metafile } = await build({
    ...{ absWorkingDir: ROOT, entryPoints: { ...ENTRY_POINTS, cli: 'cli/main.ts' }, outdir: dist, write: false },
    // Code splitting lets each command load only what it needs.
    ...{ bundle: true, splitting: true, chunkNames: 'chunks/[name]-[hash]' },
    external,
    ...{ platform: 'node', format: 'esm', target: 'node20.19', logLevel: 'warning' },
    // Source maps let stack traces point to the original files. The source code itself is not shipped.
    ...{ sourcemap: true, sourcesContent: false },
    banner: { js: REQUIRE_CHECK },
    define: {
      ...define,
      'import.meta.url': 'urlOfSource',
      urlOfChunk: 'import.meta.url',
      EMBEDDED_SQL: JSON.stringify(JSON.stringify(sql)),
    },
    metafile: true,
    plugins: [...plugins, PLACES],
  });
  // The name of an input can end with the attributes of its import.
  const sources = Object.keys(metafile.inputs).map((name) => join(ROOT, name.replace(/ with \{.*/, '')));
  const bundled = await librariesOf(sources.filter((path) => relative(ROOT, path).includes('node_modules')));
  const notices = Object.entries(noticesOf([...bundled, ...libraries])).map(([path, text]) => ({
    path: join(dist, path),
    contents: Buffer.from(text),
  }));
  const copies = assets.map(async (path) => ({ path: join(dist, path), contents: await readFile(join(ROOT, path)) }));
  const files = [...(await Promise.all(copies)), ...notices, ...outputFiles];
  // Write chunks before the entry points that import them, because other processes may be building or starting concurrently.
  const isAtTop = ({ path }: { path: string }) => Number(dirname(path) === dist);
  for (const { path, contents } of files.toSorted((a, b) => isAtTop(a) - isAtTop(b))) {
    const old = await readFile(path).catch(() => undefined);
    if (old?.equals(contents)) continue;
    await mkdir(dirname(path), { recursive: true });
    await replaceFile(path, contents, path === join(dist, 'cli.js') ? 0o777 : 0o666);
  }
  await removeStaleSql(dist, assets);
  const others = [...assets, 'build/build.ts', 'build/libraries.ts', 'package.json', 'tsconfig.json'];
  return { inputs: [...sources, ...others.map((path) => join(ROOT, path))], outputs: files.map(({ path }) => path) };
}

/** Processes run every SQL file in a folder, so one that an earlier build has copied must not outlive its source. */
async function removeStaleSql(dist: string, assets: readonly string[]): Promise<void> {
  for (const path of await readdir(dist, { recursive: true }))
    if (path.endsWith('.sql') && !assets.includes(path)) await rm(join(dist, path), { force: true });
}

async function assetsIn(folder: string): Promise<string[]> {
  const entries = await readdir(join(ROOT, folder), { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile() && !/\.ts$|^tsconfig\.json$/.test(entry.name));
  return files.map(({ parentPath, name }) => relative(ROOT, join(parentPath, name)));
}

/** In an ESM bundle, esbuild replaces `require` with a stub that throws. This banner fails with a clear error before any dependency hits the stub. */
const REQUIRE_CHECK = `if (typeof require === 'function') try { require('node:os'); } catch { throw new Error('order-ingestion needs require in an ESM bundle. Bundle as CommonJS, or add the banner from its docs/embedding.md'); }`;

const PACKAGE_FILES = join(ROOT, 'runtime', 'package-files.ts');

const PLACES: Plugin = {
  name: 'places',
  setup: (compiler) => {
    // Make `import.meta.url` the URL that this file would have in `dist` if it weren't bundled, so that relative paths to assets still work.
    compiler.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const code = await readFile(path, 'utf8');
      const place =
        path === PACKAGE_FILES
          ? 'const urlOfSource = urlOfChunk;'
          : `import { PACKAGE_URL } from ${JSON.stringify(PACKAGE_FILES)}; const urlOfSource = new URL(${JSON.stringify(relative(ROOT, path))}, PACKAGE_URL).href;`;
      return { contents: code.includes('import.meta.url') ? place + code : code, loader: 'ts' };
    });
  },
};
