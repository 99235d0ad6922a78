// Makes letters without a broker, and inserts them into the tables as dead letters.
import { randomUUID } from 'node:crypto';
import { NOTE_PLACES } from '../../db/destination/dead-letters/letters-sql.ts';
import type { Database } from '../../db/pool.ts';
import { causeKey } from '../../messages/cause.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { shownName } from '../../messages/virtual-hosts.ts';
import { wireNameOf, wireValueOf } from '../../rabbitmq/field-tables.ts';
import { describeProperties } from '../../rabbitmq/foreign/headers.ts';
import { joinProperties } from '../../rabbitmq/raw-properties.ts';
import { titleOfLetter } from '../fields/title.ts';
import { messageOf, withMessageInside } from '../frameworks/message.ts';
import type { StoredLetter } from '../letter.ts';
import { contentHashesOf } from '../read/identity.ts';
import { routeBytesOf } from './letters.ts';
import { UNRECORDED } from './origins.ts';
import { findQueueIds, UNKNOWN_QUEUE } from './queues.ts';

export interface LetterParts extends Partial<Omit<StoredLetter, 'body' | 'properties' | 'hashes'>> {
  body?: Buffer | string;
  /** Only the properties that are text. Pass `rawProperties` for the others, and for headers of other wire types than JSON has. */
  properties?: Readonly<Record<string, string>>;
}

const rawPropertiesOf = ({ properties = {}, headers = {} }: LetterParts): Buffer =>
  joinProperties({
    ...Object.fromEntries(Object.entries(properties).map(([name, text]) => [name, Buffer.from(text)])),
    headers: Object.entries(headers).map(([name, value]) => [wireNameOf(name), wireValueOf(value)]),
  });

/** By default, the letter has died in `billing`, and we have read it from `billing.dlq`. */
export function letterWith(parts: LetterParts = {}): StoredLetter {
  const { body: given = '{}', rawProperties = rawPropertiesOf(parts) } = parts;
  const body = Buffer.from(given);
  const delivery = {
    ...{ messageId: randomUUID(), virtualHost: UNRECORDED, death: { queue: 'billing' } },
    ...{ queue: 'billing.dlq', exchange: '', routingKey: 'billing.dlq' },
    ...parts,
    ...describeProperties(rawProperties),
    ...{ body, rawProperties },
  };
  const message = messageOf(delivery, body);
  const { messageId } = delivery.properties;
  const hashes = contentHashesOf(message, messageId === undefined ? undefined : Buffer.from(messageId));
  return withMessageInside({ ...delivery, hashes: { ...hashes, death: randomUUID() } }, message);
}

const INSERT = `
  with message as (
    insert into ingestion.messages (message_id, kind, source, state, attempt, died_at, reason, error_kind, error_message, cause_key, title, died_in, died_of)
    values ($1, $2, 'queue:' || $2, 'dead', 1, $3, 'attempts_exhausted', 'transient', $4, $5, $6, $7, 'rejected')
  ), death as (
    insert into ingestion.letter_deaths (message_id, died_at, cycle, died_of, error) values ($1, $3, 0, 'rejected', $4)
  )
  insert into ingestion.letters (message_id, virtual_host, body_hash, id_hash, death_hash, read_from, returns_to, route, properties, body)
  values ($1, $8, $9, $10, $11, $12, $13, $14, $15, $16)`;

/** Inserts a letter that was rejected once. Resolves with the letter. */
export async function insertLetter(
  database: Database,
  kind: AnyKind,
  { error = 'rejected', diedAt = new Date(), ...parts }: LetterParts & { error?: string; diedAt?: Date } = {},
): Promise<StoredLetter> {
  const letter = letterWith(parts);
  const { hashes, queue, death } = letter;
  const returnsTo = death.queue ?? UNKNOWN_QUEUE;
  const idOf = await findQueueIds(database, kind.name, [queue, returnsTo]);
  await database.query(INSERT, [
    ...[letter.messageId, kind.name, diedAt, error, causeKey('attempts_exhausted', 'transient', error)],
    ...[titleOfLetter(kind, letter), shownName(death.queue ?? queue, kind)],
    ...[letter.virtualHost, hashes.body, hashes.id, hashes.death, idOf(queue), idOf(returnsTo)],
    ...[routeBytesOf(letter), letter.rawProperties, letter.body],
  ]);
  await database.query(NOTE_PLACES, [[letter.messageId]]);
  return letter;
}
