// Validates the `where` option. Rows are only reread when they change, so a filter must depend on nothing but the row.
import { isDatabaseError } from '../../db/errors.ts';
import { askBriefly, FilterError } from './pages.ts';
import { askSource } from './server.ts';
import type { Database } from '../../db/pool.ts';

/** Matches SQL comments, string literals, identifiers and single characters. */
const TOKENS =
  /--.*|\/\*[^]*?\*\/|e'(?:[^'\\]|\\[^]|'')*'|'(?:[^']|'')*'|(\$(?:[a-z_]\w*)?\$)[^]*?\1|"(?:[^"]|"")*"|[\p{L}_][\p{L}\p{N}_$]*|\S/giu;
const OF_CLOCK = /^(current_(date|time|timestamp)|localtime(stamp)?)$/;
const RELATIVE_TIME = /^'(now|today|tomorrow|yesterday)'$/;
const TIME_TYPE = /^(date|time(stamp)?(tz)?)$/;
/** Built-in functions that are not marked volatile, but can return different results for an unchanged row. */
const UNSTEADY = ['now', 'statement_timestamp', 'transaction_timestamp', 'age', 'current_setting'];

const ONLY_ROW = 'A row is only read again when it changes, so the filter must depend on its columns alone';

/** Tokenizes a filter, dropping comments and lowercasing everything except quoted identifiers. */
const tokensOf = (where: string): string[] =>
  (where.match(TOKENS) ?? [])
    .filter((token) => !/^(--|\/\*)/.test(token))
    .map((token) => (token.startsWith('"') ? token : token.toLowerCase()));

const unquoted = (token: string): string => (token.startsWith('"') ? token.slice(1, -1).replaceAll('""', '"') : token);

/** Returns the `columns` that a filter mentions. */
export function columnsIn(where: string, columns: readonly string[]): string[] {
  const names = tokensOf(where).map(unquoted);
  return columns.filter((name) => names.includes(name));
}

/** Statically checks a filter. Returns the problem found, if any, and the names of the functions the filter calls. */
export function scanFilter(where: string): { fault: string | undefined; calls: string[] } {
  const tokens = tokensOf(where);
  const calls = tokens.flatMap((token, n) => (tokens[n + 1] === '(' ? unquoted(token) : []));
  let depth = 0;
  const leavesParentheses = tokens.some((token) => (depth += Number(token === '(') - Number(token === ')')) < 0);
  if (leavesParentheses || depth !== 0 || tokens.includes(';'))
    return { fault: 'is not a single SQL expression. Check its parentheses, and remove semicolons', calls };
  if (tokens.includes('select') || tokens.includes('table')) return { fault: `has a subquery. ${ONLY_ROW}`, calls };
  const isTime = (n: number) =>
    TIME_TYPE.test(tokens[n - 1] ?? '') || (tokens[n + 1] === ':' && TIME_TYPE.test(tokens[n + 3] ?? ''));
  const clock = tokens.find((token, n) => OF_CLOCK.test(token) || (RELATIVE_TIME.test(token) && isTime(n)));
  return { fault: clock && `uses ${clock}. ${ONLY_ROW}`, calls };
}

/** Rejects with a `FilterError` unless the filter is a valid row condition for the table. Does not read any rows. */
export async function checkFilter(client: Database, table: string, kind: string, where: string): Promise<void> {
  const refusal = (fault: string) => new FilterError(`The option where of kind ${kind} on ${table} ${fault}`);
  const { fault, calls } = scanFilter(where);
  if (fault !== undefined) throw refusal(fault);
  // Reject VOLATILE functions, and user-defined STABLE ones, which may read other tables. Most STABLE built-ins depend only on settings we pin.
  const text = `
    select proname::text as name from pg_proc where proname = any ($1::name[]) group by proname
    having bool_and(provolatile = 'v' or (provolatile = 's' and pronamespace <> 'pg_catalog'::regnamespace))
        or proname = any ($2::name[])`;
  const [unsteady] = calls.length > 0 ? await askSource<{ name: string }>(client, text, [calls, UNSTEADY]) : [];
  if (unsteady)
    throw refusal(
      `calls ${unsteady.name}(). ${ONLY_ROW}. If a function of your own depends only on its arguments, declare it immutable`,
    );
  await askBriefly(client, `select from ${table} t where (${where}\n) limit 0`).catch((error: unknown) => {
    if (isDatabaseError(error, 'insufficient_privilege') || !isDatabaseError(error)) throw error;
    throw refusal(`is not a valid condition: ${error.message}. Correct it in the config, and restart the source`);
  });
}
