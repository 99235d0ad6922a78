import { Redis } from 'ioredis';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { eventually } from '../../../test/harness/eventually.ts';
import { privateRedis } from '../../../test/harness/private-services.ts';
import { startTcpProxy, through } from '../../../test/harness/tcp-proxy.ts';
import { connectToRedis, createRunLease } from './lease.ts';

test('a run keeps its lease when the Redis server that it is connected to becomes a replica', async () => {
  const [former, next] = await Promise.all([privateRedis(), privateRedis()]);
  const proxy = await startTcpProxy(former.port);
  const redis = connectToRedis(through(proxy, former.url), 'system_1', pino({ level: 'silent' }));
  const admin = new Redis(former.url);
  onTestFinished(async () => {
    redis.disconnect();
    admin.disconnect();
    await proxy.close();
    await Promise.all([former.remove(), next.remove()]);
  });
  const lease = createRunLease(redis, 'system_1', 60_000);
  const held = await lease.acquire();
  await lease.probe();
  await admin.replicaof('127.0.0.1', next.port);

  const refusal = { code: 'REDIS_UNAVAILABLE', message: expect.stringContaining('read-only replica') as string };
  await expect(lease.probe()).rejects.toMatchObject(refusal);
  await expect(held?.renew()).rejects.toMatchObject(refusal);
  await eventually(() => expect(redis.status).toBe('ready'));
  // The next connection leads to the new primary. The present one still leads to the replica.
  proxy.redirect(next.port);
  await held?.renew();
  await lease.probe();
  expect(await lease.read()).toMatchObject({ leased: true });
});
