import type { Logger } from '../../runtime/logger.ts';
import { createPool, type Pool } from '../../db/pool.ts';

/**
 * Pins output formats, so that text values do not depend on database or role settings. Row security must raise an error, since hidden rows would look
 * deleted. Read committed lets each statement see all earlier commits. JIT is off because compiling takes longer than the queries.
 */
const SESSION = `
  set timezone to 'UTC'; set datestyle to 'ISO, MDY'; set intervalstyle to 'postgres'; set bytea_output to 'hex'; set extra_float_digits to 1;
  set row_security to off; set default_transaction_isolation to 'read committed'; set jit to off`;

/**
 * Creates a connection pool for a source database. Behind a pooler that shares sessions, no settings are applied and queries reject with
 * the `CodedError` POOLER_SHARES_SESSIONS.
 */
export const createSourcePool = (url: string, options: { name: string; logger: Logger; max?: number }): Pool =>
  createPool(url, { ...options, prepare: (client) => client.query(SESSION) });
