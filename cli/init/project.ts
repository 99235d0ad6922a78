import { existsSync } from 'node:fs';
import { cp, mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { CONFIG_NAMES } from '../../config/import-file.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { saveSourceToken } from './dot-env.ts';

/** The starter project template. */
const EXAMPLE = fileURLToPath(new URL('../../examples/own-kind/', import.meta.url));
const CONFIG = 'ingestion.config.ts';
const KIND = ['kinds/reading.ts', 'kinds/reading.sql'];

/** The tsconfig.json for a new project. It works regardless of the `type` field in package.json. */
const TSCONFIG = {
  compilerOptions: {
    ...{ target: 'es2023', module: 'preserve', noEmit: true, strict: true, skipLibCheck: true },
    // These options allow only code that Node can run without compiling it.
    ...{ allowImportingTsExtensions: true, erasableSyntaxOnly: true },
  },
};

/** Entries for .gitignore. The `start` command stores data in `.local/` and generated passwords in `.env`. */
const IGNORED = ['node_modules/', '.local/', '.env'];

const NEXT = `
Start everything on this machine:

  npx order-ingestion start

Then send a first message from another terminal:

  curl localhost:8000/readings -H 'content-type: application/json' \\
    -d '{"sensor": "cellar", "celsius": 11.5, "at": "2026-12-19T18:00:00Z"}'
`;

export const findConfig = (folder: string): string | undefined =>
  CONFIG_NAMES.find((name) => existsSync(join(folder, name)));

/** Creates a project in `folder`, or adds any missing files without overwriting existing ones. Resolves with the message to print. */
export async function initProject(folder: string): Promise<string> {
  const { done, kept, create, createTsconfig, createToken, ignore, report } = createWriter(folder);
  const config = findConfig(folder);
  if (config === undefined) {
    if (await declareModules(join(folder, 'package.json'))) done.push('set "type": "module" in package.json');
    for (const file of KIND) await create(file, (path) => cp(join(EXAMPLE, file), path));
    await createTsconfig();
    await createToken();
    // Write the config last, because a rerun skips the steps above once the config exists.
    await create(CONFIG, (path) => cp(join(EXAMPLE, CONFIG), path));
  } else kept.push(config);
  await ignore();
  return `${report()}\n${config === undefined ? NEXT : ''}`;
}

/** Like `initProject`, but for a database copy. Leaves the module type alone, because `folder` may hold an existing application. */
export async function initCopyProject(folder: string, config: string, saveSecrets: () => void): Promise<string> {
  const { done, create, createTsconfig, createToken, ignore, report } = createWriter(folder);
  if (!existsSync(join(folder, 'package.json'))) await create('package.json', declareModules);
  await createTsconfig();
  await ignore();
  saveSecrets();
  done.push('saved the connection settings in .env');
  await createToken();
  await create(CONFIG, (path) => writeFile(path, config));
  return report();
}

function createWriter(folder: string) {
  const [done, kept]: [string[], string[]] = [[], []];
  const create = async (file: string, write: (path: string) => Promise<unknown>) => {
    if (existsSync(join(folder, file))) return void kept.push(file);
    await mkdir(dirname(join(folder, file)), { recursive: true });
    await write(join(folder, file));
    done.push(`created ${file}`);
  };
  return {
    ...{ done, kept, create },
    createTsconfig: () => create('tsconfig.json', (path) => writeFile(path, `${JSON.stringify(TSCONFIG, null, 2)}\n`)),
    createToken: async () => {
      const said = await saveSourceToken(folder);
      if (said !== undefined) done.push(said);
    },
    ignore: async () => {
      if (await ignoreFiles(join(folder, '.gitignore'))) done.push('added what the system stores here to .gitignore');
    },
    report: () =>
      [...done, ...kept.map((file) => `${file} exists and was left as it is`)].map((line) => `  ${line}`).join('\n'),
  };
}

/** Sets `"type": "module"` if package.json has no `type`, because Node defaults to CommonJS. Resolves with true if the file was changed. */
async function declareModules(path: string): Promise<boolean> {
  const text = existsSync(path) ? await readFile(path, 'utf8') : '{ "private": true }';
  let manifest: object;
  try {
    manifest = JSON.parse(text) as object;
  } catch (error) {
    throw new ConfigurationError(`package.json is not valid JSON: ${(error as Error).message}`);
  }
  if ('type' in manifest) return false;
  const [, indent = '  '] = /^\{\s*\n([ \t]+)/.exec(text) ?? [];
  await writeFile(path, `${JSON.stringify({ ...manifest, type: 'module' }, null, indent)}\n`);
  return true;
}

async function ignoreFiles(path: string): Promise<boolean> {
  const text = existsSync(path) ? await readFile(path, 'utf8') : '';
  const lines = text.split(/\r?\n/).map((line) => line.trim().replaceAll(/^\/|\/$/g, ''));
  const missing = IGNORED.filter((name) => !lines.includes(name.replace(/\/$/, '')));
  if (missing.length === 0) return false;
  await writeFile(path, `${text}${text === '' || text.endsWith('\n') ? '' : '\n'}${missing.join('\n')}\n`);
  return true;
}
