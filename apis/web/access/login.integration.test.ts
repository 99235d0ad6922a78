import { createHmac, randomUUID } from 'node:crypto';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { changeUser, endSessions } from '../../../db/destination/access/users.ts';
import { eventually } from '../../../test/harness/eventually.ts';
import { SIGNING_SECRET, tellsSecret } from '../../../test/harness/secret.ts';
import { createDesk, type Desk, USERS } from './desk.fixture.ts';

const encode = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');
/** Forges a token with a known secret. */
function tokenOf(
  claims: object,
  secret: string,
  header: object = { alg: 'HS256', typ: 'JWT' },
  hash = 'sha256',
): string {
  const text = `${encode(header)}.${encode(claims)}`;
  return `${text}.${createHmac(hash, secret).update(text).digest('base64url')}`;
}
const claimsOf = (token: string) =>
  JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString()) as Record<string, unknown>;
const refusals = (desk: Desk) =>
  desk.endput<{ actor: string; action: string; detail: { why: string; name?: string; again?: number } }>(
    `select actor, action, detail from audit where action in ('refused', 'login_refused') order by id`,
  );
/** Waits until the refusal is in the audit table, and checks that it was logged. */
async function expectRefusal(desk: Desk, why: string, expected: object = {}): Promise<void> {
  await eventually(async () => {
    const found = (await refusals(desk)).filter(({ detail }) => detail.why === why);
    expect(found[0]).toMatchObject(expected);
  });
  expect(desk.lines).toContainEqual(expect.objectContaining({ msg: 'refused at the desk', why }));
  expect(desk.lines.filter((line) => tellsSecret(JSON.stringify(line)))).toEqual([]);
}

describe('a login', () => {
  test('returns a token that is accepted in a header, but not in a cookie', async () => {
    const { app, get, endput } = await createDesk();
    const answer = await app.inject({ method: 'POST', url: '/v0/login', body: USERS.operator });
    const { token, ...session } = answer.json<{ token: string; expires_at: string }>();
    expect(answer.statusCode).toBe(200);
    expect(session).toMatchObject({ name: 'olga', role: 'operator' });
    expect(answer.headers).toMatchObject({ 'cache-control': 'no-store' });
    expect(answer.headers).not.toHaveProperty('set-cookie');
    expect((await get('/v0/session', token)).json()).toEqual(session);
    // As sent by the page behind a proxy that uses the other header.
    const headers = { 'x-desk-token': token, authorization: 'Basic dXNlcjpwYXNz' };
    expect((await app.inject({ url: '/v0/session', headers })).json()).toEqual(session);
    const cookies = { desk_session: token, 'x-desk-token': token };
    expect((await app.inject({ url: '/v0/session', cookies })).statusCode).toBe(401);
    expect(await endput('select actor, action from audit')).toEqual([{ actor: 'olga', action: 'login' }]);
  });

  test.each([
    ['a wrong password', { name: 'olga', password: 'correct horse batterY' }, 'olga'],
    ['an unknown name', { name: 'nobody', password: 'correct horse battery' }, ''],
    ['an invalid name', { name: "x'; --\0", password: 'correct horse battery' }, ''],
  ])('with %s is refused with the same message', async (_what, body, name) => {
    const desk = await createDesk();
    const answer = await desk.app.inject({ method: 'POST', url: '/v0/login', body });
    expect([answer.statusCode, answer.json()]).toEqual([
      401,
      expect.objectContaining({ code: 'LOGIN_REFUSED', message: 'The name or the password is wrong.' }),
    ]);
    expect(answer.cookies).toEqual([]);
    await expectRefusal(desk, 'LOGIN_REFUSED', { actor: '', action: 'login_refused', detail: { name } });
  });

  test('of a disabled user is refused, and existing tokens stop working', async () => {
    const desk = await createDesk();
    const { token } = await desk.logIn('operator');
    await changeUser(desk.pool, 'olga', { disabled: true });
    expect((await desk.get('/v0/audit', token)).statusCode).toBe(401);
    await expectRefusal(desk, 'SESSION_ENDED', { actor: 'olga' });
    const again = await desk.app.inject({ method: 'POST', url: '/v0/login', body: USERS.operator });
    expect(again.json()).toMatchObject({ statusCode: 401, message: 'The name or the password is wrong.' });
  });

  test('only counts toward the limit if it fails, and concurrent guesses cannot exceed it', async () => {
    const desk = await createDesk({ loginsPerMinute: 3 });
    const attempt = async (password: string) =>
      (await desk.app.inject({ method: 'POST', url: '/v0/login', body: { name: 'olga', password } })).statusCode;
    expect(await attempt('wrong')).toBe(401);
    for (let n = 0; n < 4; n += 1) expect(await attempt(USERS.operator.password)).toBe(200);
    const guesses = await Promise.all(['a', 'b', 'c', 'd', 'e'].map(attempt));
    expect(guesses.sort()).toEqual([401, 401, 429, 429, 429]);
  });

  test('is limited to a number of attempts per minute for each name and address', async () => {
    const desk = await createDesk({ loginsPerMinute: 3 });
    const attempt = (name: string, remoteAddress: string, password = 'wrong, wrong') =>
      desk.app.inject({ method: 'POST', url: '/v0/login', body: { name, password }, remoteAddress });
    for (let n = 1; n <= 3; n += 1) expect((await attempt('olga', `10.0.0.${n}`)).statusCode).toBe(401);
    const refused = await attempt('olga', '10.0.0.4', USERS.operator.password);
    expect(refused.statusCode).toBe(429);
    expect(Number(refused.headers['retry-after'])).toBeGreaterThan(0);
    await expectRefusal(desk, 'TOO_MANY_LOGINS', { action: 'login_refused' });
    for (let n = 1; n <= 3; n += 1) expect((await attempt(`other${n}`, '10.0.1.1')).statusCode).toBe(401);
    expect((await attempt('victor', '10.0.1.1', USERS.viewer.password)).statusCode).toBe(429);
    expect((await attempt('victor', '10.0.1.2', USERS.viewer.password)).statusCode).toBe(200);
  });
});

test('names that differ only by case are the same, except those that earlier releases stored side by side', async () => {
  const desk = await createDesk();
  const send = (url: string, name: string, password: string) =>
    desk.app.inject({ method: 'POST', url, body: { name, password } });
  const login = await send('/v0/login', 'OLGA', USERS.operator.password);
  expect([login.statusCode, login.json()]).toMatchObject([200, { name: 'olga', role: 'operator' }]);
  expect((await send('/v0/sign-up', 'Olga', 'another password')).json()).toMatchObject({ code: 'NAME_TAKEN' });
  const signUps = await Promise.all(
    ['Maria', 'maria', 'MARIA'].map((name) => send('/v0/sign-up', name, 'a new password')),
  );
  expect(signUps.map(({ statusCode }) => statusCode).sort()).toEqual([201, 409, 409]);

  const passwordHash = await desk.passwords.hash('another password');
  await desk.endput(`insert into users (name, role, password_hash) values ('Olga', 'customer', $1)`, [passwordHash]);
  expect((await send('/v0/login', 'Olga', 'another password')).json()).toMatchObject({ name: 'Olga' });
  expect((await send('/v0/login', 'olga', USERS.operator.password)).json()).toMatchObject({ name: 'olga' });
});

describe('a token', () => {
  test('works until its user logs out', async () => {
    const desk = await createDesk();
    const { token } = await desk.logIn('operator');
    const other = await desk.logIn('operator');
    expect((await desk.post('/v0/logout', token)).statusCode).toBe(204);
    const answer = await desk.get('/v0/session', token);
    expect(answer.json()).toMatchObject({ statusCode: 401, code: 'SESSION_ENDED' });
    expect((await desk.post('/v0/session/renew', token)).statusCode).toBe(401);
    await expectRefusal(desk, 'SESSION_ENDED', { actor: 'olga' });
    expect((await desk.get('/v0/session', other.token)).statusCode).toBe(200);
    expect(await desk.endput(`select actor from audit where action = 'logout'`)).toEqual([{ actor: 'olga' }]);
  });

  test('is refused after it has expired', async () => {
    const desk = await createDesk({ sessionTtl: 1_000 });
    const { token } = await desk.logIn('viewer');
    await eventually(async () => {
      const answer = await desk.get('/v0/session', token);
      expect(answer.json()).toMatchObject({ statusCode: 401, code: 'TOKEN_EXPIRED' });
    });
    await expectRefusal(desk, 'TOKEN_EXPIRED');
  });

  test('is refused if it was forged or changed', async () => {
    const desk = await createDesk();
    const { token } = await desk.logIn('viewer');
    const operator = await desk.logIn('operator');
    const claims = claimsOf(token);
    const [header = '', payload = '', signature = ''] = token.split('.');
    const sound = tokenOf(claims, SIGNING_SECRET);
    expect((await desk.get('/v0/session', sound)).statusCode).toBe(200);
    const forged = {
      'another secret': tokenOf(claims, `${SIGNING_SECRET}x`),
      'no signature': `${encode({ alg: 'none', typ: 'JWT' })}.${payload}.`,
      'no signature, in mixed case': `${encode({ alg: 'NoNe', typ: 'JWT' })}.${payload}.`,
      'no signature announced, but one present': `${encode({ alg: 'none', typ: 'JWT' })}.${payload}.${signature}`,
      'another algorithm': tokenOf(claims, SIGNING_SECRET, { alg: 'HS512', typ: 'JWT' }, 'sha512'),
      'a changed payload': `${header}.${encode({ ...claims, sub: 'olga' })}.${signature}`,
      'another issuer': tokenOf({ ...claims, iss: 'somebody' }, SIGNING_SECRET),
      'another audience': tokenOf({ ...claims, aud: 'something' }, SIGNING_SECRET),
      'no expiry': tokenOf({ ...claims, exp: undefined }, SIGNING_SECRET),
      'no session': tokenOf({ ...claims, jti: undefined }, SIGNING_SECRET),
      'a session ID that is not a UUID': tokenOf({ ...claims, jti: "' or true" }, SIGNING_SECRET),
    };
    for (const [what, text] of Object.entries(forged)) {
      const answer = await desk.get('/v0/audit', text);
      expect(answer.json(), what).toMatchObject({ statusCode: 401, code: 'TOKEN_INVALID' });
    }
    // Correctly signed, but for a session that never existed or that belongs to another user.
    for (const changed of [{ jti: randomUUID() }, { jti: claimsOf(operator.token).jti }]) {
      const answer = await desk.get('/v0/audit', tokenOf({ ...claims, ...changed }, SIGNING_SECRET));
      expect(answer.json()).toMatchObject({ statusCode: 401, code: 'SESSION_ENDED' });
    }
    await expectRefusal(desk, 'TOKEN_INVALID', { actor: '', action: 'refused' });
  });

  test('can be renewed until the limit of its session', async () => {
    const desk = await createDesk({ sessionTtl: 60_000 });
    const { token } = await desk.logIn('operator');
    const renew = () => desk.post('/v0/session/renew', token);
    const renewed = await renew();
    expect(renewed.statusCode).toBe(200);
    const { token: next, expires_at } = renewed.json<{ token: string; expires_at: string }>();
    expect(claimsOf(next)).toMatchObject({ jti: claimsOf(token).jti, sub: 'olga' });
    expect(claimsOf(next).exp).toBe(Date.parse(expires_at) / 1000);
    expect((await desk.get('/v0/session', next)).statusCode).toBe(200);
    const [session] = await desk.endput<{ hours: number }>(
      'select extract(epoch from renewable_until - issued_at) / 3600 as hours from sessions',
    );
    expect(Number(session?.hours)).toBe(12);

    const [limit] = await desk.endput<{ renewable_until: Date }>(
      `update sessions set renewable_until = date_trunc('second', now()) + interval '20 s' returning renewable_until`,
    );
    expect(Date.parse((await renew()).json<{ expires_at: string }>().expires_at)).toBe(
      limit?.renewable_until.getTime(),
    );
    await desk.endput(`update sessions set renewable_until = now() - interval '1 s'`);
    expect((await renew()).json()).toMatchObject({ statusCode: 401, code: 'SESSION_ENDED' });
  });

  test('becomes invalid when the password changes', async () => {
    const desk = await createDesk();
    const { token } = await desk.logIn('operator');
    const passwordHash = await desk.passwords.hash('another password');
    await changeUser(desk.pool, 'olga', { passwordHash });
    expect(await endSessions(desk.pool, 'olga')).toBe(1);
    expect((await desk.get('/v0/session', token)).statusCode).toBe(401);
  });
});

describe('a route of the desk', () => {
  test('refuses anonymous requests and says how to log in', async () => {
    const desk = await createDesk();
    const answer = await desk.app.inject({ url: '/v0/audit' });
    expect(answer.json()).toMatchObject({ statusCode: 401, code: 'NOT_LOGGED_IN' });
    expect(answer.headers['www-authenticate']).toBe('Bearer');
  });

  test('records an anonymous change as a refusal, but not an anonymous read', async () => {
    const desk = await createDesk();
    expect((await desk.app.inject({ url: '/v0/session' })).json()).toMatchObject({ code: 'NOT_LOGGED_IN' });
    await desk.app.inject({ url: '/v0/audit' });
    await desk.app.inject({ method: 'POST', url: '/v0/logout' });
    await expectRefusal(desk, 'NOT_LOGGED_IN', { actor: '', action: 'refused', detail: { method: 'POST' } });
    expect(await refusals(desk)).toHaveLength(1);
  });

  test('combines the reads of several routes with an invalid token', async () => {
    const desk = await createDesk();
    for (const path of ['/v0/session', '/v0/audit', '/v0/audit']) await desk.get(path, 'a.b.c');
    await desk.app.close();
    expect((await refusals(desk)).map(({ detail }) => detail.again ?? 1).sort()).toEqual([1, 2]);
  });

  test('accepts users with its role or a higher one, and knows who they are', async () => {
    const desk = await createDesk();
    const [viewer, operator] = [await desk.logIn('viewer'), await desk.logIn('operator')];
    expect((await desk.post('/change', operator.token)).json()).toEqual({ name: 'olga', role: 'operator' });
    const refused = await desk.post('/change', viewer.token);
    expect(refused.json()).toMatchObject({ statusCode: 403, code: 'ROLE_REFUSED' });
    await expectRefusal(desk, 'ROLE_REFUSED', { actor: 'victor', action: 'refused' });
    expect((await desk.get('/unguarded', operator.token)).statusCode).toBe(500);
    // The current role counts, not the one at login.
    await changeUser(desk.pool, 'olga', { role: 'viewer' });
    expect((await desk.post('/change', operator.token)).statusCode).toBe(403);
  });

  test.each(['anyone', 'login'] as const)('that only reads honors DESK_READING=%s', async (reading) => {
    const desk = await createDesk({ reading });
    const { token } = await desk.logIn('viewer');
    expect((await desk.app.inject({ url: '/read' })).statusCode).toBe(reading === 'login' ? 401 : 200);
    expect((await desk.get('/read', token)).statusCode).toBe(200);
    expect((await desk.get('/read', `${token}x`)).statusCode).toBe(reading === 'login' ? 401 : 200);
  });

  test('refuses pages of other origins, even for the login', async () => {
    const desk = await createDesk();
    const { token } = await desk.logIn('operator');
    const headers = { authorization: `Bearer ${token}`, origin: 'http://evil.example' };
    for (const url of ['/change', '/v0/login']) {
      const answer = await desk.app.inject({ method: 'POST', url, headers, body: USERS.operator });
      expect(answer.json(), url).toMatchObject({ statusCode: 403, code: 'ORIGIN_REFUSED' });
    }
  });

  test('refuses everyone while the database is unavailable', async () => {
    const desk = await createDesk();
    const { token } = await desk.logIn('operator');
    await desk.pool.end();
    for (const url of ['/v0/session', '/v0/audit']) expect((await desk.get(url, token)).statusCode).toBe(503);
    const login = await desk.app.inject({ method: 'POST', url: '/v0/login', body: USERS.operator });
    expect(login.statusCode).toBe(503);
  });

  test('withstands garbage in its headers', async () => {
    const desk = await createDesk();
    const { token } = await desk.logIn('operator');
    const parts = fc.constantFrom(...token.split('.'), '', 'e30', 'null', encode({ alg: 'none' }), '.', '{}');
    // All characters that HTTP allows in a header.
    const text = fc.string({ unit: fc.integer({ min: 0x20, max: 0xff }).map((code) => String.fromCharCode(code)) });
    const almost = fc.array(parts, { maxLength: 5 }).map((some) => some.join('.'));
    const value = fc
      .oneof(
        text,
        almost,
        fc.tuple(almost, text).map(([a, b]) => a + b),
      )
      .filter((one) => one !== token);
    const headers = fc.record(
      {
        authorization: fc.oneof(
          value,
          value.map((one) => `Bearer ${one}`),
          value.map((one) => `bearer\t${one}`),
        ),
        'x-desk-token': value,
      },
      { requiredKeys: [] },
    );
    await fc.assert(
      fc.asyncProperty(headers, async (given) => {
        if (JSON.stringify(given).includes(token)) return;
        const answer = await desk.app.inject({ url: '/v0/audit', headers: given });
        expect(answer.statusCode).toBe(401);
      }),
      { numRuns: 300 },
    );
    expect((await desk.get('/v0/audit', token)).statusCode).toBe(200);
  });
});

describe('the audit', () => {
  test('is paged, newest entries first', async () => {
    const desk = await createDesk();
    const { token } = await desk.logIn('viewer');
    await desk.endput(`insert into audit (actor, action) select 'olga', 'redrive ' || n from generate_series(1, 5) n`);
    const read = async (query: string) => {
      const answer = await desk.get(`/v0/audit${query}`, token);
      return answer.json<{ entries: { action: string }[]; next: string | null }>();
    };
    const first = await read('?limit=4');
    expect(first.entries.map(({ action }) => action)).toEqual([5, 4, 3, 2].map((n) => `redrive ${n}`));
    const second = await read(`?limit=4&after=${first.next ?? ''}`);
    expect(second.entries.map(({ action }) => action)).toEqual(['redrive 1', 'login']);
    expect(second.next).toBeNull();
    expect((await desk.get('/v0/audit?after=x', token)).statusCode).toBe(400);
  });

  test('cannot be flooded by refused requests', async () => {
    const desk = await createDesk();
    for (let n = 0; n < 200; n += 1) {
      await desk.app.inject({ method: 'POST', url: '/v0/logout', remoteAddress: `10.1.0.${n % 100}` });
    }
    await desk.app.close();
    const written = await refusals(desk);
    expect(written.length).toBeLessThanOrEqual(41);
    // Every refusal has an entry or is counted in one.
    const counted = written.reduce((sum, { detail }) => sum + (detail.again ?? 1), 0);
    expect(counted).toBe(200);
  });
});
