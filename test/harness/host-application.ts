// An application that runs our services inside its own process, prints what it observes as JSON, and has to end by itself.
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import fastify from 'fastify';
import { register } from 'prom-client';
import {
  createPublisher,
  defineConfig,
  defineKind,
  order,
  startConsumer,
  startSource,
  startWeb,
  Type,
} from 'order-ingestion';

const globals = () => ({
  listeners: process.eventNames().map((name) => `${String(name)} ${process.listenerCount(name)}`),
  metrics: register.getMetricsAsArray().length,
  tracing: Object.keys((Reflect.get(globalThis, Symbol.for('opentelemetry.js.api.1')) ?? {}) as object),
  variables: Object.keys(process.env),
});

const handled: string[] = [];
let onStart = (): void => undefined;
const mail = defineKind({
  name: 'mail',
  data: Type.Object({ to: Type.String() }),
  async handle({ to }, { log }) {
    onStart();
    await sleep(300);
    log.info({ to }, 'sent');
    handled.push(to);
  },
});
const source = process.env.SYSTEM ?? '';
const config = defineConfig({ kinds: [order, mail], sources: { [source]: {} } });
const logged: { msg: string }[] = [];
const app = fastify({ logger: { stream: { write: (line) => void logged.push(JSON.parse(line) as { msg: string }) } } });
const collector = process.env.COLLECTOR ?? '';

/** Resolves as soon as the handler has begun. */
async function send(to: string): Promise<void> {
  const started = new Promise<void>((resolve) => (onStart = resolve));
  const publisher = createPublisher(process.env.RABBITMQ_URL ?? '', { timeout: 600_000 });
  const sending = publisher.send(mail, { to }, { key: to }).finally(() => publisher.close());
  await Promise.all([started, sending]);
}

// Node listens for SIGWINCH and others once the standard streams are used.
process.stdout.write('');
const before = globals();
const options = { logger: app.log };
const [first, second, web, api] = await Promise.all([
  startConsumer(config, { ...options, settings: { OTEL_EXPORTER_OTLP_ENDPOINT: collector } }),
  startConsumer(config, { ...options, settings: { CONSUMER_HTTP_PORT: 0 } }),
  startWeb(config, { ...options, settings: { WEB_HTTP_PORT: 0 } }),
  // Without a logger, it creates its own.
  startSource(config, source, { settings: { HTTP_PORT: 0, LOG_LEVEL: 'silent' } }),
]);
const statusOf = async ({ url = '' }: { url?: string }) =>
  (await fetch(`${url}/health/ready`, { headers: { connection: 'close' } })).status;
const statuses = await Promise.all([second, web, api].map(statusOf));
const codeOf = (error: unknown) => (error as { code: string }).code;
const takenPort = await startWeb(config, { ...options, settings: { WEB_HTTP_PORT: web.port } }).catch(codeOf);
const during = globals();

await send('ada');
await Promise.all([first, first, second, web, api].map((service) => service.stop()));
const drained = [...handled];
const again = await startConsumer(config, options);
await send('grace');
await again.stop();
const metrics = await again.metrics();

// A server that drops every connection stands in for all servers during an outage.
const broken = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
await once(broken, 'listening');
const address = `127.0.0.1:${(broken.address() as AddressInfo).port}`;
const database = `postgres://${address}/db`;
const inOutage = {
  ...options,
  signal: AbortSignal.timeout(1_500),
  settings: {
    RABBITMQ_URL: `amqp://${address}`,
    RABBITMQ_MANAGEMENT_URL: `http://${address}`,
    REDIS_URL: `redis://${address}`,
    DESTINATION_DATABASE_URL: database,
    ATTEMPT_LOG_URL: database,
    SOURCE_DATABASE_URL: database,
    WEB_HTTP_PORT: 0,
    HTTP_PORT: 0,
  },
};
const starts = [startConsumer(config, inOutage), startWeb(config, inOutage), startSource(config, source, inOutage)];
const aborted = await Promise.all(starts.map((start) => start.catch(codeOf)));
broken.close();
await nextTurn();

const report = { before, during, after: globals(), statuses, takenPort, aborted, drained, handled, logged, metrics };
console.log(JSON.stringify({ ...report, ports: [first.port, second.port], stopped: await first.stopped }));
