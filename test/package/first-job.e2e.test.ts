import { cp, mkdir, readdir, writeFile } from 'node:fs/promises';
import { get } from 'node:http';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { ROOT } from '../../build/build.ts';
import { startProcess, SUCCESS } from '../../local/services/process.ts';
import { CHROMIUM, openPage, startBrowser } from '../browser/browser.ts';
import { createDatabase, queryOnce } from '../harness/databases.ts';
import { withoutSettings } from '../harness/environment.ts';
import { eventually } from '../harness/eventually.ts';
import { installPackage } from './installed.ts';

let cwd: string;
let url: string;
beforeAll(async () => {
  cwd = join((await installPackage()).folder, 'first-job');
  await mkdir(cwd);
  await cp(join(ROOT, 'examples/first-job'), cwd, { recursive: true });
  // Like the manifest of `npm init -y`, this one means CommonJS.
  await writeFile(join(cwd, 'package.json'), '{}');
  const database = await createDatabase();
  ({ url } = database);
  return () => database.drop();
});

function run(file: string) {
  const lines: string[] = [];
  const child = startProcess({
    ...{ name: file, file: join(ROOT, 'node_modules/.bin/tsx'), args: [file], cwd },
    env: { ...withoutSettings(process.env), DATABASE_URL: url },
    onLine: (line) => void lines.push(line),
  });
  onTestFinished(() => child.stop());
  return { ...child, lines };
}

test('the first job prints only its result and ends, on a new database and again', async () => {
  for (const time of ['first', 'second']) {
    const { exited, lines } = run('job.mts');
    const how = await exited;
    expect(lines, time).toEqual(['Hello, Ada!']);
    expect(how).toBe(SUCCESS);
  }
  expect((await readdir(cwd)).sort()).toEqual(['dashboard.mts', 'job.mts', 'package.json']);
});

async function startDashboard() {
  const { lines } = run('dashboard.mts');
  await eventually(() => expect(lines).toHaveLength(2));
  expect(lines).toEqual(['Hello, Ada!', expect.stringMatching(/^http:\/\/127\.0\.0\.1:\d+\/#token=[\w-]{43}$/)]);
  return new URL(lines[1] ?? '');
}

test('the dashboard serves only those who have its link, and creates no user or file', async () => {
  const { origin, hash } = await startDashboard();
  const token = { 'x-desk-token': hash.replace('#token=', '') };
  const statusOf = (path: string, headers: Record<string, string>) =>
    new Promise((resolve, reject) => {
      get(origin + path, { headers }, (response) => resolve(response.resume().statusCode)).on('error', reject);
    });
  const [job] = await queryOnce(url, 'select id from ingestion.jobs');
  for (const path of [`/v0/messages/${String(job?.id)}`, '/v0/dead-letters', '/v0/totals']) {
    expect(await statusOf(path, token), path).toBe(200);
    expect(await statusOf(path, {}), path).toBe(401);
    expect(await statusOf(path, { 'x-desk-token': 'a'.repeat(43) }), path).toBe(401);
    expect(await statusOf(path, { ...token, host: 'rebound.example' }), path).toBe(403);
  }
  // This job lacks a name, so it dies.
  await queryOnce(url, `select ingestion.send_job('greet', '{}')`);
  const untilDead = (cycle: number) =>
    eventually(async () =>
      expect(await queryOnce(url, `select cycle from ingestion.messages where state = 'dead'`)).toEqual([{ cycle }]),
    );
  await untilDead(0);
  const redrive = (headers: object) =>
    fetch(`${origin}/v0/dead-letters/redrive`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify({ selection: { filter: { kind: 'greet' } } }),
    }).then(({ status }) => status);
  expect(await redrive({})).toBe(401);
  expect(await redrive({ ...token, origin: 'https://other.example' })).toBe(403);
  expect(await redrive({ ...token, origin })).toBe(202);
  await untilDead(1);
  expect(await queryOnce(url, 'select from ingestion.users')).toEqual([]);
  expect(await readdir(cwd)).toHaveLength(3);
});

test.skipIf(!CHROMIUM)('the link logs in, leaves the address bar, and leads to the data and the result', async () => {
  const [link, browser] = await Promise.all([startDashboard(), startBrowser()]);
  onTestFinished(() => browser.close());
  const anonymous = await openPage(browser, link.origin);
  await anonymous.page.getByText('open the login link that it has printed').first().waitFor();

  const { page } = await openPage(browser, link.href);
  await page.locator('.who-name').waitFor();
  expect(page.url()).toBe(`${link.origin}/`);
  const [job] = await queryOnce(url, 'select id from ingestion.jobs where result is not null');
  await page.evaluate(`location.hash = 'message=${String(job?.id)}'`);
  await eventually(async () => expect(await page.getByRole('dialog').textContent()).toMatch(/Ada[^]*Hello, Ada!/));
});
