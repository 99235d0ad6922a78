// Refuses what cannot work with `broker: false`.
import { type AnyKind, hasBroker, type Kinds } from '../messages/message-kind.ts';
import { ConfigurationError, readConfiguration } from '../runtime/configuration.ts';
import { destinationSettings } from '../runtime/settings.ts';

const needsBroker = (what: string, remedy?: string): string =>
  `${what} needs RabbitMQ, but the config has broker: false. Remove that line${remedy ? `, or ${remedy}` : ''}. See docs/rabbitmq/adding.md`;

/** The kinds have not been validated yet. */
export function faultsOfBroker(broker: unknown, kinds: readonly (AnyKind | undefined)[], sources: object): string[] {
  if (broker === undefined || broker === true) return [];
  if (broker !== false) return ['broker must be true or false. The address of RabbitMQ belongs in RABBITMQ_URL'];
  return [
    ...Object.keys(sources).map((name) =>
      needsBroker(`sources.${name}: publishing attached tables or an outbox`, 'remove the source'),
    ),
    // Dead letters come from a broker, but we need no queues there.
    ...kinds.flatMap((kind) =>
      kind?.reads && !kind.sendsBack ? needsBroker(`kind "${kind.name}": from`, 'remove from') : [],
    ),
  ];
}

export function requireBroker(kinds: Kinds, what: string): void {
  if (!hasBroker(kinds)) throw new ConfigurationError(needsBroker(what));
}

/** Throws a `ConfigurationError` that lists the settings that need the missing broker. */
export function checkBrokerSettings(kinds: Kinds, env: NodeJS.ProcessEnv): void {
  if (hasBroker(kinds)) return;
  const reader = [...kinds.values()].find(({ reads }) => reads && reads.queue.url === undefined);
  const faults = [
    reader && !env.RABBITMQ_URL && `kind "${reader.name}" reads dead-letter queues. Set RABBITMQ_URL to their broker`,
    env.KAFKA_URL && needsBroker('KAFKA_URL is set. Publishing to Kafka', 'unset KAFKA_URL'),
    env.ATTEMPT_LOG_URL?.startsWith('mongodb') &&
      needsBroker('ATTEMPT_LOG_URL names MongoDB. An attempt log there', 'unset it to log in the destination'),
  ].filter(Boolean);
  if (faults.length > 0) throw new ConfigurationError(faults.join('\n'));
}

/** Without a broker, the attempt log defaults to the destination instead of MongoDB. */
export function withAttemptLog(kinds: Kinds, env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  if (hasBroker(kinds) || env.ATTEMPT_LOG_URL) return env;
  return { ...env, ATTEMPT_LOG_URL: readConfiguration(destinationSettings, env).DESTINATION_DATABASE_URL };
}
