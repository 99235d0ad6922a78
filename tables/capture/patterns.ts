// Expands table name patterns in the `attach` and `detach` arguments.
import type pg from 'pg';
import { isPattern, matches } from '../../messages/table-names.ts';
import { ConfigurationError } from '../../runtime/configuration.ts';
import { findHolder, readAttachments } from './attachments.ts';
import { isAttached } from './detach.ts';
import { listTables } from './listing.ts';

/**
 * Expands patterns to table names, and lists a reason for each unusable table that it skips. A table is not skipped just because we lack
 * permissions on it, since the SQL script that `--dry-run` prints will grant them.
 */
export async function tablesToAttach(
  client: pg.ClientBase,
  given: readonly string[],
): Promise<{ tables: string[]; skipped: string[] }> {
  const patterns = given.filter(isPattern);
  const listed = patterns.length > 0 ? await listTables(client) : [];
  const matched = listed.filter(({ name }) => patterns.some((pattern) => matches(pattern, name)));
  const skipped = matched.flatMap(({ name, obstacle }) =>
    obstacle?.problem === 'unusable'
      ? `Skipping ${name}. ${obstacle.reason}, or leave it out with '${name}': [] in the config.`
      : [],
  );
  const usable = matched.flatMap(({ name, obstacle }) => (obstacle?.problem === 'unusable' ? [] : name));
  return { tables: expand(given, usable, ['table that can be attached', ...skipped].join('. ')), skipped };
}

/** Patterns also match attached tables that have been dropped. */
export async function tablesToDetach(client: pg.ClientBase, given: readonly string[]): Promise<string[]> {
  const attached: string[] = [];
  for (const one of given.some(isPattern) ? await readAttachments(client) : [])
    if (await isAttached(client, one)) attached.push((await findHolder(client, one))?.name ?? one.name);
  return expand(given, attached, 'attached table');
}

/** Throws if a pattern matches nothing, because `attach` and `detach` treat an empty table list as the whole database. */
function expand(given: readonly string[], names: readonly string[], what: string): string[] {
  const expanded = given.flatMap((one) => {
    const found = isPattern(one) ? names.filter((name) => matches(one, name)) : [one];
    if (found.length === 0) throw new ConfigurationError(`${one} matches no ${what}`);
    return found;
  });
  return [...new Set(expanded)];
}
