import { createProducer, TOPIC } from '../kafka-relay/relay.ts';
import { explainConnectionError } from './connection-errors.ts';
import { targetOf } from '../runtime/connection-errors.ts';
import type { Report } from './finding.ts';

/** Checks the relay's Kafka brokers without creating the topic. */
export async function checkKafka(report: Report, env: NodeJS.ProcessEnv, url: string): Promise<void> {
  const kafka = createProducer(url);
  const target = targetOf(env, 'KAFKA_URL', `kafka://${url.replaceAll('kafka://', '')}`, 9092);
  try {
    await kafka.metadata({ topics: [] });
    report.ok('connection', `${target.address} accepts connections`);
    const hasTopic = await kafka.metadata({ topics: [TOPIC], autocreateTopics: false }).then(
      () => true,
      () => false,
    );
    if (hasTopic) report.ok('topic', `topic ${TOPIC} exists`);
    else
      report.warning(
        'topic',
        `topic ${TOPIC} does not exist: if Kafka does not create topics by itself (auto.create.topics.enable), run ` +
          `kafka-topics.sh --bootstrap-server ${target.address} --create --topic ${TOPIC}`,
      );
  } catch (error) {
    report.problem('connection', explainConnectionError(error, target));
  } finally {
    await kafka.close().catch(() => undefined);
  }
}
