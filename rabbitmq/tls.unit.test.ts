import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import type { RequestListener } from 'node:http';
import { createServer, type ServerOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TLSSocket } from 'node:tls';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createCertificate, hasOpenssl, type Pair, UNLESS_OPENSSL, withQuery } from '../test/harness/certificates.ts';
import { openConnection } from './connection.ts';
import { remedyForManagement } from './hazards/hazard.ts';
import { managementOf } from './management.ts';

const failureOf = (promise: Promise<unknown>) => promise.then(() => 'it succeeded', String);
const connect = (url: string) => failureOf(openConnection(url, { name: 'test', heartbeat: 10, prefix: '' }));

test('a URL from a config is checked when we connect', async () => {
  expect(await connect('amqp://127.0.0.1:1?certfile=/c')).toContain('Begin the URL with amqps://');
});

describe.skipIf(!hasOpenssl)(`client certificates${UNLESS_OPENSSL}`, () => {
  let folder: string;
  let authority: Pair, server: Pair, desk: Pair, locked: Pair;

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'certificates-'));
    const issuer = (authority = await createCertificate(folder, 'authority'));
    server = await createCertificate(folder, 'server', { issuer, altNames: 'IP:127.0.0.1' });
    desk = await createCertificate(folder, 'desk', { issuer });
    locked = await createCertificate(folder, 'locked', { issuer, password: 'hush' });
  });
  afterAll(() => rm(folder, { recursive: true }));

  const brokerUrl = (parameters: object, base = 'amqps://me:secret@127.0.0.1:1') =>
    withQuery(base, { cacertfile: authority.certfile, ...parameters });

  const whoAsks: RequestListener = ({ socket, headers }, response) => {
    const login = atob(headers.authorization?.slice('Basic '.length) ?? '');
    const certificate = socket instanceof TLSSocket && socket.getPeerCertificate().subject.CN;
    response.end(JSON.stringify({ login, certificate }));
  };

  /** Starts a fake management API that requires a client certificate. */
  async function startApi(listener = whoAsks, options: ServerOptions = {}) {
    const [ca, cert, key] = await Promise.all(
      [authority.certfile, server.certfile, server.keyfile].map((path) => readFile(path)),
    );
    const api = createServer({ ca, cert, key, requestCert: true, ...options }, listener).listen(0, '127.0.0.1');
    const seen = { connections: 0 };
    api.on('connection', () => (seen.connections += 1));
    await once(api, 'listening');
    onTestFinished(() => api.close().closeAllConnections());
    const { port } = api.address() as AddressInfo;
    return { seen, port, url: `https://127.0.0.1:${port}` };
  }

  test.each([
    ['a missing file', () => ({ ...desk, keyfile: join(folder, 'missing') }), /ENOENT.*missing.*Correct its path/],
    ['a folder', () => ({ cacertfile: folder }), /cannot be read.*certificates-.*Correct its path/],
    ['a key as the authority', () => ({ cacertfile: desk.keyfile }), /desk\.key does not contain a certificate/],
    ['a certificate without a key', () => ({ certfile: desk.certfile }), /not contain a private key.*Set keyfile/],
    ['the key of another certificate', () => ({ ...desk, keyfile: server.keyfile }), /does not belong.*matching pair/],
    ['a key without its password', () => locked, /is encrypted.*Set the parameter password/],
    ['a wrong password', () => ({ ...locked, password: 'hush-hush' }), /is encrypted.*Set the parameter password/],
  ])('%s is explained before we connect', async (_, parameters, explanation) => {
    const url = brokerUrl(parameters());
    const ofAmqp = await connect(url);
    const ofApi = await failureOf(managementOf(url, 'https://127.0.0.1:1').get('/whoami'));
    expect(ofAmqp).toMatch(explanation);
    expect(`${ofApi}. ${remedyForManagement(ofApi)}`).toMatch(explanation);
    expect(ofAmqp + ofApi).not.toMatch(/hush|secret/);
  });

  test('the key can be in the file of the certificate', async () => {
    const certfile = join(folder, 'both.pem');
    await writeFile(certfile, [await readFile(desk.keyfile), await readFile(desk.certfile)]);
    const { get } = managementOf(brokerUrl({ certfile }), (await startApi()).url);
    expect(await get('/')).toEqual({ login: 'me:secret', certificate: 'desk' });
  });

  test("the certificate in the API's URL replaces that of the broker, with its key and password", async () => {
    const { get } = managementOf(brokerUrl({ ...locked, password: 'hush' }), withQuery((await startApi()).url, desk));
    expect(await get('/')).toMatchObject({ certificate: 'desk' });
  });

  test('requests share a connection', async () => {
    const { url, seen } = await startApi();
    const { get } = managementOf(brokerUrl(desk), url);
    for (const path of ['/a', '/b']) await get(path);
    expect(seen.connections).toBe(1);
  });

  test('a login with a certificate never falls back to guest', async () => {
    const { url, seen } = await startApi();
    const { get } = managementOf(brokerUrl({ ...desk, auth_mechanism: 'external' }, 'amqps://127.0.0.1:1'), url);
    expect(remedyForManagement(await failureOf(get('/')))).toContain('with a user and a password');
    expect(seen.connections).toBe(0);
  });

  test.each([
    ['the same user', 'amqps://me:secret@127.0.0.1:1/shop', 'monitor:api'],
    ['another user without a password', 'amqps://other@127.0.0.1:1/shop', 'monitor:api'],
    ['another user with a password', 'amqps://other:own@127.0.0.1:1/shop', 'other:own'],
  ])("the client for another URL with %s keeps the API's certificate", async (_, other, login) => {
    const api = withQuery((await startApi()).url.replace('//', '//monitor:api@'), desk);
    const management = managementOf(brokerUrl({}), api).forUrl?.(other);
    expect(management?.vhost).toBe('shop');
    expect(await management?.get('/')).toEqual({ login, certificate: 'desk' });
  });

  test('a guessed port that does not answer like RabbitMQ does not get the password', async () => {
    const logins: unknown[] = [];
    const { port } = await startApi(({ headers }, response) =>
      response.end(String(logins.push(headers.authorization))),
    );
    const { get } = managementOf(brokerUrl(desk, `amqps://me:secret@127.0.0.1:${port - 10_000}`), '');
    await expect(get('/')).rejects.toThrow('not sent it the password');
    expect(logins).toEqual([undefined]);
  });

  test('a redirect within the server is followed', async () => {
    const { url } = await startApi((request, response) =>
      request.url === '/moved' ? whoAsks(request, response) : response.writeHead(301, { location: '/moved' }).end(),
    );
    expect(await managementOf(brokerUrl(desk), url).get('/')).toMatchObject({ login: 'me:secret' });
  });

  test('a redirect to another server is not followed', async () => {
    const other = await startApi();
    const { url } = await startApi((_, response) => response.writeHead(302, { location: other.url }).end());
    await expect(managementOf(brokerUrl(desk), url).get('/')).rejects.toThrow('redirects to another server');
    expect(other.seen.connections).toBe(0);
  });

  test('a circle of redirects ends', async () => {
    const { url } = await startApi((_, response) => response.writeHead(302, { location: '/' }).end());
    await expect(managementOf(brokerUrl(desk), url).get('/')).rejects.toThrow('redirects too often');
  });

  test('the timeout also covers the body of the response', async () => {
    const { url } = await startApi((_, response) => response.write('['));
    await expect(managementOf(brokerUrl(desk), url).get('/', 100)).rejects.toThrow(/does not respond.*timeout/);
  });

  test('a server with TLS 1.2 that demands a certificate is explained', async () => {
    const { url } = await startApi(whoAsks, { maxVersion: 'TLSv1.2' });
    await expect(managementOf(brokerUrl({}), url).get('/')).rejects.toThrow('demands a client certificate');
  });
});
