// The migrations that need our TypeScript code. They run after all SQL files, so they always see the current tables and functions. Each has
// its own transactions, which hold no lock on a table that senders need.
import type pg from 'pg';
import { noteRun, type Step, Unfinished } from '../../migrate.ts';
import { regroupCauses } from './0110_causes.ts';
import { listSavedSteps } from './0111_saved_steps.ts';
import { referToAwaited } from './0112_awaited_results.ts';
import { moveLetters } from './0116_letters.ts';
import { addCausesOfRetries } from './0127_retry_causes.ts';

const SCHEMA = 'ingestion';

/** The upgrade to the current format ends with this migration. */
export const LAST_REWRITE = '0127_retry_causes';

/** A rewrite that works in batches resolves with its progress until it is complete. */
const REWRITES: Record<string, (client: pg.ClientBase) => Promise<unknown>> = {
  '0110_causes': regroupCauses,
  '0111_saved_steps': listSavedSteps,
  '0112_awaited_results': referToAwaited,
  '0116_letters': moveLetters,
  [LAST_REWRITE]: addCausesOfRetries,
};

/** Returns a step for each of them that is not in `run`. */
export const findRewrites = (client: pg.Client, run: ReadonlySet<string>): Step[] =>
  Object.entries(REWRITES)
    .filter(([name]) => !run.has(name))
    .map(([name, rewrite]) => ({
      name: `migration ${name}`,
      run: async () => {
        const progress = await rewrite(client);
        return typeof progress === 'string' ? new Unfinished(progress) : noteRun(client, SCHEMA, [name]);
      },
      ...(run.size === 0 && { newSchema: SCHEMA }),
    }));
