// EasyNetQ parks a JSON wrapper with the message, its properties and the exception. All services share one error queue.
import { isUtf8 } from 'node:buffer';
import { fieldsOf } from '../../messages/body.ts';
import { headerValueOf, wireListOf, wireNumberOf, wireTableOf, wireValueOf } from '../../rabbitmq/field-tables.ts';
import type { Framework, Unwrapped } from './framework.ts';
import { errorIn, fromBase64, keyOf, parsed, textOf, timeOf } from './values.ts';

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
const [DECIMAL, BYTES, LIST, TABLE, BINARY] = [11, 14, 15, 16, 17];

const bytesIn = (base64: unknown): Buffer => Buffer.from(textOf(base64) ?? '', 'base64');

function wireDecimalOf(text: string): Buffer | undefined {
  const [whole = '', places = ''] = text.split('.');
  const digits = wireNumberOf('I', whole + places)?.subarray(1);
  return digits && Buffer.concat([Buffer.from('D'), Buffer.of(places.length), digits]);
}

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
  const text = textOf(value) ?? '';
  return (code === DECIMAL ? wireDecimalOf(text) : wireNumberOf(NUMBERS[code] ?? '', text)) ?? wireValueOf(value);
}

/** EasyNetQ only sets the property `type` if it has serialized the message itself. The value names a class and its assembly. */
const CLASS_NAME = /^[\w.+`[\]]+(, |:)[\w.]+/;
const BINARY_FORMAT = /protobuf|msgpack|avro|cbor|bson|zip|zstd|deflate|^(image|audio|video)\//i;

/**
 * The wrapper has the body either as UTF-8 text, which is the default, or in Base64, and does not say which. If the text is valid Base64,
 * we decide by the properties. Returns undefined if they fit both encodings.
 */
function encodingOf(text: string, properties: Record<string, unknown>): 'text' | 'base64' | undefined {
  const decoded = Buffer.from(text, 'base64');
  if (text === '' || decoded.toString('base64') !== text) return 'text';
  const contentType = textOf(properties.ContentType) ?? '';
  if (BINARY_FORMAT.test(contentType) || BINARY_FORMAT.test(textOf(properties.ContentEncoding) ?? '')) return 'base64';
  const isSerialized = CLASS_NAME.test(textOf(properties.Type) ?? '');
  if (isSerialized || /json/i.test(contentType)) {
    if (parsed(text) !== undefined) return 'text';
    return isSerialized || parsed(decoded) !== undefined ? 'base64' : undefined;
  }
  return /^text\/[\w-]+(; ?charset="?utf-?8"?)?$/i.test(contentType) && !isUtf8(decoded) ? 'text' : undefined;
}

const AMBIGUOUS =
  'EasyNetQ does not say whether its body is text or Base64. Edit the letter, and add "MessageEncoding": "text" or "base64" to the wrapper';
const DAMAGED =
  'EasyNetQ seems to have damaged its body, which was not UTF-8. Have it published again, and give the service the ' +
  'Base64ErrorMessageSerializer. To send it as it is, edit the letter, and add "MessageEncoding": "text" to the wrapper';

/** EasyNetQ does not write the field `MessageEncoding`. An operator adds it in an edit, to tell us the encoding. */
function bodyIn(wrapper: Record<string, unknown>): Pick<Unwrapped, 'body' | 'doubt'> {
  const text = String(wrapper.Message);
  if (wrapper.MessageEncoding === 'text') return { body: Buffer.from(text) };
  const encoding = wrapper.MessageEncoding ?? encodingOf(text, fieldsOf(wrapper.BasicProperties));
  const decoded = encoding === 'base64' ? fromBase64(text) : undefined;
  if (decoded) return { body: decoded };
  // EasyNetQ writes U+FFFD for each byte that is not valid UTF-8.
  return {
    body: Buffer.from(text),
    doubt: encoding !== 'text' ? AMBIGUOUS : text.includes('\uFFFD') ? DAMAGED : undefined,
  };
}

/** Since version 7, the expiration is a `TimeSpan`, such as `1.02:00:30.5000000`. Older versions have the milliseconds. */
function expirationIn(value: unknown): string | undefined {
  const [, days = 0, hours, minutes, seconds] = /^(?:(\d+)\.)?(\d+):(\d+):([\d.]+)$/.exec(textOf(value) ?? '') ?? [];
  if (seconds === undefined) return textOf(value);
  return String(
    Math.round((((Number(days) * 24 + Number(hours)) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1_000),
  );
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
    return {
      ...bodyIn(wrapper),
      properties: {
        contentType: properties.ContentType,
        contentEncoding: properties.ContentEncoding,
        // Version 7 writes zero for a number that is missing.
        deliveryMode: properties.DeliveryMode || undefined,
        priority: properties.Priority || undefined,
        correlationId: properties.CorrelationId,
        replyTo: properties.ReplyTo,
        expiration: expirationIn(properties.Expiration),
        messageId: properties.MessageId,
        timestamp: properties.Timestamp || undefined,
        type: properties.Type,
        userId: properties.UserId,
        appId: properties.AppId,
        clusterId: properties.ClusterId,
      },
      headers: entriesIn(properties.Headers),
      report: {
        ...errorIn(textOf(wrapper.Exception)),
        time: timeOf(wrapper.DateTime),
        queue: textOf(wrapper.Queue),
        exchange: textOf(wrapper.Exchange),
        routingKey: keyOf(wrapper.RoutingKey),
      },
    };
  },
  recognizes: ({ properties }) => properties.type?.startsWith('EasyNetQ.SystemMessages.Error') === true,
  // A wrapper with `x-death` comes from a service that reads wrappers, so it can go back unopened.
  whyUseless: ({ wrapper, headers }) =>
    wrapper || 'x-death' in headers
      ? undefined
      : 'we cannot open its wrapper, which its service would not understand. Have the message published again',
  errorQueuePattern: ({ name, bindings }) =>
    name === 'EasyNetQ_Default_Error_Queue' || bindings.some(({ source }) => source.startsWith('ErrorExchange_'))
      ? name
      : undefined,
};
