// Installs the light edition in the other ways, with the newest versions that it allows.
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { tagLight } from '../../build/light.ts';
import { createDatabase } from '../harness/databases.ts';
import { OPEN_DESK } from '../harness/secret.ts';
import { createApplication } from './application.ts';
import { packLightPackage } from './installed.ts';
import { APPLICATION, FINDINGS } from './light-application.ts';

const tarball = await packLightPackage();
const NPM = 'npm install --engine-strict';
const PNPM = 'npx --yes pnpm@12.31.0 add --store-dir .store';

test.each([
  { name: 'npm and a Git URL', install: NPM, isGit: true },
  { name: 'pnpm and a Git URL', install: PNPM, isGit: true },
  { name: 'pnpm and the tarball', install: PNPM, isGit: false },
])('with $name, it runs jobs and the dashboard', async ({ install, isGit }) => {
  const { url, drop } = await createDatabase();
  onTestFinished(drop);
  const app = await createApplication(APPLICATION, { ...OPEN_DESK, DESTINATION_DATABASE_URL: url });
  await app.run('git init -q clone; cd clone; git config user.name test; git config user.email test@example.com');
  await app.run('cd clone; git checkout -qb trunk; git commit -q --allow-empty -m first');
  const clone = join(app.folder, 'clone');
  const tag = await tagLight(tarball, clone);
  expect(await app.run('cd clone; git status --short; git branch; git ls-tree HEAD')).toBe('* trunk');
  await app.run(`${install} pg pino ${isGit ? `git+file://${clone}#${tag}` : tarball}`);
  expect(await app.run('node main.js')).toContain(FINDINGS);
});
