import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { brotliDecompressSync, gunzipSync } from 'node:zlib';
import fc from 'fast-check';
import { afterAll, describe, expect, test } from 'vitest';
import { createBareServer } from '../../test/harness/http-server.ts';
import { ALL_PAGES } from '../../test/page/all-pages.ts';
import { PAGE_FOLDER, PAGE_POLICY, registerPages } from './files.ts';

const PAGES = ALL_PAGES.html;
const app = await createBareServer({ contentSecurityPolicy: PAGE_POLICY });
await registerPages(app, ALL_PAGES);
afterAll(() => app.close());
const get = (url: string, headers: Record<string, string> = {}) =>
  app.inject({ url: url.replace(/^\.\//, '/'), headers });

describe.each(Object.keys(PAGES))('%s', (path) => {
  test('has styles', async () => {
    const page = await get(path);
    expect(page.statusCode).toBe(200);
    expect(page.headers['content-type']).toBe('text/html; charset=utf-8');
    const styles = [...page.body.matchAll(/<link rel="stylesheet" href="([^"]+)"/g)].map(([, href = '']) => href);
    expect(styles.length).toBeGreaterThan(3);
    for (const href of styles) expect((await get(href)).headers['content-type']).toBe('text/css; charset=utf-8');
  });

  test('allows its inline scripts by their hashes, and serves the files that the import map names', async () => {
    const { body, headers } = await get(path);
    const inline = [...body.matchAll(/<script(?![^>]* src=)([^>]*)>([^]*?)<\/script>/g)];
    expect(inline).toHaveLength(path === '/' ? 2 : 1);
    expect(headers['content-security-policy']).toMatch(/script-src 'self'( 'sha256-[^']+'){2};/);
    for (const [, , script = ''] of inline)
      expect(headers['content-security-policy']).toContain(createHash('sha256').update(script).digest('base64'));
    const [, , map = ''] = inline.at(-1) ?? [];
    const { imports } = JSON.parse(map) as { imports: Record<string, string> };
    for (const file of [
      imports['lit-html'],
      `${imports['lit-html/']}directives/repeat.js`,
      `${imports['diff/lib/']}diff/array.js`,
    ]) {
      const answer = await get(file ?? '', { 'accept-encoding': 'br' });
      expect(answer.headers['content-type']).toMatch(/javascript; charset=utf-8$/);
      expect(answer.headers).not.toHaveProperty('content-security-policy');
    }
  });
});

test.each([
  ['gzip, deflate, br', 'br', brotliDecompressSync],
  ['gzip', 'gzip', gunzipSync],
])('a client that accepts %s gets %s', async (accepted, coding, read) => {
  for (const [path, expected] of [
    ['/main.js', await readFile(join(PAGE_FOLDER, 'main.js'), 'utf8')],
    ['/', PAGES['/']],
  ] as const) {
    const coded = await get(path, { 'accept-encoding': accepted });
    expect(coded.headers).toMatchObject({ 'content-encoding': coding, vary: 'accept-encoding' });
    expect(read(coded.rawPayload).toString()).toBe(expected);
  }
});

test('a page with a trailing slash is redirected, so that its relative URLs work', async () => {
  expect((await get('/desk/?kind=mail')).headers.location).toBe('../desk?kind=mail');
});

test.each(['/main.js', '/', '/desk'])('an unchanged %s is answered with 304', async (path) => {
  const { headers } = await get(path, { 'accept-encoding': 'br' });
  const known = { 'accept-encoding': 'br', 'if-none-match': String(headers.etag) };
  const answer = await get(path, known);
  expect([answer.statusCode, answer.body]).toEqual([304, '']);
  expect(headers['cache-control']).toBe('public, max-age=0');
});

test.each([
  '/none.js',
  '/lit-html/none.js',
  '/lit-html/%2e%2e/fastify/fastify.js',
  '/styles',
  '/plugins/orders/%2e%2e/files.ts',
  '/../files.ts',
  '/%2e%2e/files.ts',
  '/styles%2f..%2f..%2ffiles.ts',
])('%s is not found', async (path) => {
  const answer = await get(path);
  expect(answer.statusCode).toBe(404);
  expect(answer.json()).toMatchObject({ code: 'NOT_FOUND' });
});

test('every path is either a file of a page or an error', async () => {
  const path = fc.oneof(
    fc.webPath(),
    fc.string().map((text) => `/${encodeURIComponent(text)}`),
  );
  await fc.assert(
    fc.asyncProperty(path, async (asked) => {
      const { statusCode, json } = await get(asked === '' ? '/' : asked);
      if (statusCode !== 200) expect(json<{ code: string }>().code).toMatch(/^[A-Z_]+$/);
      expect([200, 400, 403, 404]).toContain(statusCode);
    }),
  );
});
