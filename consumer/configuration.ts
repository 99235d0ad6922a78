import { checkBrokerSettings, withAttemptLog } from '../config/broker.ts';
import { LONGEST_DELAY } from '../messages/failure.ts';
import { type Lane, lanesOf, PRIMARY_LANE } from '../messages/lanes.ts';
import type { Listener } from '../messages/listener.ts';
import { type Kinds, mapKinds } from '../messages/message-kind.ts';
import { checkForBroker } from '../messages/plugin.ts';
import { checkRetention } from '../messages/retention.ts';
import { delaysOf, policiesOf, retryPolicyOf } from '../messages/retries.ts';
import { checkRuns } from '../messages/runs.ts';
import { userOf } from '../rabbitmq/connection.ts';
import { brokerOf } from '../rabbitmq/declare.ts';
import { listOrigins } from '../runtime/allowed-origins.ts';
import { ConfigurationError, parseDuration, parseDurations, readConfiguration } from '../runtime/configuration.ts';
import { PRIVATE_BROKER_VARIABLE } from '../runtime/data-folder.ts';
import {
  attemptLogSettings,
  consumerSettings,
  databaseSettings,
  destinationSettings,
  processSettings,
  rabbitmqSettings,
} from '../runtime/settings.ts';
import type { Trust } from './broker/deliveries.ts';
import { createDecide } from './pipeline/outcome.ts';

/**
 * A message is requeued if its handler hasn't started within this many milliseconds. Otherwise, the broker would time out the
 * unacknowledged delivery and count that as a consumer crash.
 */
export const LONGEST_WAIT = 10 * 60_000;

/** Reads the consumer's settings and converts durations to milliseconds. Throws a `ConfigurationError` that lists any invalid settings. */
export function readConsumerConfiguration(env: NodeJS.ProcessEnv) {
  const settings = readConfiguration(
    {
      ...processSettings,
      ...databaseSettings,
      ...rabbitmqSettings,
      ...destinationSettings,
      ...consumerSettings,
      ...attemptLogSettings,
    },
    env,
    [
      ({ RETRY_DELAYS, MAX_ATTEMPTS }) =>
        parseDurations(RETRY_DELAYS).length > Math.max(1, MAX_ATTEMPTS - 1)
          ? `RETRY_DELAYS has more delays than there are retries (MAX_ATTEMPTS is ${MAX_ATTEMPTS})`
          : undefined,
      ({ RETRY_DELAYS }) =>
        parseDurations(RETRY_DELAYS).some((delay) => delay > LONGEST_DELAY)
          ? `RETRY_DELAYS has a delay longer than ${LONGEST_DELAY} ms (49 days)`
          : undefined,
    ],
  );
  return {
    LOG_LEVEL: settings.LOG_LEVEL,
    LOG_FORMAT: settings.LOG_FORMAT,
    stopTimeout: parseDuration(settings.STOP_TIMEOUT),
    http: { host: settings.HTTP_HOST, port: settings.CONSUMER_HTTP_PORT, allowedOrigins: listOrigins(settings) },
    destinationUrl: settings.DESTINATION_DATABASE_URL,
    destinationConnections: settings.DESTINATION_CONNECTIONS,
    migrates: settings.MIGRATE === 'on',
    attemptLogUrl: settings.ATTEMPT_LOG_URL,
    isLogUrlSet: Boolean(env.ATTEMPT_LOG_URL),
    attemptLogTtl: parseDuration(settings.ATTEMPT_LOG_TTL),
    rabbitmq: brokerOf(settings),
    prefixes: { prefix: settings.RABBITMQ_PREFIX, previous: settings.RABBITMQ_PREVIOUS_PREFIX },
    isBrokerPrivate: Boolean(env[PRIVATE_BROKER_VARIABLE]),
    retryTransport: settings.RETRY_TRANSPORT,
    /** The default retry policy, which a kind can override. */
    policy: retryPolicyOf(settings.MAX_ATTEMPTS, settings.RETRY_DELAYS),
    /** The lanes to consume. An empty list means all of them. */
    lanes: settings.LANES.split(',').flatMap((name) => name.trim() || []),
    /** Trusted RabbitMQ users, in addition to the consumer's own. */
    sourceUsers: settings.SOURCE_USERS.split(',').flatMap((name) => name.trim() || []),
    batchSize: settings.BATCH_SIZE,
    batchWait: parseDuration(settings.BATCH_WAIT),
    handlerTimeout: parseDuration(settings.HANDLER_TIMEOUT),
    storeTimeout: parseDuration(settings.STORE_TIMEOUT),
    outageHold: parseDuration(settings.OUTAGE_HOLD),
    kafkaOverflow: settings.KAFKA_OVERFLOW,
    leaseTime: parseDuration(settings.LEASE_TIME),
    sweepInterval: parseDuration(settings.SWEEP_INTERVAL),
    sweepOverdue: parseDuration(settings.SWEEP_OVERDUE),
  };
}
export type ConsumerConfiguration = ReturnType<typeof readConsumerConfiguration>;

/** Prefetch limit, in batches. */
export const BATCHES_AHEAD = 5;
/** A rate-limited lane prefetches enough messages for this many seconds. */
const SECONDS_AHEAD = 10;

/** Returns how many messages to prefetch. Slow lanes prefetch fewer, to leave messages for other consumers. */
export function prefetchOf({ concurrency, rate }: Lane, batchSize: number): number {
  const atRate = rate ? Math.ceil((rate.starts * SECONDS_AHEAD * 1_000) / rate.milliseconds) : Infinity;
  return Math.max(1, Math.min(batchSize * BATCHES_AHEAD, 2 * concurrency, atRate));
}

/** Returns a finite handler limit, even for an unlimited lane. The prefetch limit isn't enough, because a delivery can hold many messages. */
export const concurrencyOf = ({ concurrency }: Lane, batchSize: number): number =>
  concurrency === Infinity ? batchSize * BATCHES_AHEAD : concurrency;

/** Returns an upper bound on how long a delivery stays unacknowledged, in milliseconds. */
export const longestInFlight = ({
  handlerTimeout,
  outageHold,
}: Pick<ConsumerConfiguration, 'handlerTimeout' | 'outageHold'>): number =>
  2 * LONGEST_WAIT + handlerTimeout + outageHold;

/** Reads the consumer settings and merges them with the kinds' options. Throws a `ConfigurationError` if either is invalid. */
export function setUpConsumer(env: NodeJS.ProcessEnv, given: Kinds, listeners: readonly Listener[] = []) {
  checkBrokerSettings(given, env);
  const configuration = readConsumerConfiguration(withAttemptLog(given, env));
  checkRetention(given, env, 'consumer');
  checkForBroker(given, configuration.rabbitmq);
  // The consumer adds kinds to this map while it runs, so it needs its own copy.
  const kinds = mapKinds(given, (kind) => kind);
  const lanes = lanesOf(kinds);
  checkRuns(kinds);
  // The destination decides which kind has lane `primary`, so a list may name it although no kind uses it yet.
  const isSpare = (name: string) => name === PRIMARY_LANE && configuration.lanes.some(lanes.find);
  const unknown = configuration.lanes.filter((name) => !lanes.find(name) && !isSpare(name));
  if (unknown.length > 0)
    throw new ConfigurationError(
      `LANES: there is no lane ${unknown.join(', ')}. The lanes are ${[...lanes.all.keys()].join(', ')}`,
    );
  const policyOf = policiesOf(kinds, configuration.policy);
  const user = userOf(configuration.rabbitmq.url);
  return {
    ...{ configuration, kinds, lanes, listeners },
    trust: { user, sources: new Set<unknown>([user, ...configuration.sourceUsers]) } satisfies Trust,
    /** How long the attempt log keeps a record, in milliseconds. */
    ttl: configuration.attemptLogTtl,
    decide: createDecide(kinds, policyOf),
    maxAttemptsOf: (kind: string) => policyOf(kind).maxAttempts,
    /** Every retry delay in use, in milliseconds. */
    delays: delaysOf(kinds, policyOf),
  };
}
export type ConsumerSetup = ReturnType<typeof setUpConsumer>;
