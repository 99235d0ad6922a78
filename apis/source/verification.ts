// The source's side of `verify`.
import { countRows, lastChange, latestVersion, versionOfNow } from '../../tables/capture/changes.ts';
import { publishAgain, spellKeys } from '../../tables/capture/former-keys.ts';
import { countEntries, inspectRows, rowsThatFit, snapshotProgress } from '../../tables/capture/inspect.ts';
import { OUTBOX } from '../../tables/capture/outbox.ts';
import { blameFilters, readKeys, type OfTarget, withSettings } from '../../tables/capture/pages.ts';
import type { PublishableRow } from '../../tables/capture/row-texts.ts';
import { onSource } from '../../tables/capture/server.ts';
import { recountRows } from '../../tables/capture/snapshots.ts';
import {
  type ColumnType,
  type Compared,
  describeColumns,
  digestValues,
  type Form,
  hashRange,
  hasForm,
  type Key,
  listRange,
} from '../../tables/capture/compare.ts';
import { refusalOf } from '../../db/errors.ts';
import { readHistory } from '../../db/same-database.ts';
import { fieldsOf, MAX_KEPT_BYTES, parsedOf } from '../../messages/body.ts';
import { digestOf, FILTERED } from '../../messages/content.ts';
import { writeEnvelope } from '../../messages/outgoing.ts';
import { invalidRequest } from '../http/errors.ts';
import type { HttpServer } from '../http/http-server.ts';
import {
  KEYS_AT_ONCE,
  QUESTIONS,
  type SourceRow,
  type SourceSide,
  type SourceTable,
} from '../../tables/verify/protocol.ts';
import { republish, tableNamed, targetNamed } from './republish.ts';
import { BODY_ERRORS } from './routes/rows.ts';
import type { SourceServices } from './source.ts';
import type { PublishedTable } from '../../tables/read/tables.ts';
import type { Target } from '../../tables/read/targets.ts';

/** Answers verification requests directly from the source database. Methods reject with a 400 `ApiError` on invalid input. */
export function localSource(
  services: Pick<SourceServices, 'system' | 'pool' | 'openTables'> & Partial<Pick<SourceServices, 'publishing'>>,
): SourceSide {
  const { system, pool, openTables } = services;
  const described = new WeakMap<PublishedTable, ColumnType[]>();

  async function describe(table: PublishedTable, { verbatim }: Target): Promise<Pick<SourceTable, 'key' | 'columns'>> {
    const all = described.get(table) ?? (await onSource(() => describeColumns(pool, table.shape.name)));
    described.set(table, all);
    const named = (names: readonly string[]): ColumnType[] =>
      names.flatMap((name) => all.filter((one) => one.name === name));
    return { key: named(table.shape.key.map(({ plainName }) => plainName)), columns: named(verbatim) };
  }

  async function tableOf(name: string, keys: readonly (Key | null)[] = []): Promise<PublishedTable> {
    const table = tableNamed(await openTables(), name);
    const size = table.shape.key.length;
    if (keys.some((key) => key && key.length !== size))
      throw invalidRequest(`Each key of ${name} must have ${size} values.`);
    return table;
  }

  /**
   * Prepares the source's side of a comparison. Rows are normally hashed in SQL. That is impossible if the user's `map` function changes
   * them or the database cannot convert a column, so we then return `digestsOf`, which hashes the published values. We also leave out the
   * raw columns, so that values hidden by `map` cannot leak.
   */
  async function sideOf(
    { table: name, kind, forms }: { table: string; kind?: string; forms: readonly Form[] },
    keys: readonly (Key | null)[],
  ) {
    const table = await tableOf(name, keys);
    const target = { ...targetNamed(table, kind), shape: table.shape };
    const { key, columns: types } = await describe(table, target);
    if (forms.length !== types.length)
      throw invalidRequest(`The forms do not fit the columns of ${name}, which may have changed. Compare it again.`);
    const columns = types.map((column, n) => ({ ...column, form: forms[n] ?? 'text' }));
    const transact: Compared['transact'] = (work) => withSettings(pool, work);
    const plain: Compared = { table: name, key, columns, transact };
    const side: Compared = {
      ...plain,
      where: target.where,
      transact: (work) =>
        transact(work).catch((error: unknown) => {
          throw blameFilters(error, name, [target]);
        }),
    };
    if (!target.isMapped && columns.every((column) => hasForm(column, column.form))) return { target, side };
    const valuesOf = (read: PublishableRow | undefined) => {
      const { row, json } = read ? target.messageOf(read) : {};
      return json === undefined ? undefined : { ...row?.key, ...fieldsOf(JSON.parse(json)) };
    };
    const digestsOf = (rows: readonly (PublishableRow | undefined)[]) => digestValues(plain, rows.map(valuesOf));
    return { target, side: { ...side, columns: [] }, digestsOf };
  }

  /** Looks up each key's spelling in the database. A plugin formats its keys differently, so for its tables that spelling replaces the given key. */
  async function spell({ shape, given }: Target & OfTarget, keys: readonly Key[]) {
    const all = await spellKeys(pool, shape, keys);
    return given ? all : all.map(({ key, spelled }) => ({ key: spelled ?? key, spelled }));
  }

  return {
    samples: async () => ({
      samples: services.publishing?.samples() ?? [],
      history: await onSource(() => readHistory(pool)),
    }),
    async tables() {
      const opened = await openTables();
      const tables: SourceTable[] = [];
      for (const table of opened.tables) {
        const rows = Math.round((await countRows(pool, table)).rows);
        const inSnapshot = (await snapshotProgress(pool, table)) !== null;
        const common = { table: table.shape.name, rows, is_walking: inSnapshot, problem: null };
        for (const target of table.targets) {
          const { type: kind, deletes, isMapped = false } = target;
          tables.push({ ...common, kind, deletes, is_mapped: isMapped, ...(await describe(table, target)) });
        }
      }
      for (const { table, reason: problem, isRetried, attached } of opened.stopped)
        if (table !== OUTBOX && !isRetried)
          for (const { type: kind } of attached?.targets ?? [{ type: '' }])
            tables.push({
              table,
              kind,
              deletes: 'keep',
              key: [],
              columns: [],
              is_mapped: false,
              rows: 0,
              is_walking: false,
              problem,
            });
      return { system, tables };
    },
    async hash({ after, up_to: upTo, limit, ...about }) {
      const { target, side, digestsOf } = await sideOf(about, [after, upTo]);
      if (digestsOf)
        throw invalidRequest(
          `The ranges of ${about.table} cannot be hashed, because of a map or of these forms. Compare it again.`,
        );
      return hashRange(side, { after, upTo }, await rowsThatFit(target.shape, side, { after, upTo }, limit));
    },
    async list({ after, up_to: upTo, ...about }) {
      const { target, side, digestsOf } = await sideOf(about, [after, upTo]);
      const limit = await rowsThatFit(target.shape, side, { after, upTo }, KEYS_AT_ONCE);
      const rows = await listRange(side, { after, upTo }, limit);
      const rest = limit < KEYS_AT_ONCE ? { is_cut: true } : {};
      if (!digestsOf) return { rows, ...rest };
      const keys = rows.map(({ key }) => ({ key, spelled: key }));
      const digests: string[] = [];
      for await (const page of readKeys(pool, target, keys))
        digests.push(...(await digestsOf(page)).map(({ digest }) => digest));
      return { rows: rows.map(({ key }, n) => ({ key, digest: digests[n] ?? '' })), ...rest };
    },
    async find({ keys, ...about }) {
      const { target, side } = await sideOf(about, keys);
      const states = await inspectRows(target.shape, { ...side, columns: [] }, await spell(target, keys));
      return { digests: states.map((state) => state?.digest ?? null) };
    },
    async inspect({ keys, with_earlier: withEarlier = false, ...about }) {
      const { target, side, digestsOf } = await sideOf(about, keys);
      const spelled = await spell(target, keys);
      const rows: (SourceRow | null)[] = [];
      for await (const page of readKeys(pool, target, spelled)) {
        const own = spelled.slice(rows.length, rows.length + page.length);
        const states = await inspectRows(target.shape, side, own);
        const digests = await digestsOf?.(page);
        const inspected = page.map((row, n) => {
          const state = states[n];
          if (!state || !(target.given ?? own[n]?.spelled)) return null;
          const { stamp, isPending } = state;
          const { digest, columns } = (stamp === null ? undefined : digests?.[n]) ?? state;
          const message = target.messageOf(row);
          const body = fieldsOf(parsedOf(Buffer.from(writeEnvelope(message)), MAX_KEPT_BYTES));
          return {
            key: [...row.key],
            ...(row.successor && { successor: [...row.successor] }),
            message_id: message.id,
            stamp,
            is_pending: isPending,
            content: row.isFiltered ? FILTERED : stamp === null ? null : digestOf(body),
            earlier: withEarlier ? earlierDigestsOf(body) : [],
            ...(message.mapError !== undefined && { map_error: message.mapError }),
            digest,
            columns,
          };
        });
        rows.push(...inspected);
      }
      return { version: await versionOfNow(pool), rows };
    },
    async publish({ table: name, keys }) {
      await publishAgain(pool, await tableOf(name, keys), keys);
      return {};
    },
    republish: async (request) => republish(pool, await openTables(), request),
    async backlog(question) {
      const table = await tableOf(question.table);
      const last = question.last ?? (await lastChange(pool, table)) ?? '0';
      const snapshot = await snapshotProgress(pool, table);
      return { entries: await countEntries(pool, table, last), last, snapshot, version: await latestVersion(pool) };
    },
    async recount({ table }) {
      await recountRows(pool, await tableOf(table));
      return {};
    },
  };
}

/** Returns the digests that a row would have had before each of its trailing null columns was added. Verification accepts these as matches, too. */
function earlierDigestsOf(body: Record<string, unknown>): string[] {
  const fields = Object.entries(fieldsOf(body.data));
  const digests: string[] = [];
  while (fields.pop()?.[1] === null) digests.push(digestOf({ ...body, data: Object.fromEntries(fields) }));
  return digests;
}

/** Large enough for a full batch of keys, even if each has the maximum size of a PostgreSQL index entry. */
const BODY_LIMIT = KEYS_AT_ONCE * 8 * 1024;

/** Registers `POST /v0/verify/*`. The web process and the `verify` command use these routes to compare tables with the destination. */
export function registerVerification(app: HttpServer, services: SourceServices): void {
  const local = localSource(services);
  const source: SourceSide = {
    ...local,
    // Hide the per-column digests, because this API may be unauthenticated and short values can be guessed from their digests.
    async inspect(question) {
      const { version, rows } = await local.inspect(question);
      if (services.api.revealsColumns) return { version, rows };
      return { version, rows: rows.map((row) => row && { ...row, columns: null }) };
    },
  };
  for (const [name, { summary, question, answer }] of Object.entries(QUESTIONS)) {
    const schema = { tags: ['verify'], summary, body: question, response: { 200: answer, ...BODY_ERRORS } };
    const respond = source[name as keyof SourceSide] as (question: unknown) => Promise<never>;
    app.post(`/v0/verify/${name}`, { schema, bodyLimit: BODY_LIMIT }, ({ body }) => {
      services.database.requirePrepared();
      return respond(body).catch((error: unknown) => {
        const refusal = refusalOf(error);
        throw refusal === undefined ? error : invalidRequest(`The database refuses a key or a value: ${refusal}.`);
      });
    });
  }
}
