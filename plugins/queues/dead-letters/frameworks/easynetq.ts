// EasyNetQ parks a JSON wrapper with the message, its properties and the exception. All services share one error queue.
import { fieldsOf } from '../../../../messages/body.ts';
import {
  headerValueOf,
  wireListOf,
  wireNumberOf,
  wireTableOf,
  wireValueOf,
} from '../../../../rabbitmq/field-tables.ts';
import type { Framework } from './framework.ts';
import { errorIn, fromBase64, parsed, textOf, timeOf } from './values.ts';

/** Version 8 writes each header as `{ Type, Value }`. These are its codes for numbers, with their wire types. */
const NUMBERS: Partial<Record<number, string>> = {
  3: 'B',
  4: 'b',
  5: 's',
  6: 'I',
  7: 'i',
  8: 'l',
  9: 'f',
  10: 'd',
  12: 'T',
};
const [BYTES, LIST, TABLE, BINARY] = [14, 15, 16, 17];

const bytesIn = (base64: unknown): Buffer => Buffer.from(textOf(base64) ?? '', 'base64');

const entriesIn = (table: unknown): [string, Buffer][] =>
  Object.entries(fieldsOf(table)).flatMap(([name, value]) => (name === '$type' ? [] : [[name, wireValueIn(value)]]));

function wireValueIn(header: unknown): Buffer {
  if (typeof header !== 'object' || header === null) return wireValueOf(header);
  // Json.NET, which older versions use, marks byte arrays and lists in its own way.
  const { Type: code, Value: value, $value: bytes, $values: list = header } = fieldsOf(header);
  if (bytes !== undefined) return headerValueOf(bytesIn(bytes));
  if (Array.isArray(list)) return wireListOf(list.map(wireValueIn));
  if (typeof code !== 'number') return wireTableOf(entriesIn(header));
  if (code === BYTES || code === BINARY) return headerValueOf(bytesIn(value), code === BYTES ? 'S' : 'x');
  if (code === LIST || code === TABLE) return wireValueIn(value);
  return wireNumberOf(NUMBERS[code] ?? '', textOf(value) ?? '') ?? wireValueOf(value);
}

/** The wrapper does not say whether the service has chosen Base64, but a body in JSON or in a binary format would not be valid as that. */
function bodyIn(text: string, contentType: unknown): Buffer {
  const isText = textOf(contentType)?.startsWith('text/') === true;
  const decoded = parsed(text) === undefined ? fromBase64(text) : undefined;
  return decoded && (!isText || parsed(decoded) !== undefined) ? decoded : Buffer.from(text);
}

const isWrapper = (data: unknown): boolean => {
  const { Message: text, Exception: exception, BasicProperties: properties } = fieldsOf(data);
  return typeof text === 'string' && typeof exception === 'string' && typeof properties === 'object';
};

export const easyNetQ: Framework = {
  name: 'EasyNetQ',
  unwrap({ data }) {
    if (!isWrapper(data)) return undefined;
    const wrapper = fieldsOf(data);
    const properties = fieldsOf(wrapper.BasicProperties);
    const text = String(wrapper.Message);
    return {
      body: bodyIn(text, properties.ContentType),
      properties: {
        contentType: properties.ContentType,
        contentEncoding: properties.ContentEncoding,
        // Version 7 writes zero for a number that is missing.
        deliveryMode: properties.DeliveryMode || undefined,
        priority: properties.Priority || undefined,
        correlationId: properties.CorrelationId,
        replyTo: properties.ReplyTo,
        messageId: properties.MessageId,
        timestamp: properties.Timestamp || undefined,
        type: properties.Type,
        userId: properties.UserId,
        appId: properties.AppId,
      },
      headers: entriesIn(properties.Headers),
      report: {
        ...errorIn(textOf(wrapper.Exception)),
        time: timeOf(wrapper.DateTime),
        queue: textOf(wrapper.Queue),
        exchange: textOf(wrapper.Exchange),
        routingKey: typeof wrapper.RoutingKey === 'string' ? wrapper.RoutingKey : undefined,
      },
    };
  },
  // By default, the wrapper has the body as UTF-8 text, in which this character replaces each byte that is not valid.
  whyUseless: ({ body, data }) =>
    data === undefined && body.includes('\uFFFD')
      ? 'EasyNetQ has damaged its binary body. Have it published again, and give the service the Base64ErrorMessageSerializer'
      : undefined,
  errorQueuePattern: ({ name, bindings }) =>
    name === 'EasyNetQ_Default_Error_Queue' || bindings.some(({ source }) => source.startsWith('ErrorExchange_'))
      ? name
      : undefined,
};
