// Opens the wrappers into which some frameworks put a failed message. We store and give back the wrapper as we have read it, but show,
// identify and send the message inside.
import type { Metadata } from '../../messages/received.ts';
import { decodeEntries, wireNameOf, wireNumberOf } from '../../rabbitmq/field-tables.ts';
import { joinProperties, type SplitProperties, splitProperties } from '../../rabbitmq/raw-properties.ts';
import { plainHeaders } from '../../rabbitmq/foreign/headers.ts';
import { firstAnswer, FRAMEWORKS } from './all.ts';
import type { FailedMessage, Unwrapped } from './framework.ts';
import { parsed } from './values.ts';
import type { StoredLetter } from '../letter.ts';

/** The properties of a message have to fit into one frame. */
const MAX_PROPERTY_BYTES = 128 * 1024;

/** We drop these headers from a wrapped message. They record its earlier deaths, and would be mistaken for the reason why it was parked. */
const OF_EARLIER_DEATHS = /^x-(death$|first-death-|last-death-)/;

const NUMBER_TYPES: Partial<Record<string, string>> = { deliveryMode: 'B', priority: 'B', timestamp: 'T' };

/** Parses its body on demand. This is a class, because V8 makes an object literal with a getter slow to create and to read. */
class PlainMessage implements FailedMessage {
  readonly queue: string;
  readonly exchange: string;
  readonly routingKey: string;
  readonly headers: FailedMessage['headers'];
  readonly properties: FailedMessage['properties'];
  readonly body: Buffer;
  #json: { data: unknown } | undefined;

  constructor(metadata: Metadata, body: Buffer, known?: { data: unknown }) {
    this.queue = metadata.queue ?? '';
    this.exchange = metadata.exchange ?? '';
    this.routingKey = metadata.routingKey ?? '';
    this.headers = metadata.headers ?? {};
    this.properties = metadata.properties ?? {};
    this.body = body;
    this.#json = known;
  }

  get data(): unknown {
    return (this.#json ??= { data: parsed(this.body) }).data;
  }
}

const isSet = ([, value]: [string, unknown]): boolean => value !== undefined && value !== null;

/** Throws if a value does not fit into AMQP. */
function wirePropertiesOf({ properties, headers }: Unwrapped): SplitProperties {
  const given = Object.entries(properties).filter(isSet);
  const encoded = given.map(([name, value]): [string, Buffer] => {
    const type = NUMBER_TYPES[name];
    const bytes = type
      ? wireNumberOf(type, JSON.stringify(value))?.subarray(1)
      : typeof value === 'string' && Buffer.from(value);
    if (!bytes) throw new TypeError(`the property ${name} has the wrong type`);
    return [name, bytes];
  });
  const split: SplitProperties = {
    ...Object.fromEntries(encoded),
    headers: headers.flatMap(([name, value]) => (OF_EARLIER_DEATHS.test(name) ? [] : [[wireNameOf(name), value]])),
  };
  if (joinProperties(split).length > MAX_PROPERTY_BYTES) throw new RangeError('the properties are too large');
  return split;
}

function opened(outer: FailedMessage, wrapper: NonNullable<FailedMessage['wrapper']>): FailedMessage {
  const { headers = [] } = wirePropertiesOf(wrapper);
  const { queue, exchange, routingKey } = outer;
  const metadata = {
    ...{ queue, exchange, routingKey },
    headers: { ...plainHeaders(decodeEntries(headers)), ...outer.headers },
    properties: Object.fromEntries(Object.entries(wrapper.properties).filter(isSet)),
  };
  return Object.assign(new PlainMessage(metadata, wrapper.body), { wrapper });
}

/** Opens the wrapper if the message has one. Pass `known` if the body is already parsed. Never throws. */
export function messageOf(metadata: Metadata, body: Buffer, known?: { data: unknown }): FailedMessage {
  const outer = new PlainMessage(metadata, body, known);
  // If the broker has dead-lettered a wrapper, it belongs to a service that reads such wrappers.
  if (Array.isArray(outer.headers['x-death'])) return outer;
  const inner = firstAnswer(FRAMEWORKS, (framework) => {
    const unwrapped = framework.unwrap?.(outer);
    return unwrapped && opened(outer, { ...unwrapped, framework });
  });
  return inner ?? outer;
}

const messagesOfLetters = new WeakMap<StoredLetter, FailedMessage>();

/** Returns the message that a letter has, or the one inside its wrapper. The result is cached, and so is its parsed body. */
export function messageOfLetter(letter: StoredLetter): FailedMessage {
  let message = messagesOfLetters.get(letter);
  if (!message) {
    message = messageOf(letter, letter.body);
    messagesOfLetters.set(letter, message);
  }
  message.diedIn = letter.death.queue ?? letter.death.inferredQueue;
  return message;
}

/** Takes a letter with the headers and properties of its delivery. If it is a wrapper, returns it with those of the message inside. */
export function withMessageInside(letter: StoredLetter, message = messageOf(letter, letter.body)): StoredLetter {
  const described = message.wrapper ? { ...letter, headers: message.headers, properties: message.properties } : letter;
  messagesOfLetters.set(described, message);
  return described;
}

/**
 * Returns the properties of a letter's message in wire format. The letter's own headers override those inside its wrapper, because they
 * hold an operator's edits.
 */
export function propertiesOfLetter(letter: StoredLetter): SplitProperties {
  const own = splitProperties(letter.rawProperties);
  const { wrapper } = messageOfLetter(letter);
  if (!wrapper) return own;
  const inner = wirePropertiesOf(wrapper);
  return { ...inner, headers: [...new Map([...(inner.headers ?? []), ...(own.headers ?? [])])] };
}
