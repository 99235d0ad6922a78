import Type, { type Static, type TProperties } from 'typebox';
import { readUnknownMessages } from '../../../db/destination/totals.ts';
import { shownKeyOf } from '../../../messages/table-patterns.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import type { SourceApi } from '../configuration.ts';
import { onDestination } from '../requests.ts';
import { named, Next, PageQuery } from '../schemas.ts';
import type { Services } from '../services.ts';
import { ask, readSource, sentBy } from './source-apis.ts';

const UnaccountedRow = Type.Object({
  message_id: Type.String(),
  table: Type.Optional(Type.String({ description: 'The attached table.' })),
  kind: Type.Optional(Type.String({ description: 'The kind whose message is missing.' })),
  key: Type.Optional(Type.Record(Type.String(), Type.String(), { description: 'The key of the row in that table.' })),
});

/** The schema of a page whose rows also have these fields. */
export const unaccountedPageWith = <Fields extends TProperties>(fields: Fields) =>
  named('UnaccountedPage', {
    rows: Type.Array(Type.Object({ ...UnaccountedRow.properties, ...fields })),
    next: Next,
    looked_at: Type.Integer({ description: 'Number of source rows that were checked for this page.' }),
    note: Type.Optional(
      Type.String({ description: 'Only set if the source has messages that this list cannot contain.' }),
    ),
  });
export const UnaccountedPage = unaccountedPageWith({});

const NOTE_ON_SENT =
  'Messages of ingestion.send cannot be listed, because the outbox keeps no copy. docs/recovery.md says how to find lost ones and send them again.';

export function registerUnaccounted(
  app: HttpServer,
  { pool, kinds, sourceApis, guard }: Services,
  listings: readonly SourceListing[],
): void {
  const added: object = listings.reduce<TProperties>((all, { fields }) => ({ ...all, ...fields }), {});
  const schema = {
    tags: ['balance'],
    summary: 'List published rows of a source that the destination does not have',
    description:
      'These rows are neither stored, nor waiting for a retry, nor dead letters. While messages flow, they are waiting for ' +
      'their first attempt. A page checks up to 10,000 rows, so it may be empty and still have a `next`.',
    params: Type.Object({ source: Type.String({ minLength: 1, maxLength: 63 }) }),
    querystring: PageQuery,
    response: {
      200: unaccountedPageWith({ ...added }),
      ...errorAnswers({ 404: 'SOURCE_API_URLS does not contain this source.' }),
    },
  };
  app.get(
    '/v0/balance/:source/unaccounted',
    { onRequest: guard.reading, schema },
    async ({ params: { source }, query }) => {
      const api = sourceApis.find(({ system }) => system === source);
      if (api === undefined)
        throw new ApiError(
          404,
          'SOURCE_UNKNOWN',
          `Unknown source ${source}: setting SOURCE_API_URLS does not contain it.`,
        );
      const answer = await readSource(api);
      const { tables } = answer;
      // Use a plugin's row reader if the source publishes that plugin's kind.
      const read = listings.find((one) => tables.some(({ kind }) => kind === one.kind))?.read ?? readRows;
      const found: SourcePage['rows'] = [];
      let after = query.after ?? null;
      let lookedAt = 0;
      do {
        const asked = new URLSearchParams({ limit: String(ASKED_AT_ONCE), ...(after !== null && { after }) });
        const { rows, next, isEnd } = await read(api, asked);
        const published = rows.filter((row) => row.published).map((row) => row.message_id);
        const unknown = await onDestination(() => readUnknownMessages(pool, published));
        const missing = rows.filter((row) => unknown.has(row.message_id)).slice(0, query.limit - found.length);
        found.push(...missing);
        // If the page is full, the cursor must point at the last row returned.
        const last = found.length === query.limit ? missing.at(-1) : undefined;
        const end = last ? rows.indexOf(last) + 1 : rows.length;
        lookedAt += end;
        after = last && end < rows.length ? last.position : next;
        if (isEnd) break;
      } while (after !== null && found.length < query.limit && lookedAt < MAX_LOOKED_AT);
      const rows = found.map((row) =>
        row.key ? { ...row, key: shownKeyOf(kinds, { ...row, source }, row.key) } : row,
      );
      return { rows, next: after, looked_at: lookedAt, ...(sentBy(answer) > 0 && { note: NOTE_ON_SENT }) };
    },
  );
}

/** Fetch `ASKED_AT_ONCE` rows per source request, and scan at most `MAX_LOOKED_AT` rows per result page. */
const ASKED_AT_ONCE = 1_000;
const MAX_LOOKED_AT = 10_000;

const SourceRows = Type.Object({
  rows: Type.Array(
    Type.Object({
      ...{ message_id: Type.String(), published: Type.Boolean(), table: Type.String() },
      key: Type.Record(Type.String(), Type.String()),
      kind: Type.String(),
    }),
  ),
  next: Type.Union([Type.String(), Type.Null()]),
});

interface SourcePage {
  /** `position` is the row's cursor. Pass it as `after` to fetch the following rows. */
  rows: (Static<typeof UnaccountedRow> & { published: boolean; position: string })[];
  next: string | null;
  /** True if there are no more rows, even if `next` is set. */
  isEnd?: boolean;
}

/** Lets a plugin list the rows of its own source, which has no `/v0/rows` route. */
export interface SourceListing {
  kind: string;
  /** The fields that the plugin adds to each listed row. */
  fields: TProperties;
  read: (api: SourceApi, query: URLSearchParams) => Promise<SourcePage>;
}

/** Fetches a page of rows from the attached tables. An empty table yields an empty page that may still have a `next` cursor. */
async function readRows(api: SourceApi, query: URLSearchParams): Promise<SourcePage> {
  const { rows, next } = await ask(api, `/v0/rows?${query.toString()}`, SourceRows);
  return {
    rows: rows.map((row) => ({ ...row, position: JSON.stringify([row.table, Object.values(row.key), row.kind]) })),
    next,
  };
}
