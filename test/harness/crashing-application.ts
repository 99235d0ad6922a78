// An application with a consumer inside, which one message kills. It ends by itself after SIGTERM.
import { setTimeout as sleep } from 'node:timers/promises';
import { defineConfig, defineKind, startConsumer, Type } from 'order-ingestion';

const deadly = defineKind({
  name: 'deadly',
  data: Type.Object({}),
  async handle() {
    await sleep(300);
    process.kill(process.pid, 'SIGKILL');
  },
  storeDead: () => process.kill(process.pid, 'SIGKILL'),
});
/** It has a lane of its own, and takes so long that it would be running at every crash. */
const innocent = defineKind({ name: 'innocent', data: Type.Object({}), handle: () => sleep(2_000) });

if (process.send) throw new Error('the application was forked');
const starting = startConsumer(defineConfig({ kinds: [deadly, innocent] }));
process.once('SIGTERM', () => void starting.then((consumer) => consumer.stop()));
await starting;
