import { chmod, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { stopLeftovers, untilReady } from '../../local/services/process.ts';
import { readRunningSettings } from '../../runtime/data-folder.ts';
import { blocksOf, documentAt, sectionOf } from '../docs/documents.ts';
import { createDestination, queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { createApplication, type Files } from './application.ts';
import { compileProject } from './compiler.ts';
import { installPackage } from './installed.ts';

let installed: Awaited<ReturnType<typeof installPackage>>;
beforeAll(async () => {
  installed = await installPackage();
});

test("the manual's steps lead to a running system, and to a program that sends", async () => {
  const blocks = blocksOf(sectionOf(documentAt('docs/install.md'), 'Starting a project'));
  const [setUp = '', ...later] = blocks.filter(({ language }) => language === 'sh').map(({ code }) => code);
  const servers = ['WEB', 'RABBITMQ', 'RABBITMQ_MANAGEMENT', 'CONSUMER', 'DESTINATION', 'ATTEMPT_LOG', 'MONGO'];
  const ports = Object.fromEntries(servers.map((name) => [`${name}_PORT`, '0']));
  // The package is built already.
  const home = await createApplication({ 'clone/Makefile': `package:\n\tcp ${installed.tarball} .\n` }, ports);
  await chmod(home.folder, 0o755);
  const data = join(home.folder, 'my-project/.local');
  const launcher = home.start(`cd clone\n${setUp}`);
  onTestFinished(async () => {
    await home.run('cd my-project && npx order-ingestion stop').finally(() => stopLeftovers(data));
  });
  await untilReady(launcher, () => Promise.resolve(launcher.output().includes('Everything is ready')), 500_000);

  const { INGESTION_URL: web = '', DESTINATION_DATABASE_URL: url = '' } = readRunningSettings({ LOCAL_DIR: data });
  await home.run(`cd my-project\n${later.join('\n').replaceAll('localhost:8000', new URL(web).host)}`);
  await eventually(async () =>
    expect(await queryOnce(url, 'select sensor from readings')).toEqual([{ sensor: 'cellar' }, { sensor: 'cellar' }]),
  );
});

const compiled = (type: string | undefined, options: object, folder = 'src'): Files => ({
  'package.json': { type },
  'tsconfig.json': {
    compilerOptions: {
      strict: true,
      skipLibCheck: true,
      declaration: true,
      rootDir: folder,
      outDir: 'dist',
      ...options,
    },
  },
  [`${folder}/main.ts`]: "console.log('it runs');",
});
const BUILT = 'node dist/main.js';

test.each<[string, Files, string, string]>([
  [
    'CommonJS',
    { 'package.json': {}, 'main.js': "require('./ingestion.config'); console.log('it runs');" },
    'node main.js',
    'ingestion.config.js',
  ],
  [
    'modules',
    { 'package.json': { type: 'module' }, 'src/main.js': "import './ingestion.config.js'; console.log('it runs');" },
    'node src/main.js',
    'src/ingestion.config.js',
  ],
  [
    'TypeScript and modules',
    compiled('module', { module: 'nodenext', target: 'es2021', skipLibCheck: false }, 'lib'),
    BUILT,
    'lib/ingestion.config.ts',
  ],
  ['TypeScript for Node 16', compiled(undefined, { module: 'node16' }), BUILT, 'src/ingestion.config.ts'],
  [
    'TypeScript that ignores exports',
    compiled(undefined, { module: 'commonjs', moduleResolution: 'node10', ignoreDeprecations: '6.0' }),
    BUILT,
    'src/ingestion.config.ts',
  ],
  [
    'npm init and tsc --init',
    compiled('commonjs', { module: 'nodenext', verbatimModuleSyntax: true, exactOptionalPropertyTypes: true }),
    BUILT,
    'src/ingestion.config.mts',
  ],
])(
  'an application with %s still builds and runs after init, and the config loads',
  async (_, files, command, config) => {
    const database = await createDestination();
    onTestFinished(() => database.drop());
    const app = await createApplication(files, { DATABASE_URL: database.url }, installed.folder);
    const contents = () => Promise.all(Object.keys(files).map((name) => readFile(join(app.folder, name), 'utf8')));
    const before = await contents();
    expect(await app.run('order-ingestion init')).toContain(`created ${config}\n`);
    expect(await contents()).toEqual(before);
    // Keep the job's config under another name, so that both examples are compiled.
    await app.run(`mv ${config} ${config.replace('ingestion', 'job')} && order-ingestion init --broker`);
    // TypeScript 7 has dropped this way of resolving modules.
    const version = JSON.stringify(files).includes('node10') ? '6' : undefined;
    if (command === BUILT) await compileProject(app.folder, { version });
    expect(await app.run(command)).toBe('it runs');
    if (command === BUILT) await app.run('node dist/ingestion.config.*js');
    await app.run('DESTINATION_DATABASE_URL=$DATABASE_URL ATTEMPT_LOG_URL=$DATABASE_URL order-ingestion migrate');
    expect(await queryOnce(database.url, 'select sensor from readings')).toEqual([]);

    await app.run(`mv ${config.replace('ingestion', 'job')} ${config}`);
    await app.run(`node ${command === BUILT ? 'dist' : dirname(config)}/send-welcome.*js`);
    expect(await app.run('order-ingestion consumer --until-idle')).toContain('Welcome, ana@example.com!');
  },
);
