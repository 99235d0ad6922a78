// A desk with the teams billing and zebra. Every name and value that billing must not see contains `zebra`.
import { randomUUID } from 'node:crypto';
import { expect } from 'vitest';
import { createToken } from '../../apis/web/access/tokens.ts';
import { deadLettersOf, defineKind, Type } from '../../index.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { installedBroker } from '../../test/harness/vhosts.ts';
import { startService, type Verdict } from '../service.fixture.ts';
import { startSystem } from '../system.fixture.ts';

/** Maps each queue to its dead-letter queue. No team owns `zebras` and `common.dlq`. */
export const QUEUES = {
  'billing.invoices': 'billing.invoices.dlq',
  'billing.refunds': 'common.dlq',
  'zebra.mail': 'zebra.mail.dlq',
  'zebra.sms': 'common.dlq',
  zebras: 'zebras.dlq',
};
type Queue = keyof typeof QUEUES;

export const TEAMS = {
  billing: { queues: ['billing.*'], operators: ['billing-devs'], viewers: ['support'] },
  zebra: { queues: ['zebra.*'], operators: ['mail-devs'] },
};

export interface Answer {
  status: number;
  text: string;
  json: Record<string, unknown>;
}

/** A letter with `isRetried` waits for `delay`. The services acknowledge everything until a test changes `verdicts`. */
export async function startTeams({ delay = '1h', settings = {} } = {}) {
  const system = await startSystem(installedBroker(), {
    hasOwnQueues: false,
    teams: TEAMS,
    kinds: [
      defineKind({
        name: 'zebra-job',
        data: Type.Object({ zebraSecret: Type.String() }),
        retries: { attempts: 1 },
        handle: () => Promise.reject(new Error('zebra job failed')),
      }),
      deadLettersOf('letters', {
        patterns: [...new Set(Object.values(QUEUES))],
        watch: '0s',
        retries: { attempts: 2, delays: [delay] },
      }),
    ],
    async prepare(channel) {
      for (const [queue, deadLetterQueue] of Object.entries(QUEUES)) {
        await channel.assertQueue(deadLetterQueue);
        await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: deadLetterQueue });
      }
      return { DESK_READING: 'private', ...settings };
    },
  });
  const { channel, pool, url } = system;
  const verdicts: Partial<Record<string, Verdict>> = {};
  const services = new Map<string, Awaited<ReturnType<typeof startService>>>();
  for (const queue of Object.keys(QUEUES))
    services.set(queue, await startService(channel, queue, () => verdicts[queue] ?? 'ack'));

  async function callerWith(role: 'viewer' | 'operator', teams: string[] | null) {
    const wanted = { name: `t${randomUUID()}`, role, teams, expiresAt: new Date(Date.now() + 3_600_000) };
    const token = await createToken(pool, wanted, 'test');
    async function ask(method: string, path: string, body?: unknown): Promise<Answer> {
      const headers = {
        authorization: `Bearer ${token}`,
        ...(body !== undefined && { 'content-type': 'application/json' }),
      };
      const response = await fetch(url + path, {
        method,
        headers,
        body: body === undefined ? null : JSON.stringify(body),
      });
      const text = await response.text();
      const isJson = text !== '' && response.headers.get('content-type')?.includes('json');
      return { status: response.status, text, json: isJson ? (JSON.parse(text) as Answer['json']) : {} };
    }
    return {
      token,
      ask,
      get: (path: string) => ask('GET', path),
      post: (path: string, body?: unknown) => ask('POST', path, body),
    };
  }

  /** Parks letters as their service would, and resolves with their IDs once we have stored them. All errors have one cause. */
  async function park(queue: Queue, count: number, { isRetried = false, headers = {} } = {}): Promise<string[]> {
    const batch = randomUUID();
    const team = queue.startsWith('billing') ? 'billing' : 'zebra';
    for (let n = 0; n < count; n += 1)
      channel.sendToQueue(
        QUEUES[queue],
        Buffer.from(JSON.stringify({ name: `${team}-${batch}-${n}`, [`${team}Field`]: `${team}-value` })),
        {
          contentType: 'application/json',
          messageId: `${team}-${batch}-${n}`,
          headers: {
            ...{ 'x-error': `cannot reach "${team}-server"`, 'x-original-queue': queue, ...headers },
            ...(isRetried && { 'x-ingestion-retry': true }),
          },
        },
      );
    const text = `select message_id as id from ingestion.letters where position($1::bytea in body) > 0 order by 1`;
    return eventually(async () => {
      const { rows } = await pool.query<{ id: string }>(text, [Buffer.from(batch)]);
      expect(rows).toHaveLength(count);
      return rows.map(({ id }) => id);
    });
  }

  return {
    ...system,
    verdicts,
    callerWith,
    park,
    /** Counts the deliveries at the service of a queue. */
    delivered: (queue: Queue) => Object.values(services.get(queue)?.counts() ?? {}).reduce((sum, n) => sum + n, 0),
    statesOf: async (ids: readonly string[]) => {
      const text = 'select state from ingestion.messages where message_id = any ($1) order by 1';
      return (await pool.query<{ state: string }>(text, [ids])).rows.map(({ state }) => state);
    },
  };
}
export type TeamDesk = Awaited<ReturnType<typeof startTeams>>;
export type Caller = Awaited<ReturnType<TeamDesk['callerWith']>>;
