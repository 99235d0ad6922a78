// Recognizes the sessions of releases whose names in `pg_stat_activity` don't say their format.
import type pg from 'pg';
import { listRun } from '../../migrate.ts';
import { FIRST_MIGRATION } from './public-schema.ts';

/** The web process of releases 1.5.0 to 1.8.0 has this session. Their consumers end their names with `(format 2)`. */
export const UNNUMBERED_SESSION = 'web: tasks';

/** Releases before 1.5.0 did not list their processes, so these names of their sessions are all that we have. */
export const UNLISTED_SESSIONS = ['consumer', 'storefront: totals', 'web: totals'];

/** Whether a release before 1.1.0 has created our tables in this database. */
export const hasTablesInPublic = async (client: pg.Client): Promise<boolean> =>
  (await listRun(client, 'public')).has(FIRST_MIGRATION);
