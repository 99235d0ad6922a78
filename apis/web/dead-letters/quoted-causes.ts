import { readCauses } from '../../../db/destination/dead-letters/operations.ts';
import type { Services } from '../services.ts';

/** Maps the IDs of operations to the text of their cause. The map is empty while stored errors may still show a hidden value. */
export async function readQuotedCauses(
  { pool, masking }: Pick<Services, 'pool' | 'masking'>,
  ids: readonly string[],
): Promise<Map<string, string>> {
  const mayQuote = ids.length > 0 && (await masking?.isDone()) !== false;
  return readCauses(pool, mayQuote ? ids : []);
}
