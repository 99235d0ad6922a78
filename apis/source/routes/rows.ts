import Type, { type Static } from 'typebox';
import { publishAgain } from '../../../tables/capture/former-keys.ts';
import { listRows } from '../../../tables/capture/pages.ts';
import { errorAnswers, invalidRequest } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { REPUBLISH } from '../../../tables/verify/protocol.ts';
import { republish } from '../republish.ts';
import type { SourceServices } from '../source.ts';
import type { PublishedTable } from '../../../tables/read/tables.ts';
import type { Target } from '../../../tables/read/targets.ts';

export const BODY_ERRORS = errorAnswers({
  413: 'The body is too large for this request.',
  415: 'The body is not JSON.',
});

const Key = Type.Record(Type.String(), Type.String(), { description: 'The names and values of the primary key.' });
const Row = Type.Object({
  table: Type.String(),
  kind: Type.String({ description: 'The kind of its message. A row is listed once for each kind of its table.' }),
  key: Key,
  message_id: Type.String({ description: 'ID of the message that carries this row to the destination.' }),
  published: Type.Boolean({ description: 'Whether the broker has ever confirmed the message of this row.' }),
});
const RowPage = Type.Object({
  rows: Type.Array(Row),
  next: Type.Union([Type.String(), Type.Null()], { description: 'Pass it as `after` to get the next page.' }),
});

/** `/v0/rows`: routes to list the rows of attached tables, look up their message IDs and republish them. */
export function registerRows(app: HttpServer, { pool, database, openTables }: SourceServices): void {
  const listSchema = {
    tags: ['process'],
    summary: 'List the rows of all tables, by their keys',
    querystring: Type.Object(
      {
        after: Type.Optional(Type.String({ maxLength: 10_000, description: 'The `next` of the previous page.' })),
        limit: Type.Integer({ default: 100, minimum: 1, maximum: 1_000, description: 'Rows per page.' }),
      },
      { additionalProperties: false },
    ),
    response: { 200: RowPage },
  };
  app.get('/v0/rows', { schema: listSchema }, async ({ query: { after, limit } }) => {
    database.requirePrepared();
    const { tables } = await openTables();
    const all = tables.flatMap((table) => table.targets.map((target) => ({ table, target })));
    const [name, key, kind] = after === undefined ? [tables[0]?.shape.name] : placeOf(after);
    const index = all.findIndex(
      ({ table, target }) => table.shape.name === name && (kind ?? target.type) === target.type,
    );
    const { table, target } = all[index] ?? {};
    if (!table || !target) return { rows: [], next: null };
    const listed = await listRows(pool, table, { after: key, limit });
    const last = listed.at(-1);
    const isWhole = listed.length < limit || !last;
    const following = all[index + 1];
    const next = isWhole
      ? following && [following.table.shape.name, [], following.target.type]
      : [table.shape.name, last.key, target.type];
    return {
      rows: listed.map((row) => ({
        ...{ table: table.shape.name, kind: target.type, key: keyOf(table, row.key), published: row.published },
        message_id: messageIdOf(target, row.key),
      })),
      next: next ? JSON.stringify(next) : null,
    };
  });
  const idsSchema = {
    tags: ['process'],
    summary: 'Work out the message IDs of a key',
    description: 'Names the ID that a row with this key has or would have, for each table and kind. It reads no rows.',
    body: Type.Object(
      {
        key: Type.Array(Type.String(), {
          maxItems: 512,
          description: 'The values of the key. For a key of one column, they are joined by spaces.',
        }),
      },
      { additionalProperties: false },
    ),
    response: { 200: Type.Object({ rows: Type.Array(Type.Pick(Row, ['table', 'kind', 'message_id'])) }) },
  };
  app.post('/v0/rows/ids', { schema: idsSchema }, async ({ body }) => {
    database.requirePrepared();
    const rows = (await openTables()).tables.flatMap(({ shape, targets }) => {
      const key = shape.key.length === 1 ? [body.key.join(' ')] : body.key;
      if (key.length !== shape.key.length) return [];
      return targets.map((target) => ({ table: shape.name, kind: target.type, message_id: messageIdOf(target, key) }));
    });
    return { rows };
  });
  const publishSchema = {
    tags: ['process'],
    summary: 'Publish some rows again',
    description:
      'The next run publishes these rows as they are then, or their deletion. The web process requests this for rows that the ' +
      'destination has, but a complete snapshot did not find, for example after a backup was restored. A row need not exist any more, but ' +
      'its message ID has to belong to this table. Others are ignored.',
    body: Type.Object(
      {
        table: Type.String(),
        rows: Type.Array(Type.Pick(Row, ['key', 'message_id']), { minItems: 1, maxItems: 1_000 }),
      },
      { additionalProperties: false },
    ),
    response: {
      202: Type.Object({ rows: Type.Integer({ description: 'How many rows will be published.' }) }),
      ...BODY_ERRORS,
    },
  };
  app.post('/v0/rows/publish', { schema: publishSchema }, async (request, reply) => {
    database.requirePrepared();
    const { table: name, rows } = request.body;
    const table = (await openTables()).tables.find(({ shape }) => shape.name === name);
    if (!table) throw invalidRequest(`This source does not publish a table ${name}, or the table is stopped.`);
    const keys = rows.flatMap(({ key, message_id: messageId }) => {
      // Fall back to the column's position, in case it has been renamed.
      const values = table.shape.key.map(({ plainName }, n) => key[plainName] ?? Object.values(key)[n] ?? '');
      return table.targets.some((target) => messageIdOf(target, values) === messageId) ? [values] : [];
    });
    if (keys.length > 0) await publishAgain(pool, table, keys);
    return reply.code(202).send({ rows: keys.length });
  });
  const republishSchema = {
    tags: ['process'],
    summary: 'Publish a table again, or a range of its keys',
    description:
      'Stores the request in the source database, where it survives crashes. The next run publishes the rows as they are then, and ' +
      '`GET /v0/process` shows the progress. Consumers skip the rows that have not changed. With `rerun`, one kind processes these once ' +
      'more: its handler runs again, or its copy is corrected. Discarded messages stay discarded.',
    body: REPUBLISH.question,
    response: { 202: REPUBLISH.answer, ...BODY_ERRORS },
  };
  app.post(REPUBLISH.path, { schema: republishSchema }, async (request, reply) => {
    database.requirePrepared();
    return reply.code(202).send(await republish(pool, await openTables(), request.body));
  });
}

const messageIdOf = (target: Target, key: readonly string[]): string =>
  target.messageOf({ key, text: undefined, tooLarge: undefined }).id;

const keyOf = ({ shape }: PublishedTable, key: readonly string[]): Static<typeof Key> =>
  Object.fromEntries(shape.key.map(({ plainName }, n) => [plainName, key[n] ?? '']));

/** Parses a page cursor into a table, an exclusive start key and an optional kind. */
function placeOf(after: string): [table: string, key: string[], kind: string | undefined] {
  try {
    const [name, key, kind] = JSON.parse(after) as unknown[];
    if (typeof name === 'string' && Array.isArray(key) && key.every((one) => typeof one === 'string'))
      return [name, key, typeof kind === 'string' ? kind : undefined];
  } catch {
    // Falls through to the error below.
  }
  throw invalidRequest('query parameter "after" must be the "next" of the previous page.');
}
