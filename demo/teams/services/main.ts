// Runs the services of the teams, and the routes that control them:
//   GET /          says whether they have bugs, and how many messages each has processed
//   POST /sample   deploys the bugs, and publishes events
//   POST /fix      deploys the fix
import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { type ChannelModel, connect } from 'amqplib';
import { createVirtualHost, DEFAULT_PORTS } from '../places.ts';
import { consume, type Deployment, EXCHANGE } from './consume.ts';
import { sampleEvents } from './events.ts';
import { SERVICES } from './services.ts';

const deployment: Deployment = {
  hasBugs: false,
  processed: Object.fromEntries(SERVICES.map(({ queue }) => [queue, 0])),
};

async function consumeAll(connected: ChannelModel): Promise<void> {
  for (const service of SERVICES) await consume(connected, service, deployment);
}

const [url = ''] = await createVirtualHost(process.env);
const connection = await connect(url, { recovery: { maxDelay: 2_000, setup: consumeAll } });
connection.on('error', (error) => console.error(`The connection to RabbitMQ has failed: ${error.message}`));

async function publishSample(): Promise<number> {
  const events = sampleEvents();
  const channel = await connection.createConfirmChannel();
  for (const { key, tenant, order } of events)
    channel.publish(EXCHANGE, key, Buffer.from(JSON.stringify(order)), {
      messageId: randomUUID(),
      contentType: 'application/json',
      persistent: true,
      headers: { tenant },
    });
  await channel.waitForConfirms();
  await channel.close();
  return events.length;
}

const ROUTES: Record<string, () => object | Promise<object>> = {
  'GET /': () => deployment,
  'GET /health/ready': () => ({}),
  'POST /sample': async () => {
    deployment.hasBugs = true;
    return { published: await publishSample() };
  },
  'POST /fix': () => Object.assign(deployment, { hasBugs: false }),
};

createServer(({ method, url: path }, response) => {
  const route = ROUTES[`${method} ${path}`];
  if (!route) return void response.writeHead(404).end();
  Promise.resolve(route()).then(
    (answer) => response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(answer)),
    (error: unknown) => response.writeHead(503).end(String(error)),
  );
}).listen(Number(process.env.TEAMS_SERVICES_PORT ?? DEFAULT_PORTS.services), process.env.HTTP_HOST ?? '127.0.0.1');
