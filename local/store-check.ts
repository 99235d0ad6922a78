import { requireKnownFormat, type StoreFormat } from '../runtime/format.ts';
import { commandLine } from './command-line.ts';
import { UserError } from './user-error.ts';

/** A database's storage format record. Versions before 0.1.0 are detected by their `dead_letters` table, and 0.1.0 itself has no record. */
type Answer = { name: string } & ({ isTooOld: true } | (StoreFormat & { isTooOld?: never }));

const NAME = '$$name$$, current_database()';

/** SQL that prints an `Answer` as JSON, or nothing. The last statement fails harmlessly if there is no record. */
export const STORE_QUERY =
  'set search_path to public, ingestion; ' +
  `copy (select jsonb_build_object(${NAME}, $$isTooOld$$, true) where to_regclass($$dead_letters$$) is not null) to stdout; ` +
  `copy (select to_jsonb(f) || jsonb_build_object(${NAME}) from store_format f) to stdout`;

/** Throws a user-facing error if this release cannot open the database. `output` is the result of running `STORE_QUERY`. */
export function checkStore(output: string, env: NodeJS.ProcessEnv): void {
  const [record] = /\{.*\}/.exec(output) ?? [];
  if (record === undefined) return;
  const answer = JSON.parse(record) as Answer;
  if (answer.isTooOld)
    throw new UserError(
      `The database ${answer.name} was created by a version before 0.1.0 and cannot be upgraded. Nothing was changed, so that\n` +
        `version still starts. To start with new data, run ${commandLine(env, 'clean')} first. See docs/upgrading.md.`,
    );
  requireKnownFormat(`database ${answer.name}`, answer);
}
