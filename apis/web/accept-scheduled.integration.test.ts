import Type from 'typebox';
import { expect, onTestFinished, test, vi } from 'vitest';
import { defineKind } from '../../messages/define-kind.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import { lanesOf } from '../../messages/lanes.ts';
import { openEndput } from '../../test/harness/databases.ts';
import { STRICT_VARIABLE } from '../../runtime/options.ts';
import { registerIntake } from './accept.ts';
import { openGuard, serve } from './dead-letters/letters.fixture.ts';
import type { Services } from './services.ts';

const { pool } = await openEndput();
const common = { data: Type.Object({ id: Type.String() }), handle: () => undefined };
const kinds = kindsOf(
  defineKind({ ...common, name: 'mail', http: { path: '/mail', role: 'anyone' } }),
  defineKind({ ...common, name: 'ping', http: { path: '/ping', role: 'anyone' }, keep: { stored: '1d' } }),
  defineKind({
    ...common,
    name: 'authenticator',
    http: { path: '/door', role: 'anyone' },
    group: ({ id }) => id,
    ordered: true,
  }),
);

async function openIntake() {
  const [wakeUps, warnings]: [string[], string[]] = [[], []];
  const services = {
    ...{ kinds, lanes: lanesOf(kinds), pool, guard: openGuard, repeats: { bodyTtl: 3_600_000, keyTtl: 3_600_000 } },
    tickets: { send: (messageId: string) => void wakeUps.push(messageId) },
    logger: { warn: (text: string) => void warnings.push(text) },
    metrics: { accepted: { inc: () => undefined } },
  };
  const { app } = await serve((server) => void registerIntake(server, services as unknown as Services));
  const post = async (url: string, id: string, key?: string) => {
    const answer = await app.inject({
      method: 'POST',
      url,
      payload: { id },
      headers: key ? { 'idempotency-key': key } : {},
    });
    return { status: answer.statusCode, ...answer.json<{ message_id: string; message: string; due_at?: string }>() };
  };
  return { post, wakeUps, warnings };
}

test('equal requests for an ordered kind are separate events, which join their group in order', async () => {
  const { post, wakeUps } = await openIntake();
  const sent = [await post('/door', 'a'), await post('/door', 'b', 'k'), await post('/door', 'a')];
  await post('/door', 'b', 'k');
  const { rows } = await pool.query(
    `select message_id, group_key from ingestion.arrivals a join ingestion.messages using (message_id) where a.lane = 'authenticator' order by n`,
  );
  expect(rows).toEqual(['a', 'b', 'a'].map((key, n) => ({ message_id: sent[n]?.message_id, group_key: key })));
  expect(wakeUps).toEqual(sent.map(({ message_id }) => message_id));
  expect(await post('/door', '')).toMatchObject({ status: 400, message: expect.stringContaining('group') as string });
});

test('a request can name a time, which a repetition has to name too', async () => {
  const { post, wakeUps } = await openIntake();
  const day = new Date(Date.now() + 5 * 86_400_000).toISOString().slice(0, 10);
  const first = await post(`/mail?at=${day}T09:00:00+02:00`, 'a', 'k');
  expect(first).toMatchObject({ status: 202, due_at: `${day}T07:00:00.000Z` });
  const { rows } = await pool.query('select lane, due_at from ingestion.messages where message_id = $1', [
    first.message_id,
  ]);
  expect(rows).toEqual([{ lane: 'primary', due_at: new Date(`${day}T07:00:00Z`) }]);
  expect(await post(`/mail?at=${day}T07:00:00Z`, 'a', 'k')).toMatchObject({
    status: 202,
    message_id: first.message_id,
  });
  expect(await post('/mail?delay=1h', 'a', 'k')).toMatchObject({ status: 409 });

  const withoutKey = [
    await post('/mail?delay=1h', 'b'),
    await post('/mail?delay=1h', 'b'),
    await post('/mail?delay=2h', 'b'),
  ];
  expect(new Set(withoutKey.map(({ message_id }) => message_id)).size).toBe(2);
  expect(wakeUps).toEqual([]);
  expect(await post('/mail?delay=soon', 'c')).toMatchObject({
    status: 400,
    message: expect.stringContaining('delay must be') as string,
  });
});

test('a misspelled parameter is logged once', async () => {
  const { post, warnings } = await openIntake();
  for (const id of ['d', 'e']) expect(await post('/mail?dealy=3d', id)).not.toHaveProperty('due_at');
  expect(warnings).toEqual([
    'in the query of POST /mail, dealy is not an option, so it is ignored. Did you mean delay?',
  ]);
});

test('development and tests refuse a misspelled parameter, but no other one', async () => {
  vi.stubEnv(STRICT_VARIABLE, '1');
  onTestFinished(() => void vi.unstubAllEnvs());
  const { post } = await openIntake();
  expect(await post('/mail?dealy=3d', 'f')).toMatchObject({
    status: 400,
    message: expect.stringContaining('Did you mean delay?') as string,
  });
  expect(await post('/mail?t=1', 'f')).toMatchObject({ status: 202 });
});

test('with a retention, a repeated body is recognized at any time, and never gets the ID of a deleted message', async () => {
  const { post } = await openIntake();
  const clock = vi.spyOn(Date, 'now');
  onTestFinished(() => clock.mockRestore());
  const postOn = async (day: number) => {
    clock.mockReturnValue(Date.UTC(2027, 0, day));
    return (await post('/ping', 'a')).message_id;
  };
  const first = await postOn(1);
  expect(await postOn(2)).toBe(first);
  await pool.query(`update ingestion.messages set first_seen_at = now() - interval '1 day' where kind = 'ping'`);
  const second = await postOn(2);
  expect(await postOn(3)).toBe(second);
  await pool.query(`delete from ingestion.messages where kind = 'ping'`);
  expect(new Set([first, second, await postOn(3)]).size).toBe(3);
});
