// A desk with the teams billing and zebra, whose services reject every message, and a second web process that notifies each team.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import type { KnownAdded, KnownList } from '../../apis/web/desk/known-schema.ts';
import { startWeb, webhook } from '../../index.ts';
import { configureChannels } from '../../messages/channels.ts';
import { addressOf } from '../../runtime/lifecycle.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { type Caller, QUEUES, startTeams } from '../teams/teams.fixture.ts';

const SECRET = `whsec_${Buffer.from('a secret for this test').toString('base64')}`;

export interface Heard {
  team: string;
  type: string;
  data: { title: string; troubles: Record<string, unknown>[] };
}

export async function startKnownDesk({ delay = '1h', every = '15m' } = {}) {
  const desk = await startTeams({ delay });
  for (const queue of Object.keys(QUEUES)) desk.verdicts[queue] = 'reject';
  const heard: Heard[] = [];
  const receiver = createServer((request, response) => {
    void text(request).then((body) => {
      heard.push({ team: request.url?.slice(1) ?? '', ...(JSON.parse(body) as Omit<Heard, 'team'>) });
      response.writeHead(200, { connection: 'close' }).end();
    });
  });
  await once(receiver.listen(0, '127.0.0.1'), 'listening');
  const channels = ['billing', 'zebra'].map((team) =>
    webhook(`${addressOf(receiver).url}/${team}`, { secret: SECRET, team, every }),
  );
  const config = { ...desk.config, notify: configureChannels(channels, desk.config.teams) };
  const notifier = await startWeb(config, { env: desk.env, logger: silent });
  const operator = await desk.callerWith('operator', null);

  /** Counts the letters whose body has this text by their state. */
  async function statesOf(mark: string): Promise<Record<string, number>> {
    const query = `select state, count(*)::int as n from ingestion.messages join ingestion.letters using (message_id)
                    where position($1::bytea in body) > 0 group by 1`;
    const { rows } = await desk.pool.query<{ state: string; n: number }>(query, [Buffer.from(mark)]);
    return Object.fromEntries(rows.map(({ state, n }) => [state, n]));
  }

  return {
    ...desk,
    operator,
    heard,
    notifierUrl: notifier.url,
    statesOf,
    /** Publishes messages that the service rejects, and resolves with a mark of their bodies once we have stored them. */
    async fail(queue: string, count: number, fields: object = {}): Promise<string> {
      const mark = randomUUID();
      for (let n = 0; n < count; n += 1) {
        const name = `${mark}-${n}`;
        desk.channel.sendToQueue(queue, Buffer.from(JSON.stringify({ name, ...fields })), { messageId: name });
      }
      await eventually(async () => expect(Object.values(await statesOf(mark)).reduce((a, b) => a + b, 0)).toBe(count));
      return mark;
    },
    async add(command: object, caller: Caller = operator): Promise<KnownAdded> {
      const answer = await caller.post('/v0/known-causes', { note: 'Test accounts', ...command });
      expect(answer.status, answer.text).toBe(200);
      return answer.json as KnownAdded;
    },
    list: async (caller: Caller = operator) => ((await caller.get('/v0/known-causes')).json as KnownList).known_causes,
    async stop() {
      await notifier.stop();
      receiver.close();
      await desk.stop();
    },
  };
}
export type KnownDesk = Awaited<ReturnType<typeof startKnownDesk>>;
