import { expect, onTestFinished, test } from 'vitest';
import { planAttach } from '../../tables/capture/attach.ts';
import { runPlan } from '../../tables/capture/steps.ts';
import { createPool, withClient } from '../../db/pool.ts';
import { createPublisher, defineConfig, defineKind, startConsumer, startSource, Type } from '../../index.ts';
import { createDatabase, createDestination, queryOnce } from '../harness/databases.ts';
import { eventually } from '../harness/eventually.ts';
import { recordingLogger } from '../harness/recording-logger.ts';
import { createVhost, installedBroker, withChannel } from '../harness/vhosts.ts';

test('a message that its source repeats after the retention takes effect once, and is deleted afterwards', async () => {
  const [vhost, app, destination] = await Promise.all([
    createVhost(installedBroker()),
    createDatabase(),
    createDestination(),
  ]);
  onTestFinished(async () => {
    await Promise.all([vhost.delete(), app.drop(), destination.drop()]);
  });
  const { logger } = recordingLogger();
  const application = createPool(app.url, { name: 'application', logger });
  onTestFinished(() => application.end());
  await withClient(application, async (client) => runPlan(client, await planAttach(client, [])));
  await queryOnce(destination.url, 'create table postings (n int)');
  await withChannel(vhost.url, (channel) => channel.assertQueue('theirs'));
  const posting = defineKind({
    name: 'posting',
    data: Type.Object({ n: Type.Integer() }),
    from: { queue: 'theirs' },
    store: ({ n }, { client }) => client.query('insert into postings values ($1)', [n]),
  });
  const config = defineConfig({
    kinds: [posting],
    keep: { stored: '4s' },
    sources: { app: { url: app.url, port: 0 } },
  });
  const env = {
    RABBITMQ_URL: vhost.url,
    RABBITMQ_MANAGEMENT_URL: installedBroker().managementUrl,
    DESTINATION_DATABASE_URL: destination.url,
    ATTEMPT_LOG_URL: destination.url,
    HTTP_PORT: '0',
    HANDLER_TIMEOUT: '2s',
    OUTAGE_HOLD: '2s',
  };
  const consumer = await startConsumer(config, { env, logger });
  onTestFinished(() => consumer.stop());
  const shows = (query: string, expected: unknown[]) =>
    eventually(async () =>
      expect((await queryOnce<object>(destination.url, query)).flatMap(Object.values)).toEqual(expected),
    );
  const forgotten = 'select source from ingestion.forgotten group by 1 order by 1';

  // The source can publish its message, but cannot remove it from the outbox.
  await application.query(`
    select ingestion.send('posting', '{"n": 1}');
    create function refuse() returns trigger language plpgsql as $$ begin raise 'refused'; end $$;
    create trigger refuse before delete on ingestion.outbox for each row execute function refuse()`);
  const failing = await startSource(config, 'app', { env, logger });
  await shows('table postings', [1]).finally(() => failing.stop());

  // Once these later messages are deleted, the time of the first one is over, too.
  const publisher = createPublisher(vhost.url, { prefix: '' });
  await publisher.send(posting, { n: 2 }, { key: '2' }).finally(() => publisher.close());
  await withChannel(vhost.url, (channel) => {
    channel.sendToQueue('theirs', Buffer.from('{"n": 3}'), { messageId: '3' });
    return channel.checkQueue('theirs');
  });
  await shows(forgotten, ['application', 'queue:theirs']);

  await application.query('drop trigger refuse on ingestion.outbox');
  const source = await startSource(config, 'app', { env, logger });
  onTestFinished(() => source.stop());
  await shows(forgotten, ['app', 'application', 'queue:theirs']);
  await shows('select source from ingestion.heartbeats order by 1', ['app', 'queue:theirs']);
  await shows('table postings order by n', [1, 2, 3]);
});
