import type { Logger } from '../../runtime/logger.ts';
import { createPool, type Pool } from '../../db/pool.ts';

/**
 * The text form of values must not depend on the settings of a database or a user. A policy that hides rows must cause an error, because they would
 * count as deleted. Each statement has to see what was committed before. And JIT compilation would take longer than the statements.
 */
const SESSION = `
  set timezone to 'UTC'; set datestyle to 'ISO, MDY'; set intervalstyle to 'postgres'; set bytea_output to 'hex'; set extra_float_digits to 1;
  set row_security to off; set default_transaction_isolation to 'read committed'; set jit to off`;

/**
 * The pool of a source database. Behind a pooler that shares sessions, it changes no setting, and its queries reject with the `CodedError`
 * POOLER_SHARES_SESSIONS.
 */
export const createSourcePool = (url: string, options: { name: string; logger: Logger; max?: number }): Pool =>
  createPool(url, { ...options, prepare: (client) => client.query(SESSION) });
