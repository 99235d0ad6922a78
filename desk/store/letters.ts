// The table `letters` has the content of each letter.
import { bulkOf } from '../../db/bulk.ts';
import { ID } from '../../db/destination/messages/change.ts';
import { type Database, rowsOf } from '../../db/pool.ts';
import { describeProperties } from '../../rabbitmq/foreign/headers.ts';
import { withMessageInside } from '../frameworks/message.ts';
import type { LetterHashes, StoredLetter } from '../letter.ts';
import { decodeQueue, nameOfQueue } from './queues.ts';

/** The content of the column `route`. */
type StoredRoute = Pick<StoredLetter, 'exchange' | 'routingKey' | 'death'>;

export const routeBytesOf = ({ exchange, routingKey, death }: StoredRoute): Buffer =>
  Buffer.from(JSON.stringify({ exchange, routingKey, death }));

/** Selects a `LetterRow` from `letters l`. Add the condition `l.body is not null`. */
export const LETTER_COLUMNS = `l.message_id, l.virtual_host, l.body_hash, l.id_hash, l.death_hash, l.route, l.properties, l.body,
  ${nameOfQueue('l.read_from')} as read_from, ${nameOfQueue('l.chosen_queue')} as chosen_queue`;

/** SQL for the size of `letters l` in bytes. PostgreSQL knows it without reading a large body. */
export const LETTER_BYTES = '(octet_length(l.body) + octet_length(l.properties))';

export type LetterRow = Record<'message_id' | 'virtual_host' | 'body_hash' | 'death_hash' | 'read_from', string> &
  Record<'id_hash' | 'chosen_queue', string | null> &
  Record<'route' | 'properties' | 'body', Buffer>;

export function letterOfRow(row: LetterRow): StoredLetter {
  const { exchange, routingKey, death } = JSON.parse(row.route.toString()) as StoredRoute;
  const { headers, properties } = describeProperties(row.properties);
  return withMessageInside({
    messageId: row.message_id,
    queue: decodeQueue(row.read_from),
    exchange,
    routingKey,
    headers,
    properties,
    body: row.body,
    rawProperties: row.properties,
    virtualHost: row.virtual_host,
    death,
    hashes: { body: row.body_hash, id: row.id_hash ?? undefined, death: row.death_hash },
    sendTo: row.chosen_queue === null ? undefined : decodeQueue(row.chosen_queue),
  });
}

/** A batch has at most this many letters and bytes, or else a single letter. */
export const BATCH = { letters: 500, bytes: 4 * 1024 * 1024 };

const NEXT_BATCH = `
  select ${LETTER_COLUMNS}, sized.place::int, sized.total::int
    from (select i.*, count(*) over () as total, sum(size) over (order by place) as bytes, row_number() over (order by place) as nth
            from unnest($1::uuid[]) with ordinality as i (message_id, place)
           cross join lateral (select ${LETTER_BYTES} as size from ingestion.letters l where message_id = i.message_id and ${LETTER_BYTES} <= $2::float8 limit 1) s) sized
    join ingestion.letters l using (message_id)
   where (bytes <= ${BATCH.bytes} or nth = 1) and l.body is not null order by place`;

/** Yields the letters in the order of their IDs, one bounded batch at a time. It leaves out those whose content is gone, or is larger than `maxBytes`. */
export async function* readLetters(
  database: Database,
  messageIds: readonly string[],
  maxBytes = Infinity,
): AsyncGenerator<StoredLetter[]> {
  for (let start = 0; start < messageIds.length;) {
    const ids = messageIds.slice(start, start + BATCH.letters);
    const rows = await rowsOf<LetterRow & Record<'place' | 'total', number>>(database, NEXT_BATCH, [ids, maxBytes]);
    const last = rows.at(-1);
    start += last && rows.length < last.total ? last.place : ids.length;
    if (last) yield rows.map(letterOfRow);
  }
}

/** Resolves with undefined if the message is not a letter, or if its content is gone. */
export async function readLetter(database: Database, messageId: string): Promise<StoredLetter | undefined> {
  const text = `select ${LETTER_COLUMNS} from ingestion.letters l where message_id = $1 and body is not null`;
  const [row] = await rowsOf<LetterRow>(database, text, [messageId]);
  return row && letterOfRow(row);
}

const SLICE_BYTES = 256 * 1024;

// The concatenation makes PostgreSQL unpack the body once, and not for each slice.
const SLICES = `
  with letter as materialized (select body || ''::bytea as body from ingestion.letters where message_id = $1)
  select substring(body from start for ${SLICE_BYTES}) from letter, generate_series(1, octet_length(body), ${SLICE_BYTES}) start`;

/** Reads a body in slices, because the driver needs eight times the size of a value to parse it. Resolves with null if it is empty or gone. */
export async function readLargeBody(database: Database, messageId: string): Promise<Buffer | null> {
  const slices = await rowsOf<[Buffer]>(database, { rowMode: 'array', text: SLICES, values: [messageId] });
  return slices.length > 0 ? Buffer.concat(slices.flat()) : null;
}

type Rehashed = Pick<StoredLetter, 'messageId'> & Omit<LetterHashes, 'death'>;
const HASHES = bulkOf<Rehashed>({ ...ID, body_hash: ['uuid', ({ body }) => body], id_hash: ['uuid', ({ id }) => id] });

export async function updateHashes(database: Database, letters: readonly Rehashed[]): Promise<void> {
  if (letters.length === 0) return;
  await database.query(
    `update ingestion.letters l set body_hash = i.body_hash, id_hash = i.id_hash from ${HASHES.unnest()} where l.message_id = i.message_id`,
    HASHES.values(letters),
  );
}
