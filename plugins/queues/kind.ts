import { BodyError, fieldsOf } from '../../messages/body.ts';
import { ANY_DATA } from '../../messages/data.ts';
import { defineKind } from '../../messages/define-kind.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { receivedOf } from '../../messages/received.ts';
import { faultOfOptions, isSynchronous } from '../../runtime/options.ts';
import { decodeDelivery, type Decoding, typeOf } from '../../rabbitmq/foreign/decode.ts';
import type { From, QueueDelivery } from '../../messages/from.ts';
import { foreignQueueOf } from '../../rabbitmq/foreign/queue.ts';

const FUNCTIONS = ['decode', 'key', 'type'] as const;
const OPTIONS = ['queue', 'exchange', 'routingKey', 'url', 'source', ...FUNCTIONS];

/** Extends the core `defineKind` with the `from` option. Throws a `TypeError` if `from` is invalid. */
export function defineKindWithQueue(definition: { name: string; data?: unknown; from?: From }): AnyKind {
  if (definition.from === undefined) return defineKind(definition as never);
  const { from, ...others } = definition;
  const fault = faultOfOptions('from', from, OPTIONS) ?? faultOfFunctions(from);
  if (fault !== undefined) throw new TypeError(`kind "${definition.name}": ${fault}`);
  const base: AnyKind = defineKind({ ...others, data: others.data ?? ANY_DATA } as never);
  // Keep our queue's name when the kind is renamed. Otherwise, the old queue would stay bound and fill up.
  const queue = foreignQueueOf(from, base.name, base.aliases?.[0]);
  const kind: AnyKind = {
    ...base,
    reads: { queue, decoding: from },
    read: (body) => base.read(decodedAgain(body, kind)),
  };
  return kind;
}

function faultOfFunctions(from: Decoding): string | undefined {
  const wrong = FUNCTIONS.find((name) => from[name] !== undefined && !isSynchronous(from[name]));
  return wrong && `from.${wrong} must be a synchronous function`;
}

/**
 * If a delivery could not be decoded on arrival, decodes its saved bytes again, so that a redrive succeeds once the kind's `from` option is
 * fixed. If an operator has since supplied the data in an edit, only fills in the missing event type.
 */
function decodedAgain(body: unknown, kind: AnyKind): unknown {
  const { bytes, queue, type, ...received } = receivedOf(body) ?? {};
  const { data } = fieldsOf(body);
  if (queue === undefined || (data !== undefined && (type !== undefined || !kind.reads?.decoding?.type))) return body;
  const { exchange = '', routingKey = '', headers = {}, properties = {} } = received;
  const delivery: QueueDelivery = { queue, exchange, routingKey, headers, properties };
  const original = Buffer.from(bytes ?? '', 'base64');
  if (data !== undefined)
    return { ...fieldsOf(body), received: { ...delivery, type: typeOf({ ...delivery, data }, type, original, kind) } };
  if (bytes === undefined) return body;
  const { payload, metadata } = decodeDelivery(original, delivery, kind);
  if ('error' in payload) throw new BodyError(payload.error);
  return { ...fieldsOf(body), data: payload.data, received: metadata };
}
