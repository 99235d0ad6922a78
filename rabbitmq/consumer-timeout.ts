import { ignoreManagementError, type Management } from './management.ts';
import { TIMEOUT_ARGUMENT } from './topology.ts';

/** RabbitMQ's default for `consumer_timeout`, in milliseconds. */
const DEFAULT_TIMEOUT = 30 * 60_000;

const CAUSE = 'a delivery was unacknowledged for longer than the consumer_timeout of RabbitMQ and is delivered again';
const REMEDY = 'set consumer_timeout in rabbitmq.conf to several times HANDLER_TIMEOUT';

/** If the broker closed a channel because of `consumer_timeout`, returns an explanation. Other reasons are returned unchanged. */
export const explainClose = (reason: string): string =>
  /delivery acknowledgement .*timed out/i.test(reason) ? `${CAUSE}: ${REMEDY}` : reason;

/** Explains why the broker canceled a consumer. Since RabbitMQ 4.3, a timeout cancels the consumer instead of closing the channel. */
export const explainCancel = (queue: string): string =>
  `the broker canceled the consumer of ${queue}: either the queue was deleted, or ${CAUSE}. In that case, ${REMEDY}`;

interface QueueDetails {
  arguments?: Record<string, unknown>;
  effective_policy_definition?: Record<string, unknown>;
}

/**
 * Returns configuration advice if the queue's consumer timeout may be too short. `longest` is the maximum time in ms that a delivery stays
 * unacknowledged. An existing queue may have no `x-consumer-timeout` of its own, and none has before RabbitMQ 4.
 */
export async function adviseOnTimeout(
  { get, vhost }: Pick<Management, 'get' | 'vhost'>,
  queue: string,
  longest: number,
): Promise<string | undefined> {
  if (longest <= DEFAULT_TIMEOUT) return undefined;
  const details = ((await get(`/queues/${vhost}/${queue}`).catch(ignoreManagementError)) ?? {}) as QueueDetails;
  const own = [details.arguments?.[TIMEOUT_ARGUMENT], details.effective_policy_definition?.['consumer-timeout']].filter(
    (timeout) => typeof timeout === 'number',
  );
  if (own.length > 0 && Math.min(...own) >= longest) return undefined;
  return (
    `with this HANDLER_TIMEOUT, deliveries can be unacknowledged for ${Math.ceil(longest / 60_000)} minutes, but RabbitMQ takes ` +
    `them back after its consumer_timeout, 30 minutes by default: make sure that rabbitmq.conf sets at least ${longest} (milliseconds)`
  );
}
