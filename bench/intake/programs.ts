/** The programs that `main.ts` measures, except for Rascal, which is in `../peers/read-queues.js`. */
import { createHmac, timingSafeEqual } from 'node:crypto';
import Fastify from 'fastify';
import pg from 'pg';
import { defineConfig, defineKind, runConsumer, runWeb, Type } from '../../index.ts';
import { github } from '../../plugins/webhooks/index.ts';

const { env } = process;
const PROGRAMS: Record<string, (...args: string[]) => Promise<void>> = {
  web: (secret) => acceptWebhooks(secret),
  fastify: (secret) => acceptBarely(secret),
  consumer: (...queues) => readQueues(queues),
};
const [which = '', ...args] = process.argv.slice(2);
await PROGRAMS[which]?.(...args);

function acceptWebhooks(secret: string): Promise<void> {
  const kind = defineKind({
    name: 'event',
    http: { path: '/hook', webhook: github({ secret }) },
    handle: () => undefined,
  });
  return runWeb(env, defineConfig({ kinds: [kind] }));
}

/** Checks the signature and inserts one row, with a prepared statement. It does not even parse the body. */
async function acceptBarely(secret: string): Promise<void> {
  const pool = new pg.Pool({ connectionString: env.DESTINATION_DATABASE_URL, max: 20, idleTimeoutMillis: 0 });
  await pool.query('create table events (id text primary key, type text not null, body bytea not null)');
  const text = 'insert into events values ($1, $2, $3) on conflict do nothing';
  const app = Fastify();
  app.addContentTypeParser('application/json', { parseAs: 'buffer' }, (_, body, done) => done(null, body));
  app.post<{ Body: Buffer }>('/hook', async ({ body, headers }, reply) => {
    const expected = Buffer.from(`sha256=${createHmac('sha256', secret).update(body).digest('hex')}`);
    const given = Buffer.from(String(headers['x-hub-signature-256']));
    if (given.length !== expected.length || !timingSafeEqual(given, expected)) return reply.code(401).send();
    await pool.query({ name: 'event', text, values: [headers['x-github-delivery'], headers['x-github-event'], body] });
    return reply.code(202).send();
  });
  app.get('/health/ready', () => ({}));
  await app.listen({ host: '127.0.0.1', port: Number(env.WEB_HTTP_PORT) });
}

/** Stores the messages of each queue in the table of the same name. */
function readQueues(queues: string[]): Promise<void> {
  const kinds = queues.map((queue) =>
    defineKind({
      name: queue,
      data: Type.Object({ id: Type.Integer(), customer: Type.String(), cents: Type.Integer() }),
      from: { queue },
      handle: ({ id, customer, cents }) => ({ id, customer, cents }),
      table: queue,
      columns: ['id', 'customer', 'cents'],
    }),
  );
  return runConsumer(env, defineConfig({ kinds }));
}
