// Stores RABBITMQ_PREFIX in the destination to catch mismatches. A process with a different prefix would be cut off on its own set of queues.
import { NO_PREFIX } from '../../runtime/configuration.ts';
import { CodedError } from '../../runtime/errors.ts';
import { type Database, type Pool, rowsOf } from '../pool.ts';

export interface PrefixSettings {
  prefix: string;
  /** `RABBITMQ_PREVIOUS_PREFIX`: the stored prefix that this process may replace. Empty if unset. */
  previous: string;
}

export class WrongPrefixError extends CodedError {
  constructor(message: string) {
    super('WRONG_PREFIX', message);
  }
}

/** Resolves with undefined if no process has registered a prefix yet. */
export const readPrefix = async (client: Database): Promise<string | undefined> =>
  (await rowsOf<{ prefix: string }>(client, 'select prefix from ingestion.rabbitmq_prefix'))[0]?.prefix;

export const describePrefix = (prefix: string): string =>
  prefix === '' ? 'no RABBITMQ_PREFIX' : `RABBITMQ_PREFIX=${prefix}`;

/** Returns an error message if these settings conflict with the stored prefix, otherwise undefined. */
export function faultOfChange(remembered: string, { prefix, previous }: PrefixSettings): string | undefined {
  if (remembered === prefix || previous === (remembered || NO_PREFIX)) return undefined;
  return (
    `this process has ${describePrefix(prefix)}, but its destination database is used with ${describePrefix(remembered)}. Give all ` +
    'processes the same prefix. To change it, let the queues run empty, stop all processes, and start them with ' +
    `RABBITMQ_PREVIOUS_PREFIX=${remembered || NO_PREFIX}. See "Sharing a virtual host" in docs/rabbitmq/broker.md`
  );
}

/** Stores this process's prefix at startup. Rejects with a `WrongPrefixError` if it conflicts with the stored prefix. */
export async function registerPrefix(pool: Pool, settings: PrefixSettings): Promise<void> {
  const remembered = await readPrefix(pool);
  if (remembered === settings.prefix) return;
  const fault = remembered === undefined ? undefined : faultOfChange(remembered, settings);
  if (fault !== undefined) throw new WrongPrefixError(fault);
  const { rowCount } = await pool.query(
    `insert into ingestion.rabbitmq_prefix as r (prefix) values ($1)
     on conflict (only_row) do update set prefix = $1 where r.prefix = $2`,
    [settings.prefix, remembered],
  );
  // Lost a race with another process, so check again.
  if (rowCount === 0) await registerPrefix(pool, settings);
}
