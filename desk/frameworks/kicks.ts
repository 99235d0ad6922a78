// The handler `Maxretry` of Kicks and Sneakers retries through the delay queue `name-retry`, and then publishes the body to `name-error`.
// The properties only survive in its JSON report. That is the header `retry_info`, or a wrapper around the body before Sneakers 2.12.
import { fieldsOf } from '../../messages/body.ts';
import { hasLongNumbers } from '../../messages/json.ts';
import { wireNumberOf, wireValueOf } from '../../rabbitmq/field-tables.ts';
import type { Framework, Report, Unwrapped } from './framework.ts';
import { jsonOfRuby } from './ruby-inspect.ts';
import { errorIn, fromBase64, joined, parsed, textOf, textsOf, timeOf } from './values.ts';

type Fields = Record<string, unknown>;

const ERROR_QUEUE = /^(.+)-error$/;

const isReport = (info: Fields): boolean => ['error', 'num_attempts', 'failed_at'].every((name) => name in info);

function rejectionIn({ headers }: Fields): Fields {
  const deaths = Object.values(fieldsOf(fieldsOf(headers)['x-death'])).map(fieldsOf);
  return deaths.find(({ reason }) => reason === 'rejected') ?? {};
}

function reportIn(info: Fields, rejection: Fields): Report {
  const { error, error_class: type, error_message: message, backtrace } = info;
  return {
    error: joined(type, message) ?? (error === 'reject' ? 'its worker rejected it' : textOf(error)),
    stack: textOf(backtrace) ?? textOf(textsOf(backtrace).join('\n')),
    time: timeOf(info.failed_at),
    queue: textOf(rejection.queue),
    exchange: textOf(rejection.exchange),
    routingKey: textsOf(rejection['routing-keys'])[0],
    deliveries: Number(textOf(info.num_attempts)) || undefined,
  };
}

/** Kicks writes the properties as an object. Sneakers writes a list of pairs under Rails, and otherwise the text of Ruby's `inspect`. */
function propertiesIn(given: unknown): Fields | undefined {
  const value = typeof given === 'string' ? parsed(jsonOfRuby(given)) : given;
  if (Array.isArray(value)) return value.every(isPair) ? Object.fromEntries(value) : undefined;
  return typeof value === 'object' && value !== null ? fieldsOf(value) : undefined;
}

const isPair = (value: unknown): value is [string, unknown] => Array.isArray(value) && typeof value[0] === 'string';

/** Our JSON parser reads an integer with many digits as a string, so this turns those back into integers. */
function headersIn(table: Fields): Unwrapped['headers'] {
  return Object.entries(table).map(([name, value]) => {
    const integer = hasLongNumbers(table, name) ? wireNumberOf('l', textOf(value) ?? '') : undefined;
    return [name, integer ?? wireValueOf(value)];
  });
}

const UNREADABLE = 'we cannot read the properties that Sneakers has recorded. Have the message published again';

/** The oldest versions of Sneakers record no properties. Their messages go back as persistent ones. */
function unwrapped(body: Buffer, info: Fields, given: unknown): Unwrapped {
  const recorded = propertiesIn(given);
  const properties = recorded ?? { delivery_mode: 2 };
  const rejection = rejectionIn(properties);
  const timestamp = textOf(properties.timestamp);
  return {
    body,
    doubt: info.properties !== undefined && !recorded ? UNREADABLE : undefined,
    properties: {
      contentType: properties.content_type,
      contentEncoding: properties.content_encoding,
      deliveryMode: properties.delivery_mode,
      priority: properties.priority,
      correlationId: properties.correlation_id,
      replyTo: properties.reply_to,
      expiration: textOf(properties.expiration ?? rejection['original-expiration']),
      messageId: properties.message_id,
      timestamp: timestamp && (Number(timestamp) || Math.floor(Number(timeOf(timestamp)) / 1_000) || undefined),
      type: properties.type,
      userId: properties.user_id,
      appId: properties.app_id,
      clusterId: properties.cluster_id,
    },
    headers: headersIn(fieldsOf(properties.headers)),
    report: reportIn(info, rejection),
  };
}

export const kicks: Framework = {
  name: 'Kicks',
  unwrap({ headers, body, data }) {
    if (typeof headers.retry_info === 'string') {
      // A message that has been parked before has a list, with the newest report first.
      const info = fieldsOf([parsed(headers.retry_info)].flat()[0]);
      return isReport(info) ? unwrapped(body, info, info.properties) : undefined;
    }
    const info = fieldsOf(data);
    const payload = isReport(info) && typeof info.payload === 'string' ? fromBase64(info.payload) : undefined;
    return payload && unwrapped(payload, info, parsed(fromBase64(textOf(info.properties) ?? '') ?? ''));
  },
  recognizes: ({ headers }) => 'retry_info' in headers,
  reportOf: ({ headers }) => errorIn(textOf(headers.retry_info)),
  queuesOf({ exchange, queue }, survey) {
    const name = ERROR_QUEUE.exec(exchange)?.[1] ?? ERROR_QUEUE.exec(queue)?.[1];
    return name !== undefined && survey?.queues.has(name) !== false ? [name] : [];
  },
  routeOf: ({ exchange, routingKey }) => (ERROR_QUEUE.test(exchange) ? { routingKey } : undefined),
  failureHeaders: /^retry_info$/,
  errorQueuePattern: ({ name }) => (ERROR_QUEUE.test(name) ? '*-error' : undefined),
};
