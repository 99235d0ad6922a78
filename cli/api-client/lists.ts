// Fetches and prints paginated API lists.
import { EXIT, type Query } from './client.ts';
import { CodedError } from '../../runtime/errors.ts';
import { counted } from '../../runtime/progress.ts';
import type { Terminal } from './terminal.ts';
import { type Column, number, table } from './text.ts';

/** The largest page size that all list endpoints accept. */
const PAGE = 100;

/** Creates a usage error. */
export const mistake = (message: string): CodedError => new CodedError('COMMAND_INVALID', message);

export const isId = (text: string): boolean => /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(text);

/** Validates an ID so that it is safe to use in a URL path. Throws if it is malformed. */
export function readId(text: string): string {
  if (isId(text)) return text.toLowerCase();
  throw mistake(`"${text}" is not an ID. Give the whole ID, with its 36 characters.`);
}

export type Page<Field extends string, Row> = Record<Field, Row[]> & { next: string | null };

interface Listing {
  path: string;
  /** The response field that holds the rows. */
  field: string;
  query?: Query;
  limit: number;
}

export interface Listed<Row> {
  rows: Row[];
  /** Whether there are more rows than the limit. */
  more: boolean;
  /** How many further letters might match, if the server could look into their body. */
  unread?: number | undefined;
  /** Names the fields of a condition that no letter has. */
  hint?: string | undefined;
}

export function noteOnSearch({ note }: Terminal, { unread = 0, hint }: Pick<Listed<never>, 'unread' | 'hint'>): void {
  if (hint !== undefined) note(hint);
  if (unread > 0)
    note(
      `We could not look into ${counted(unread, 'letter')}. Bodies need a login, and some are hidden, too large or not JSON.`,
    );
}

/** Fetches up to `limit` rows, page by page. `last` is the final response. */
export async function readList<Row, Answer = unknown>(
  { web }: Pick<Terminal, 'web'>,
  { path, field, query, limit }: Listing,
  onPage?: (page: Answer) => void,
): Promise<Listed<Row> & { last: Answer }> {
  const rows: Row[] = [];
  let unread = 0;
  let hint: string | undefined;
  for (let after: string | undefined; ;) {
    const asked: Query = { ...query, after, limit: Math.min(PAGE, limit - rows.length) };
    const page: Answer & { next: string | null; unread?: number; hint?: string } & Record<string, unknown> =
      await web.get(path, asked);
    onPage?.(page);
    rows.push(...(page[field] as Row[]));
    unread += page.unread ?? 0;
    hint ??= page.hint;
    if (page.next === null || rows.length >= limit) return { rows, more: page.next !== null, unread, hint, last: page };
    after = page.next;
  }
}

/** Prints a list as a table, or as JSON with the rows under `field`. `none` is the text for an empty list. */
export function printList<Row>(
  terminal: Terminal,
  { rows, more, unread, hint }: Listed<Row>,
  { field, columns, none }: { field: string; columns: readonly Column<Row>[]; none: string },
): number {
  terminal.print({ [field]: rows, more, ...(unread && { unread }), ...(hint && { hint }) }, () =>
    rows.length === 0 ? [none] : table(columns, rows, terminal.width),
  );
  if (more) terminal.note(`These are the first ${number(rows.length)}. --limit shows more.`);
  noteOnSearch(terminal, { unread, hint });
  return EXIT.ok;
}

export async function list<Row>(
  terminal: Terminal,
  listing: Listing & { columns: readonly Column<Row>[]; none: string },
): Promise<number> {
  return printList(terminal, await readList<Row>(terminal, listing), listing);
}
