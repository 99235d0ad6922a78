// Limits the guessing of passwords by address and by username. The limits apply per process.
import rateLimit from '@fastify/rate-limit';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { fieldsOf } from '../../../messages/body.ts';
import { ApiError } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import type { Refusals } from './refusals.ts';

/** How many addresses and usernames the rate limiter tracks before it evicts the oldest. */
const CACHE = 20_000;

/** Returns a function that runs an attempt, or rejects with a 429 `ApiError`. An attempt counts while it runs, and afterward if it failed. */
export async function createLoginLimit(app: HttpServer, perMinute: number, refusals: Refusals) {
  await app.register(rateLimit, { global: false, cache: CACHE });
  const window = { max: perMinute, timeWindow: '1 minute' };
  const nameOf = ({ body }: FastifyRequest) => `name ${String(fieldsOf(body).name).toLowerCase()}`;
  const limits = [app.createRateLimit(window), app.createRateLimit({ ...window, keyGenerator: nameOf })];
  const running = new Set<string[]>();

  return async <T>(request: FastifyRequest, reply: FastifyReply, attempt: () => Promise<T>, countsSuccess = false) => {
    void reply.header('cache-control', 'no-store');
    const keys: string[] = [];
    let counts = false;
    running.add(keys);
    try {
      for (const limit of limits) {
        const { key } = await limit(request, { increment: false });
        // Read the failures last, so that an attempt which fails meanwhile is not missed.
        const ahead = [...running].filter((others) => others.includes(key)).length;
        keys.push(key);
        const state = await limit(request, { increment: false });
        if (state.isAllowed || ahead < state.remaining) continue;
        const wait = state.remaining > 0 ? 1 : Math.max(1, state.ttlInSeconds);
        void reply.header('retry-after', String(wait));
        const refusal = new ApiError(429, 'TOO_MANY_LOGINS', `Too many attempts. Try again in ${wait} s.`);
        throw refusals.refuse(request, refusal, '', 'login_refused');
      }
      counts = true;
      const result = await attempt();
      counts = countsSuccess;
      return result;
    } finally {
      if (counts) for (const limit of limits) await limit(request);
      running.delete(keys);
    }
  };
}
