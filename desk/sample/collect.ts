// Turns live messages into their fields. Nothing else of a message is kept.
import type { Message } from 'amqplib';
import type { Fields } from '../../messages/fields/fields.ts';
import { parseJson } from '../../messages/json.ts';
import { describeDelivery } from '../../rabbitmq/foreign/headers.ts';
import { rawPropertiesOf } from '../../rabbitmq/raw-properties.ts';
import { fieldsOfLines, linesOf } from '../fields/lines.ts';
import type { Showing } from '../fields/mask.ts';
import { viewOfLetter } from '../fields/view.ts';
import { messageOf, withMessageInside } from '../frameworks/message.ts';
import type { StoredLetter } from '../letter.ts';
import { hashesOf, LETTER_HEADER } from '../read/identity.ts';
import { UNRECORDED } from '../store/origins.ts';
import { SAMPLE_LIMITS } from './limits.ts';

/** Describes a message as the letter that it would be if it died in this queue. */
function letterOf(delivery: Message, queue: string): StoredLetter {
  const { shown } = describeDelivery(delivery, queue);
  const message = messageOf(shown, delivery.content);
  const letter = {
    ...shown,
    messageId: '',
    body: delivery.content,
    rawProperties: rawPropertiesOf(delivery),
    virtualHost: UNRECORDED,
    death: { queue, exchange: shown.exchange, routingKey: shown.routingKey },
    hashes: hashesOf(delivery, message),
  };
  return withMessageInside(letter, message);
}

export function createCollector(kind: Showing, queue: string) {
  const messages: Fields[] = [];
  const left = { ...SAMPLE_LIMITS };
  return {
    messages,
    isFull: () => Object.values(left).some((amount) => amount <= 0),
    add(delivery: Message): void {
      left.deliveries -= 1;
      left.receivedBytes -= delivery.content.length;
      if (delivery.properties.headers?.[LETTER_HEADER] !== undefined) return;
      // The fields take the same way as those of a stored letter, so that equal messages get equal fields.
      const { lines, hasPaths } = linesOf(viewOfLetter(kind, letterOf(delivery, queue), parseJson));
      if (lines === null) return;
      const fields = fieldsOfLines(lines, hasPaths, kind.hide ?? []);
      messages.push(fields);
      left.messages -= 1;
      left.storedBytes -= lines.length;
      for (const values of fields.values.values()) left.values -= values.length;
    },
  };
}
export type Collector = ReturnType<typeof createCollector>;
