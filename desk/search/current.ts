// Says in SQL which rows of `letter_fields` this process may use. A row of another version may have a value that is now hidden.
import pg from 'pg';
import { cancelOnAbort } from '../../db/cancel.ts';
import { inTransaction, type Pool, rowsOf } from '../../db/pool.ts';
import { isHiddenBy } from '../../messages/fields/fields.ts';
import type { Where } from '../../messages/fields/where.ts';
import type { Hide } from '../../messages/hide.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { showingOf } from '../fields/mask.ts';
import { versionOf } from '../store/fields.ts';
import { conditionOnLines } from './conditions.ts';

export interface SearchContext {
  pool: Pool;
  kinds: Kinds;
  /** Once this is aborted, the work rejects at its next batch. */
  signal: AbortSignal;
}

export interface CurrentFields extends SearchContext {
  /** The names of the kinds that have ever had letters, including those that this config lacks. */
  names: string[];
  /** Joins `letter_fields f` to `messages m`. The columns are null unless the row is current. */
  join: string;
  /** Returns SQL for the rows of that join. It is null if no condition is false, but one is about a field that we cannot see. */
  allOf: (conditions: readonly Where[]) => string;
}

/** SQL condition on that join: the letter has its content, but its fields are missing or of another version. */
export const IS_OUTDATED = `case when m.died_in is null or f.version is not null then false
  else coalesce((select body is not null from ingestion.letters l where l.message_id = m.message_id), false) end`;

/** With `decodedSince`, the rows of a kind with `decode` are only current if their process was started then or later. */
export async function readCurrentFields(context: SearchContext, decodedSince?: Date): Promise<CurrentFields> {
  const rows = await rowsOf<{ kind: string }>(context.pool, 'select distinct kind from ingestion.queues');
  const versions = new Map<number, { hide: Hide; decodes: boolean; names: string[] }>();
  for (const { kind: name } of rows) {
    const kind = showingOf(context.kinds, name);
    const version = versionOf(kind);
    const names = [...(versions.get(version)?.names ?? []), name];
    versions.set(version, { hide: kind.hide ?? [], decodes: kind.sendsBack?.decode !== undefined, names });
  }
  const areCurrent = [...versions].map(([version, { decodes, names }]) => {
    const isRecent = decodes && decodedSince ? `f.configured_at >= '${decodedSince.toISOString()}'` : 'true';
    return `f.version = ${version} and m.kind in (${names.map((name) => pg.escapeLiteral(name)).join()}) and ${isRecent}`;
  });

  function conditionOf(where: Where): string {
    const hiding = [...versions].flatMap(([version, { hide }]) => (isHiddenBy(hide, where.field) ? version : []));
    const condition = conditionOnLines(where);
    return hiding.length > 0 ? `case when f.version not in (${hiding.join()}) then ${condition} end` : condition;
  }
  return {
    ...context,
    names: rows.map(({ kind }) => kind),
    join: `left join ingestion.letter_fields f on f.message_id = m.message_id and (${areCurrent.join(' or ') || 'false'})`,
    allOf: (conditions) => `(${conditions.map(conditionOf).join(' and ') || 'true'})`,
  };
}

/** Runs a statement that may read the fields of most letters. Our pools forbid the plans that are fastest for that. `signal` cancels it. */
export const readInBulk = <Row extends pg.QueryResultRow>(
  pool: Pool,
  text: string,
  values: unknown[],
  signal?: AbortSignal,
): Promise<Row[]> =>
  inTransaction(pool, async (client) => {
    await client.query(`set local enable_seqscan = on; set local enable_hashjoin = on; set local work_mem = '32MB'`);
    signal?.throwIfAborted();
    return cancelOnAbort(client, signal, () => rowsOf<Row>(client, text, values));
  });
