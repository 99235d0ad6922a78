// The handler `Maxretry` of Kicks and Sneakers retries through the delay queue `name-retry`, and then publishes the body to `name-error`.
// The properties only survive in its JSON report. That is the header `retry_info`, or a wrapper around the body before Sneakers 2.12.
import { fieldsOf } from '../../../../messages/body.ts';
import { wireValueOf } from '../../../../rabbitmq/field-tables.ts';
import type { Framework, Report, Unwrapped } from './framework.ts';
import { errorIn, fromBase64, joined, parsed, textOf, textsOf, timeOf } from './values.ts';

type Fields = Record<string, unknown>;

const ERROR_QUEUE = /^(.+)-error$/;

const isReport = (info: Fields): boolean => ['error', 'num_attempts', 'failed_at'].every((name) => name in info);

function reportIn(info: Fields, { headers }: Fields): Report {
  const { error, error_class: type, error_message: message, backtrace } = info;
  const deaths = Object.values(fieldsOf(fieldsOf(headers)['x-death'])).map(fieldsOf);
  const rejection = deaths.find(({ reason }) => reason === 'rejected') ?? {};
  return {
    error: joined(type, message) ?? (error === 'reject' ? 'its worker rejected it' : textOf(error)),
    stack: textOf(backtrace) ?? textOf(textsOf(backtrace).join('\n')),
    time: timeOf(info.failed_at),
    queue: textOf(rejection.queue),
    deliveries: Number(textOf(info.num_attempts)) || undefined,
  };
}

function unwrapped(body: Buffer, info: Fields, given: unknown): Unwrapped {
  const properties = fieldsOf(given);
  const timestamp = textOf(properties.timestamp);
  return {
    body,
    properties: {
      contentType: properties.content_type,
      contentEncoding: properties.content_encoding,
      deliveryMode: properties.delivery_mode ?? 2,
      priority: properties.priority,
      correlationId: properties.correlation_id,
      replyTo: properties.reply_to,
      messageId: properties.message_id,
      timestamp: timestamp && (Number(timestamp) || Math.floor(Number(timeOf(timestamp)) / 1_000) || undefined),
      type: properties.type,
      userId: properties.user_id,
      appId: properties.app_id,
    },
    headers: Object.entries(fieldsOf(properties.headers)).map(([name, value]) => [name, wireValueOf(value)]),
    report: reportIn(info, properties),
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
  failureHeaders: /^retry_info$/,
  errorQueuePattern: ({ name }) => (ERROR_QUEUE.test(name) ? '*-error' : undefined),
};
