import { SHORTEST_PASSWORD } from '../../apis/web/access/passwords.ts';
import { RENEWABLE_FOR } from '../../apis/web/access/routes.ts';
import { LONGEST_LIFETIME } from '../../apis/web/access/token-command.ts';
import { MAX_IDS } from '../../apis/web/dead-letters/selection.ts';
import { MAX_MATCHES } from '../../apis/web/dead-letters/filter.ts';
import { LARGEST_CLIENT_FRAME } from '../../apis/web/feed/messages.ts';
import { MAX_WAITING } from '../../apis/web/notifications/plan.ts';
import { SOURCE_NAME } from '../../config/define.ts';
import { BATCHES_AHEAD } from '../../consumer/configuration.ts';
import { LONGEST_OVERTIME } from '../../consumer/pipeline/deadlines.ts';
import { USER_NAME } from '../../db/destination/access/users.ts';
import { LONGEST_ERROR, LONGEST_HISTORY } from '../../db/destination/messages/failures.ts';
import { PAGE_BYTES } from '../../db/destination/outcomes/read.ts';
import * as sendIn from '../../db/destination/send-in.ts';
import { MAX_BATCH } from '../../db/destination/sinks/store/jobs.ts';
import { MAX_JOBS } from '../../db/destination/sinks/store/transaction.ts';
import { MAX_RESULT_BYTES } from '../../db/destination/waits/waits.ts';
import * as body from '../../messages/body.ts';
import { LONGEST_TITLE } from '../../messages/content.ts';
import { LONGEST_DELAY, LONGEST_MESSAGE, LONGEST_STACK, MAX_TIME_AHEAD } from '../../messages/failure.ts';
import { MAX_UNPACKED_BYTES } from '../../messages/fields/body.ts';
import { MAX_UPLOAD } from '../../desk/edit/bulk-line.ts';
import { SAMPLE_LIMITS, SAMPLE_SECONDS } from '../../desk/sample/limits.ts';
import { MAX_LINES_BYTES } from '../../desk/fields/lines.ts';
import { LONGEST_FIELD, MAX_VALUES } from '../../messages/fields/fields.ts';
import { MAX_FOLLOW_UPS, MAX_MEBIBYTES } from '../../messages/follow-ups.ts';
import { MAX_HELD_LETTERS } from '../../messages/foreign-death.ts';
import { DEEPEST_DATA } from '../../messages/incoming.ts';
import { MAX_SHARED, NAME as LANE_NAME } from '../../messages/lane-options.ts';
import { LONGEST_KEY, MAX_PRIORITY } from '../../messages/placement.ts';
import { DEEPEST_RESULT } from '../../messages/result.ts';
import { LONGEST as LONGEST_KEEP } from '../../messages/retention.ts';
import { MOST_ATTEMPTS } from '../../messages/retries.ts';
import { MAX_AWAITED } from '../../messages/wait.ts';
import { MAX_PAGE } from '../../plugins/preset/outcomes.ts';
import { MAX_READ } from '../../plugins/queues/importing/preview.ts';
import { LONGEST_NAME } from '../../rabbitmq/foreign/queue.ts';
import { DEFAULT_LIMIT } from '../../plugins/webhooks/routes.ts';
import { LONGEST_HEADER_TEXT } from '../../rabbitmq/publications.ts';
import { MAX_BYTES_FOR_KAFKA } from '../../rabbitmq/topology.ts';
import { parseDuration } from '../../runtime/configuration.ts';
import * as waiting from '../../tables/copy/waiting.ts';
import { list, page } from './text.ts';

const MIB = 1024 ** 2;
const number = (count: number) => count.toLocaleString('en-US');
const days = (milliseconds: number) => `${number(Math.floor(milliseconds / parseDuration('1d')))} days`;

function size(bytes: number): string {
  if (bytes % 1024 !== 0) return `${number(bytes)} bytes`;
  if (bytes < MIB) return `${bytes / 1024} KiB`;
  return bytes < 1024 * MIB ? `${bytes / MIB} MiB` : `${bytes / 1024 / MIB} GiB`;
}

/** Returns the length of the longest name that a pattern accepts. */
function longestIn(pattern: RegExp): number {
  let name = 'a';
  while (pattern.test(`${name}a`)) name += 'a';
  return name.length;
}

const LIMITS: Record<string, Record<string, string>> = {
  'Sending jobs': {
    'One job': `${size(body.MAX_BODY_BYTES)} of JSON, including about 100 bytes for its ID and origin. Store larger data elsewhere, and send a reference.`,
    Nesting: `${body.DEEPEST_NESTING} levels of JSON, of which the data can have ${DEEPEST_DATA}.`,
    'One call of `sendIn`': `${number(sendIn.MAX_ENTRIES)} jobs, with ${size(sendIn.MAX_BYTES)} in total.`,
    'Follow-ups of one attempt': `${number(MAX_FOLLOW_UPS)} jobs, with ${size(MAX_MEBIBYTES * MIB)} in total. To send more, send a few jobs that each send a part.`,
    'Sending for later': `${days(MAX_TIME_AHEAD)} ahead.`,
    Priority: `an integer from -${number(MAX_PRIORITY)} to ${number(MAX_PRIORITY)}.`,
  },
  'Running jobs': {
    '`retries.attempts`': `${MOST_ATTEMPTS}.`,
    '`retries.backoff.max` and `RETRY_DELAYS`': `${days(LONGEST_DELAY)}.`,
    '`RetryLater`': `${days(MAX_TIME_AHEAD)}. A longer delay is shortened.`,
    'Handlers of a lane without `concurrency`': `${BATCHES_AHEAD} times \`BATCH_SIZE\` at once, in each consumer.`,
    '`concurrency` in `total` and `perGroup`': `${number(MAX_SHARED)}.`,
    "A handler's wait for a connection": `${LONGEST_OVERTIME / parseDuration('1m')} minutes beyond its timeout. It is then interrupted, and its lane is held as for an unavailable service.`,
    '`store`': `${MAX_JOBS} jobs share one transaction.`,
    '`storeMany`': `${number(MAX_BATCH)} jobs in one call.`,
    'A wait or a sleep': `${days(MAX_TIME_AHEAD)}.`,
    '`waitFor`': `${number(MAX_AWAITED)} jobs, whose results can have ${size(MAX_RESULT_BYTES)} in total. Further outcomes have \`resultNotKept: 'too_large'\`.`,
  },
  'Results and errors': {
    'A kept result': `${size(body.MAX_BODY_BYTES)} of JSON, and ${DEEPEST_RESULT} levels. With a larger result, the job still succeeds, and has \`resultNotKept\`.`,
    'The last error': `${number(LONGEST_MESSAGE)} characters of its message, and ${number(LONGEST_STACK)} of its stack. Longer texts are shortened.`,
    'Earlier errors of a job': `${LONGEST_ERROR} characters each. The latest ${number(LONGEST_HISTORY)} characters of this history are kept.`,
    'A page of `findMessages`': `${number(MAX_PAGE)} jobs. With \`withData\`, a page ends early after ${size(PAGE_BYTES)}.`,
    '`keep`': `${days(parseDuration(LONGEST_KEEP))}, or else \`'forever'\`.`,
  },
  Names: {
    'A lane': `${longestIn(LANE_NAME)} letters, digits, dots, hyphens and underscores.`,
    'The key of a group': `${LONGEST_KEY} bytes. A longer key works, but is shortened and ends in a hash.`,
    'The title of a job': `${LONGEST_TITLE} characters. The rest is cut.`,
    'A user or an API token': `${longestIn(new RegExp(USER_NAME))} characters.`,
    'A source in the config': `${longestIn(SOURCE_NAME)} lowercase letters, digits and underscores, beginning with a letter.`,
    "A publisher's `system`": `${body.MAX_SYSTEM_LENGTH} characters.`,
    'A queue, an exchange or a routing key': `${LONGEST_NAME} bytes.`,
  },
  'Dashboard and commands': {
    'Dead letters that one command selects': `${number(MAX_IDS)} by ID, ${number(MAX_MATCHES.q)} with \`--search\`, or ${number(MAX_MATCHES.where)} with \`--where\`.`,
    "The body of another program's letter": `${size(MAX_UNPACKED_BYTES)} when unpacked. With more than ${number(MAX_VALUES)} values or ${size(MAX_LINES_BYTES)} of text, it lacks fields.`,
    'An export for `edit --from`': `${size(MAX_UPLOAD.fileBytes)}, and ${size(MAX_UPLOAD.lineBytes)} for each line.`,
    'A sample of live traffic': `${SAMPLE_SECONDS.most} seconds, and ${number(SAMPLE_LIMITS.messages)} messages or ${size(SAMPLE_LIMITS.storedBytes)} of their fields.`,
    'The name of a field': `${LONGEST_FIELD} characters.`,
    'A password': `at least ${SHORTEST_PASSWORD} characters.`,
    'A session': `${RENEWABLE_FOR / parseDuration('1h')} hours after the login.`,
    'An API token': `${parseDuration(LONGEST_LIFETIME) / parseDuration('1y')} years.`,
    'Notifications that wait for one channel': `${MAX_WAITING}. When the channel recovers, it gets these and then the current problems.`,
    'A frame that a client sends to the live feed': `${size(LARGEST_CLIENT_FRAME)}.`,
    'Resuming the live feed': 'the last 256 KiB of deltas. A client that has missed more gets a snapshot.',
  },
  'Webhooks and RabbitMQ': {
    'The body of a webhook': `${size(DEFAULT_LIMIT)} by default. \`http.bodyLimit\` can raise that to ${size(body.MAX_PAYLOAD_BYTES)}.`,
    'A message from an existing queue': `${size(body.MAX_PAYLOAD_BYTES)}.`,
    'Memory for large payloads':
      'allow each process 1 GiB for payloads of 25 MB, or for rows of 8 MiB. A webhook gets status 503 if it has waited 30 seconds for memory, or if it uploads slowly while others wait.',
    'Deliveries that wait in a consumer':
      '32 MiB in memory for each lane, and 512 MiB in temporary files for each process. If the files are full, all lanes on the connection wait.',
    'An unacknowledged delivery':
      '20 minutes plus `HANDLER_TIMEOUT` and `OUTAGE_HOLD`. A kind with its own `timeout` holds no delivery while it runs.',
    'A message in the RabbitMQ of `start`':
      '1,250,000 bytes. For a larger one, the broker closes the channel of its publisher.',
    'A list of messages in one delivery': `${body.MAX_IN_LIST} messages, with ${size(body.MAX_BODY_BYTES)} in total.`,
    'The header `dead-letter-error`': `${LONGEST_HEADER_TEXT} characters.`,
    'Letters that we hold from one dead-letter queue': `${number(MAX_HELD_LETTERS)}, dead or waiting. The rest stays in RabbitMQ. Letters that we have sent back and are watching don't count.`,
    'A dry run of `import-queue`': `reads ${number(MAX_READ)} messages.`,
    'Attempts that wait for Kafka': `${size(MAX_BYTES_FOR_KAFKA)}. Processing then waits, unless \`KAFKA_OVERFLOW\` is \`drop\`.`,
  },
  Tables: {
    'One row': `${size(body.MAX_ROW_BYTES)} in its published \`text\`, \`varchar\` and \`bytea\` columns together, and ${size(body.MAX_ROW_JSON)} as JSON.`,
    'A message in an outbox': `${size(sendIn.LARGEST_IN_OUTBOX)} of data.`,
    'Rows that wait for a foreign key': `${number(waiting.MAX_MESSAGES)} rows or ${size(waiting.MAX_BYTES)} are examined at a time. A larger cycle of rows is never stored.`,
  },
};

export const limitsPage = (): string =>
  page(
    'the constants that site/reference/limits.ts imports',
    'Limits',
    'These limits are built in. Each figure is a maximum, unless it says otherwise. [Settings](settings.md) has the limits that you can change, with their ranges.',
    ...Object.entries(LIMITS).flatMap(([title, limits]) => [
      `## ${title}`,
      list(Object.entries(limits).map(([subject, limit]) => `**${subject}:** ${limit}`)),
    ]),
  );
