import { requireKnownFormat, type StoreFormat } from '../runtime/format.ts';
import { commandLine } from './command-line.ts';
import { UserError } from './user-error.ts';

/** A database's name and storage format. `isTooOld` marks a database with the table `dead_letters`, for which there is no migration. */
type Answer = { name: string } & ({ isTooOld: true } | (StoreFormat & { isTooOld?: never }));

const NAME = '$$name$$, current_database()';

/** SQL that prints a database's storage format as JSON. In the first format, `store_format` is missing, and the last statement fails harmlessly. */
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
      `The database ${answer.name} is older than the first migration and cannot be upgraded. Nothing was changed.\n` +
        `To start with new data, run ${commandLine(env, 'clean')} first.`,
    );
  requireKnownFormat(`database ${answer.name}`, answer);
}
