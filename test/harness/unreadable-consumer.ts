// A consumer that is killed while it reads job 0, in the function that CRASH_IN names. With EMBEDDED, it runs as in an application.
import { defineConfig, defineKind, runConsumer, startConsumer } from 'order-ingestion';
import { z } from 'zod';

const { CRASH_IN, EMBEDDED, RABBITMQ_URL } = process.env;

function visit(name: string, n: number): string {
  if (name === CRASH_IN && n === 0) process.kill(process.pid, 'SIGKILL');
  return name;
}

const job = defineKind({
  name: 'job',
  data: z.object({ n: z.int().refine((n) => visit('schema', n)) }),
  title: ({ n }) => visit('title', n),
  ...(CRASH_IN === 'group' && { ordered: true, group: ({ n }: { n: number }) => visit('group', n) }),
  handle: ({ n }, { query }) => query('insert into done values ($1)', [n]),
});

const config = defineConfig({ broker: RABBITMQ_URL !== undefined, kinds: [job] });
await (EMBEDDED ? startConsumer(config) : runConsumer(process.env, config));
