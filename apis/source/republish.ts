import type { Static } from 'typebox';
import { countRows } from '../../tables/capture/changes.ts';
import { requestRepublish } from '../../tables/capture/republish.ts';
import { refusalOf } from '../../db/errors.ts';
import type { Pool } from '../../db/pool.ts';
import { invalidRequest } from '../http/errors.ts';
import type { REPUBLISH } from '../../tables/verify/protocol.ts';
import type { OpenedTables, PublishedTable } from '../../tables/read/tables.ts';
import type { Target } from '../../tables/read/targets.ts';

/** Stores a request to republish rows. All functions in this file throw a 400 `ApiError` on invalid input. */
export async function republish(
  pool: Pool,
  opened: OpenedTables,
  { table: name, kind, from = [], to = [], rerun = false }: Static<typeof REPUBLISH.question>,
): Promise<Static<typeof REPUBLISH.answer>> {
  const table = tableNamed(opened, name);
  const { type } = targetNamed(table, kind);
  if (rerun && kind === undefined && table.targets.length > 1)
    throw invalidRequest(`${name} feeds several kinds. Name the one to rerun: ${kindsOf(table)}.`);
  const columns = table.shape.key.map(({ plainName }) => plainName);
  if (Math.max(from.length, to.length) > columns.length)
    throw invalidRequest(`The range has more values than the key of ${name}, which is (${columns.join(', ')}).`);
  // Estimate the row count before storing the request. Otherwise, a failed count would return an error although the republish goes ahead.
  const estimate = from.length + to.length === 0 ? Math.round((await countRows(pool, table)).rows) : 0;
  const rows = await requestRepublish(pool, table, { from, to }, rerun ? type : undefined).catch((error: unknown) => {
    const refusal = refusalOf(error);
    throw refusal === undefined
      ? error
      : invalidRequest(`The range does not fit the key of ${name}, which is (${columns.join(', ')}): ${refusal}.`);
  });
  return { rows: rows ?? estimate };
}

export function tableNamed({ tables, stopped }: OpenedTables, name: string): PublishedTable {
  const table = tables.find(({ shape }) => shape.name === name);
  if (table) return table;
  const reason = stopped.find((one) => one.table === name)?.reason;
  throw invalidRequest(
    reason === undefined ? `This source does not publish a table ${name}.` : `${name} is stopped. ${reason}.`,
  );
}

/** Defaults to the first target if `kind` is undefined. */
export function targetNamed(table: PublishedTable, kind: string | undefined): Target {
  const target = table.targets.find(({ type }) => type === (kind ?? type));
  if (target) return target;
  throw invalidRequest(`${table.shape.name} does not feed a kind ${kind ?? ''}. Its kinds are: ${kindsOf(table)}.`);
}

const kindsOf = ({ targets }: PublishedTable): string => targets.map(({ type }) => type).join(', ');
