// Looks up messages by key, regardless of how they were sent.
import Type from 'typebox';
import { findByKey, findRows } from '../../../db/destination/messages/keys.ts';
import { ask } from '../balance/source-apis.ts';
import { onDestination } from '../requests.ts';
import type { Services } from '../services.ts';

export type KeyServices = Pick<Services, 'pool' | 'kinds' | 'sourceApis' | 'logger'>;

const RowIds = Type.Object({ rows: Type.Array(Type.Object({ message_id: Type.String() })) });

export const wordsOf = (text: string): string[] => text.split(/\s+/).filter((word) => word !== '');

/**
 * Resolves with the message IDs that may belong to a key. Separate a composite key's values with spaces. If a source is unreachable, its
 * rows are only found if their key starts with a positive integer. Rejects with an `ApiError` on failure.
 */
export async function idsOfKey(services: KeyServices, key: string): Promise<string[]> {
  const { pool, kinds } = services;
  const found = await Promise.all([onDestination(() => findByKey(pool, kinds, key)), idsOfRow(services, key)]);
  return [...new Set(found.flat())];
}

/** Like `idsOfKey`, but only for source rows. */
export async function idsOfRow({ pool, sourceApis, logger }: KeyServices, key: string): Promise<string[]> {
  const values = wordsOf(key);
  const askSource = (api: (typeof sourceApis)[number]) =>
    ask(api, '/v0/rows/ids', RowIds, { body: { key: values }, timeout: 1_000 }).then(
      ({ rows }) => rows.map((row) => row.message_id),
      (err: unknown) => {
        logger.debug({ err }, 'a source has not named the IDs of a key');
        return [];
      },
    );
  const found = await Promise.all([onDestination(() => findRows(pool, values)), ...sourceApis.map(askSource)]);
  return [...new Set(found.flat())];
}
