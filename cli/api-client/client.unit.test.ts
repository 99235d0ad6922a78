import { expect, test } from 'vitest';
import { serveRequests } from './client.fixture.ts';
import { createWebClient } from './client.ts';

const env = { INGESTION_TOKEN: 'oit_secret\n' };

test('keeps the path of the URL, and leaves Authorization to a proxy whose login is in the URL', async () => {
  const url = await serveRequests(({ url: path, headers }, response) => {
    response.end(JSON.stringify([path, headers.authorization, headers['x-desk-token']]));
  });
  const direct = createWebClient({ ...env, INGESTION_URL: `${url}/desk/` });
  expect(await direct.get('/v0/lanes', { kind: 'a&b', after: undefined })).toEqual([
    '/desk/v0/lanes?kind=a%26b',
    'Bearer oit_secret',
    null,
  ]);
  const proxied = createWebClient(env, url.replace('//', '//ann:p%40ss@'));
  expect(proxied.url).toBe(url);
  expect(await proxied.get('/v0/lanes')).toEqual(['/v0/lanes', `Basic ${btoa('ann:p@ss')}`, 'oit_secret']);
});

test('does not follow a redirect, so that no other server gets the token', async () => {
  const reached: unknown[] = [];
  const other = await serveRequests((request, response) => {
    reached.push(request.url);
    response.end('{}');
  });
  const url = await serveRequests((_, response) => response.writeHead(307, { location: `${other}/in?state=1` }).end());
  await expect(createWebClient(env, url).get('/v0/lanes')).rejects.toThrow(`redirects to ${other}/in. `);
  expect(reached).toEqual([]);
});

test.each([
  [
    401,
    '{"code":"TOKEN_EXPIRED","message":"It has expired."}',
    /does not accept INGESTION_TOKEN: It has expired/,
    false,
  ],
  [403, '{"code":"ROLE_REFUSED","message":"It needs an operator."}', /needs an operator.*INGESTION_TOKEN/s, false],
  [503, '{"code":"ENDPUT_UNAVAILABLE","message":"Try again later."}', /^Try again later/, true],
  [200, '<html>Sign in</html>', /a web page \(status 200\).*including its path/s, false],
  [502, '<html>Bad Gateway</html>', /a web page \(status 502\).*proxy/s, true],
])('says what to do about status %i', async (status, body, message, isTemporary) => {
  const type = body.startsWith('<') ? 'text/html' : 'application/json';
  const url = await serveRequests((_, response) => response.writeHead(status, { 'content-type': type }).end(body));
  await expect(createWebClient(env, url).get('/v0/lanes')).rejects.toMatchObject({
    message: expect.stringMatching(message) as string,
    isTemporary,
  });
});

test('a command whose response is lost may have been carried out', async () => {
  const url = await serveRequests((request) => request.socket.destroy());
  await expect(createWebClient(env, url).post('/v0/dead-letters/rebuild')).rejects.toThrow('may have carried out');
});

test('a command to which a proxy responds with a timeout may have been carried out', async () => {
  const url = await serveRequests((_, response) => response.writeHead(504).end());
  await expect(createWebClient(env, url).post('/v0/dead-letters/rebuild')).rejects.toThrow('may have carried out');
});

test('errors quote neither a malformed token nor a malformed URL', () => {
  expect(() => createWebClient({ INGESTION_TOKEN: 'Bearer secret' }, 'http://127.0.0.1:1')).toThrow(
    /^(?!.*secret)INGESTION_TOKEN/,
  );
  expect(() => createWebClient({}, 'ann:secret@host')).toThrow(/^(?!.*secret).*INGESTION_URL/);
});
