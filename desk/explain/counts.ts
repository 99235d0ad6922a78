// Counts the dead letters that each group selects. SQL counts the letters of other programs, and Node counts jobs.
import { scanJobs } from '../../db/destination/dead-letters/scan.ts';
import { conditionOf, IS_RETRYING_LETTER, type Selection } from '../../db/destination/dead-letters/selection.ts';
import { type Fields, fieldsIn } from '../../messages/fields/fields.ts';
import { viewOf } from '../../messages/fields/view.ts';
import { matcherOf } from '../../messages/fields/where.ts';
import { parseJson } from '../../messages/json.ts';
import { type CurrentFields, IS_OUTDATED, readInBulk, type SearchContext } from '../search/current.ts';
import { rebuildSelectedFields } from '../search/rebuild.ts';
import type { Findings, Group } from './explain.ts';

export interface Counts {
  letters: number;
  /** The letters that are in one of the `groups`. A frequent value explains nothing. */
  explained: number;
  /** The letters whose body has no fields that we can read. */
  unread: number;
  byGroup: Map<Group, number>;
}

type Groups = Pick<Findings, 'groups' | 'frequent'>;

export const sumOf = (a: Counts, b: Counts): Counts => ({
  letters: a.letters + b.letters,
  explained: a.explained + b.explained,
  unread: a.unread + b.unread,
  byGroup: new Map([...a.byGroup].map(([group, letters]) => [group, letters + (b.byGroup.get(group) ?? 0)])),
});

/** Counts the selected letters of other programs. `jobs` is the number of the other dead letters. */
export async function countLetters(
  current: CurrentFields,
  selection: Selection,
  { groups, frequent }: Groups,
): Promise<Counts & { jobs: number; retrying: number; retryingByGroup: Counts['byGroup'] }> {
  const all = [...groups, ...frequent];
  const { sql, values } = conditionOf(selection, 1);
  const count = (condition: string) => `(count(*) filter (where ${condition}))::int`;
  const isExplained = groups.map((_, n) => `in_${n}`).join(' or ') || 'false';
  const text = `
    select ${count('is_job')} as jobs, ${count('not is_job')} as letters, ${count('is_outdated')} as outdated, ${count(isExplained)} as explained,
           ${count('is_outdated or not has_paths')} as unread, array[${all.map((_, n) => count(`in_${n}`)).join()}]::int[] as "inGroups",
           ${count('is_retrying')} as retrying, array[${all.map((_, n) => count(`is_retrying and in_${n}`)).join()}]::int[] as "retryingInGroups"
      from (select ${all.map(({ where }, n) => `${current.allOf(where)} as in_${n},`).join(' ')}
                   m.died_in is null as is_job, ${IS_RETRYING_LETTER} as is_retrying, ${IS_OUTDATED} as is_outdated, f.has_paths
              from ingestion.messages m ${current.join} where ${sql} offset 0) letters`;
  type Row = Record<'jobs' | 'letters' | 'outdated' | 'explained' | 'unread' | 'retrying', number> &
    Record<'inGroups' | 'retryingInGroups', number[]>;
  let [row] = await readInBulk<Row>(current.pool, text, values, current.signal);
  if (row?.outdated) {
    await rebuildSelectedFields(current, selection);
    [row] = await readInBulk<Row>(current.pool, text, values, current.signal);
  }
  const { jobs = 0, letters = 0, explained = 0, unread = 0, retrying = 0 } = row ?? {};
  const mapOf = (counts: readonly number[] = []) => new Map(all.map((group, n) => [group, counts[n] ?? 0]));
  return {
    jobs,
    letters,
    explained,
    unread,
    retrying,
    byGroup: mapOf(row?.inGroups),
    retryingByGroup: mapOf(row?.retryingInGroups),
  };
}

function createCounter({ groups, frequent }: Groups) {
  const matchers = [...groups, ...frequent].map((group) => ({ group, matches: matcherOf(group.where) }));
  const counts: Counts = { letters: 0, explained: 0, unread: 0, byGroup: new Map() };
  /** `fields` is undefined if the body was deleted. */
  function add(fields: Fields | undefined): void {
    counts.letters += 1;
    if (!fields) return;
    const matching = matchers.flatMap(({ group, matches }) => (matches(fields) ? group : []));
    if (matching.some((group) => groups.includes(group))) counts.explained += 1;
    if (!fields.isBodyRead) counts.unread += 1;
    for (const group of matching) counts.byGroup.set(group, (counts.byGroup.get(group) ?? 0) + 1);
  }
  return { counts, add };
}

/** Estimates the counts of `letters` dead letters from a sample of them. */
export function countAmong(sample: readonly { fields: Fields }[], groups: Groups, letters: number): Counts {
  const { counts, add } = createCounter(groups);
  for (const { fields } of sample) add(fields);
  const scaled = (count: number) => Math.round((count * letters) / Math.max(1, sample.length));
  const byGroup = new Map([...counts.byGroup].map(([group, count]) => [group, scaled(count)]));
  return { letters, explained: scaled(counts.explained), unread: scaled(counts.unread), byGroup };
}

/** Parses the body of each selected job. */
export async function countJobs(
  { pool, kinds, signal }: SearchContext,
  selection: Selection,
  groups: Groups,
): Promise<Counts> {
  const { counts, add } = createCounter(groups);
  const names = [...groups.groups, ...groups.frequent].flatMap(({ where }) => where.map(({ field }) => field));
  for await (const scanned of scanJobs(pool, selection, { kinds, where: [], readsData: true })) {
    signal.throwIfAborted();
    if (!scanned) continue;
    const [job, body] = scanned;
    add(body && fieldsIn(viewOf(kinds, job, body, parseJson), names));
  }
  return counts;
}
