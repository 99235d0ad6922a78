/** `npm run bench-survey`: measures a survey of a virtual host with many queues. The optional argument is their number. */
import { managementOf } from '../rabbitmq/management.ts';
import { onChannel, openConnection } from '../rabbitmq/connection.ts';
import { takeSurvey } from '../rabbitmq/survey.ts';
import { callManagement } from '../test/harness/management.ts';
import { say } from './figures.ts';
import { withServices } from './system.ts';

const count = Number(process.argv[2] ?? 5_000);

await withServices(async ({ rabbitmq, versions }) => {
  say(`declaring ${count} queues on RabbitMQ ${versions.rabbitmq}`);
  const connection = await openConnection(rabbitmq.url, { heartbeat: 60, prefix: '', name: 'bench', isForeign: true });
  await onChannel(connection, async (channel) => {
    for (let n = 0; n < count; n += 1) {
      await channel.assertQueue(`service${n}`, { deadLetterExchange: 'amq.direct' });
      await channel.bindQueue(`service${n}`, 'amq.topic', `event${n}.*`);
    }
  });
  await connection.close();
  const policy = { pattern: '^service1', definition: { 'max-length': 1_000 } };
  await callManagement(rabbitmq.managementUrl, '/policies/%2F/limit', 'PUT', policy);

  const management = managementOf(rabbitmq.url, rabbitmq.managementUrl);
  for (let round = 0; round < 5; round += 1) {
    let requests = 0;
    const get: typeof management.get = (...args) => ((requests += 1), management.get(...args));
    const { queues, takenAt } = await takeSurvey({ ...management, get });
    say(`${queues.size} queues: ${requests} requests, ${Math.round(performance.now() - takenAt)} ms`);
  }
});
process.exit();
