// An OpenID provider that logs everyone in at once, as the user whom the test has chosen.
import { generateKeyPairSync, randomUUID, sign } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

export interface Identity {
  email: string;
  groups: string[];
}

export const CLIENT = { id: 'desk', secret: 'Hush-hush-client' };

const encoded = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');

export async function startIdentityProvider() {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const identities = new Map<string, Identity | undefined>();
  let next: Identity | undefined;

  function tokenOf(identity: Identity | undefined): string {
    const claims = { iss: url, aud: CLIENT.id, sub: identity?.email, exp: Math.floor(Date.now() / 1000) + 3_600 };
    const content = `${encoded({ alg: 'RS256' })}.${encoded({ ...claims, ...identity, email_verified: true })}`;
    return `${content}.${sign('sha256', Buffer.from(content), privateKey).toString('base64url')}`;
  }

  function logIn(query: URLSearchParams): string {
    const code = randomUUID();
    identities.set(code, next);
    return `${query.get('redirect_uri')}?${new URLSearchParams({ code, state: query.get('state') ?? '' }).toString()}`;
  }

  function answerTo(path: string, form: URLSearchParams): object {
    if (path === '/keys') return { keys: [publicKey.export({ format: 'jwk' })] };
    if (path === '/token')
      return { access_token: 'a', token_type: 'Bearer', id_token: tokenOf(identities.get(form.get('code') ?? '')) };
    return {
      issuer: url,
      authorization_endpoint: `${url}/authorize`,
      token_endpoint: `${url}/token`,
      jwks_uri: `${url}/keys`,
    };
  }

  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const { pathname, searchParams } = new URL(request.url ?? '', url);
      if (pathname === '/authorize') return response.writeHead(302, { location: logIn(searchParams) }).end();
      const answer = answerTo(pathname, new URLSearchParams(body));
      return response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(answer));
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    url,
    logInNextAs: (identity: Identity) => void (next = identity),
    stop() {
      server.closeAllConnections();
      server.close();
    },
  };
}
