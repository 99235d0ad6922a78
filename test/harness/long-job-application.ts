// An application with long jobs, one of which kills it. The other one takes so long that it would be running at every crash.
import { setTimeout as sleep } from 'node:timers/promises';
import { defineConfig, defineKind, startConsumer, Type } from 'order-ingestion';

const job = defineKind({
  name: 'export',
  data: Type.Object({ name: Type.String() }),
  timeout: '2h',
  async handle({ name }) {
    await sleep(name === 'deadly' ? 300 : 2_000);
    if (name === 'deadly') process.kill(process.pid, 'SIGKILL');
  },
});
await startConsumer(defineConfig({ kinds: [job] }));
