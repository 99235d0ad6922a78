// Deaths and retries change some headers of a letter. Those differ between dead and recovered letters, but explain nothing.
import { rowsOf } from '../../db/pool.ts';
import { type Fields, isOfBody, isWithin } from '../../messages/fields/fields.ts';
import { changedFieldsOf } from '../fields/body.ts';
import type { SearchContext } from '../search/current.ts';
import { LETTER_COLUMNS, letterOfRow, type LetterRow } from '../store/letters.ts';
import type { SampledLetter } from './samples.ts';

/** Only a letter's framework knows which headers it changes. Letters with the same headers agree on that, so we read a few of each sort. */
const EXAMPLES = { perSort: 5, all: 200 };
/** In bytes. We recognize the framework of a larger letter by its headers alone. */
const LARGEST_BODY = 32 * 1024;

const READ = `
  select ${LETTER_COLUMNS}
    from (select message_id, virtual_host, body_hash, id_hash, death_hash, route, properties, read_from, chosen_queue,
                 case when octet_length(body) <= ${LARGEST_BODY} then body else '' end as body
            from ingestion.letters where message_id = any ($1::uuid[]) and body is not null) l`;

type Sample = readonly (SampledLetter & { fields: Fields; isRecovered: boolean })[];

/** Returns the kinds of the examples by their IDs. If there are too many sorts, the first letter of each is preferred. */
function examplesOf(sample: Sample): Map<string, string> {
  const counts = new Map<string, number>();
  const ranked = sample.flatMap(({ messageId, kind, queue, fields, isRecovered }) => {
    if (queue === null) return [];
    const sort = [kind, queue, isRecovered, ...[...fields.values.keys()].filter((name) => !isOfBody(name))].join();
    const rank = counts.get(sort) ?? 0;
    counts.set(sort, rank + 1);
    return rank < EXAMPLES.perSort ? { messageId, kind, rank } : [];
  });
  const examples = ranked.sort((a, b) => a.rank - b.rank).slice(0, EXAMPLES.all);
  return new Map(examples.map(({ messageId, kind }) => [messageId, kind]));
}

/** Removes a field from all letters of the sample if a death or a retry has changed it in one of them. */
export async function dropChangedFields({ pool, kinds }: SearchContext, sample: Sample): Promise<void> {
  const examples = examplesOf(sample);
  const changed = new Set<string>();
  for (const row of await rowsOf<LetterRow>(pool, READ, [[...examples.keys()]])) {
    const errorHeader = kinds.get(examples.get(row.message_id) ?? '')?.sendsBack?.errorHeader;
    for (const name of changedFieldsOf(letterOfRow(row), errorHeader)) changed.add(name);
  }
  const names = new Set<string>();
  for (const { fields } of sample) for (const name of fields.values.keys()) names.add(name);
  for (const name of names)
    if ([...changed].some((one) => isWithin(name, one))) for (const { fields } of sample) fields.values.delete(name);
}
