// A consumer without a broker, which job 0 kills. With EMBEDDED, it runs as in an application.
import { defineConfig, defineKind, runConsumer, startConsumer, Type } from 'order-ingestion';

const job = defineKind({
  name: 'job',
  data: Type.Object({ n: Type.Integer() }),
  handle({ n }) {
    if (n === 0) process.kill(process.pid, 'SIGKILL');
    return n;
  },
  store: (n, { client }) => client.query('insert into done values ($1)', [n]),
});

const config = defineConfig({ broker: false, kinds: [job] });
if (process.env.EMBEDDED) {
  const starting = startConsumer(config);
  process.once('SIGTERM', () => void starting.then((consumer) => consumer.stop()));
  await starting;
} else await runConsumer(process.env, config);
