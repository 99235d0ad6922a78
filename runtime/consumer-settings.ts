import Type from 'typebox';
import { DURATIONS_PATTERN } from './configuration.ts';
import { count, duration, optionalText, port } from './setting-schemas.ts';

export const consumerSettings = {
  CONSUMER_HTTP_PORT: port(
    8003,
    'Port for /health and /metrics of the consumer. 0 selects a free port. A consumer inside your application, or with --until-idle, only opens a port if you set this.',
  ),
  RETRY_TRANSPORT: Type.Enum(['auto', 'plugin', 'ttl'], {
    default: 'auto',
    description:
      'How retries wait in the broker. plugin uses the delayed-message exchange, ttl uses a queue for each delay, and auto uses plugin if the broker supports it and ttl otherwise. You can delete the queue of a delay that is no longer used, such as wait_10000, once it is empty.',
  }),
  RETRY_DELAYS: Type.String({
    default: '10s',
    pattern: DURATIONS_PATTERN,
    description:
      'Delay before a retry, unless the kind has its own delays. A list such as 1s,5s,30s,2m sets the delay for each retry, and the last value repeats. The list cannot be longer than the number of retries. After a change, waiting retries keep their time.',
  }),
  LANES: Type.String({
    default: '',
    pattern: '^([^,]+(,[^,]+)*)?$',
    description:
      'Lanes that this consumer processes, separated by commas, such as payments. If it is empty, it processes all lanes.',
  }),
  SOURCE_USERS: optionalText(
    'RabbitMQ users of your sources, separated by commas, if they are not the user of the consumer. Only their messages can change rows that are already stored.',
  ),
  HANDLER_TIMEOUT: duration(
    '30s',
    '1ms',
    '24h',
    'Timeout of one attempt, unless its kind has its own timeout. An attempt that exceeds it counts as a transient failure.',
  ),
  STORE_TIMEOUT: duration(
    '10s',
    '1ms',
    '10m',
    'Timeout of the store function of a kind. Its writes are then rolled back, and the attempt fails.',
  ),
  BATCH_SIZE: count(
    600,
    1,
    1000,
    'Largest number of messages that are read together, and of attempts whose results are stored together.',
  ),
  BATCH_WAIT: duration(
    '3ms',
    '0ms',
    '10s',
    'How long an incomplete batch waits for more deliveries. An idle consumer does not wait.',
  ),
  OUTAGE_HOLD: duration(
    '60s',
    '1s',
    '10m',
    'How long a batch is held during an outage of the destination database or the broker before it returns to the queue.',
  ),
  KAFKA_OVERFLOW: Type.Enum(['wait', 'drop'], {
    default: 'wait',
    description:
      'What a consumer does while the queue of the Kafka relay, kafka_events, is full. wait pauses processing until the queue has room. drop continues, and Kafka never gets the events of those attempts.',
  }),
  LEASE_TIME: duration(
    '30s',
    '1s',
    '10m',
    'How long a job stays with a consumer that has died, before another consumer can take it over. Consumers renew their leases after a third of this time.',
  ),
  SWEEP_INTERVAL: duration('5s', '100ms', '1h', 'How often the consumer looks for overdue messages.'),
  SWEEP_OVERDUE: duration(
    '30s',
    '1s',
    '24h',
    'How long after its due time a message is considered lost and queued again.',
  ),
};
