import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import fastifyStatic from '@fastify/static';
import Fastify from 'fastify';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ROOT } from '../runtime/data-folder.ts';
import { describeInChromium } from '../test/browser/in-chromium.ts';

const DIST = join(ROOT, 'site', 'dist');

describeInChromium('the site', (chromium) => {
  const server = Fastify({ forceCloseConnections: true });
  let url = '';
  beforeAll(async () => {
    await promisify(execFile)('npm', ['run', 'docs:site'], { cwd: ROOT, env: { ...process.env, NODE_ENV: undefined } });
    await server.register(fastifyStatic, { root: DIST });
    url = await server.listen({ host: '127.0.0.1', port: 0 });
  });
  afterAll(() => server.close());

  test('finds a setting on a phone in the dark, without another host', async () => {
    const phone = { viewport: { width: 390, height: 844 }, colorScheme: 'dark' } as const;
    const { page, allErrors } = await chromium.visit('about:blank', phone);
    onTestFinished(chromium.closePages);
    const origins = new Set<string>();
    page.on('request', (request) => origins.add(new URL(request.url()).origin));

    await page.goto(`${url}/docs/jobs/`, { waitUntil: 'networkidle' });
    expect(await page.locator('html').getAttribute('class')).toContain('dark');
    await page.getByRole('button', { name: 'Search' }).click();
    await page.locator('#localsearch-input').fill('STOP_TIMEOUT');
    await page.locator('a.result[href="/docs/reference/settings.html#stop_timeout"]').click();
    await page.locator('main #stop_timeout').waitFor();

    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);
    expect([...origins]).toEqual([url]);
    expect(allErrors()).toEqual([]);
  });

  test('has the three guides in llms.txt, with links to its pages', async () => {
    const text = readFileSync(join(DIST, 'llms.txt'), 'utf8');
    expect(text.match(/^# Quick start/gm)).toHaveLength(3);
    const links = new Set([...text.matchAll(/\]\((?!https?:)([^)#]+)/g)].map(([, path]) => path));
    expect(links.size).toBeGreaterThan(50);
    for (const path of links) expect((await server.inject(`/${path}`)).statusCode, path).toBe(200);
  });
});
