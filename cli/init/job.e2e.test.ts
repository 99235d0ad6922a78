import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { untilReady } from '../../local/services/process.ts';
import { ROOT } from '../../runtime/data-folder.ts';
import { createDatabase, queryOnce } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { createApplication } from '../../test/package/application.ts';
import { initProject } from './project.ts';

const LIBRARIES = {
  Drizzle: 'drizzle-orm',
  Kysely: 'kysely',
  Knex: 'knex',
  Sequelize: 'sequelize',
  MikroORM: '@mikro-orm/postgresql',
  pg: 'pg',
};

test("the commands that init prints run a job on the application's database, with each library", async () => {
  const database = await createDatabase();
  onTestFinished(() => database.drop());
  const dotEnv = `DATABASE_URL=${database.url}\n`;
  async function createWith(library: string) {
    const manifest = { type: 'module', dependencies: { [library]: '*', pg: '*' } };
    const files = { 'package.json': manifest, 'server.js': '', '.env': dotEnv };
    const app = await createApplication(files, { WEB_PORT: '0', CONSUMER_PORT: '0' });
    await app.run(`mkdir -p node_modules/@mikro-orm
      ln -s ${ROOT} node_modules/order-ingestion
      for name in ${Object.values(LIBRARIES).join(' ')}; do ln -s ${ROOT}/node_modules/$name node_modules/$name; done`);
    return { ...app, said: await initProject(app.folder, { env: {} }) };
  }

  const first = await createWith('pg');
  const launcher = first.start(`exec node ${ROOT}/dist/cli.js start`);
  await untilReady(launcher, () => Promise.resolve(launcher.output().includes('Everything is ready')), 300_000);
  for (const [name, library] of Object.entries(LIBRARIES)) {
    const app = await createWith(library);
    expect(app.said).toContain(`send a job with ${name} `);
    expect(await app.run(app.said.trim().split('\n').at(-1) ?? '')).toContain('Sent job');
  }
  await eventually(async () =>
    expect(await queryOnce(database.url, 'select state, count(*)::int from ingestion.messages group by 1')).toEqual([
      { state: 'stored', count: Object.keys(LIBRARIES).length },
    ]),
  );
  await launcher.stop();
  expect(await readFile(join(first.folder, '.env'), 'utf8')).toBe(dotEnv);
});
