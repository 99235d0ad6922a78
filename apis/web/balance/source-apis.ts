import Type, { type Static, type TSchema } from 'typebox';
import { Value } from 'typebox/value';
import { fieldsOf } from '../../../messages/body.ts';
import { follow } from '../../../runtime/abort.ts';
import { reasonOf } from '../../../runtime/errors.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { ProcessReport } from '../../../runtime/reports.ts';
import { ApiError } from '../../http/errors.ts';
import { Addition, TableState } from '../../../tables/read/table-state.ts';
import type { SourceApi } from '../configuration.ts';

export const StoppedTable = Type.Object({
  table: Type.String({ description: 'The name of a table, or ingestion.outbox.' }),
  problem: Type.String({ description: 'The sort of problem, as in GET /v0/process of the source.' }),
  reason: Type.String({ description: 'The problem and its remedy.' }),
});
export type StoppedTable = Static<typeof StoppedTable>;

const SourceAnswer = Type.Object({
  system: Type.String(),
  state: Type.String(),
  run: Type.Optional(Type.Unknown()),
  rows: Type.Integer(),
  unpublished: Type.Integer(),
  rabbitmq_prefix: Type.Optional(Type.String()),
  outdated: Type.Optional(Type.String()),
  report: Type.Optional(ProcessReport),
  stopped: Type.Array(StoppedTable),
  dropped: Type.Optional(Type.Array(Type.Object({ table: Type.String(), kinds: Type.Array(Type.String()) }))),
  added: Type.Optional(Type.Array(Addition)),
  tables: Type.Array(TableState),
});
export type SourceAnswer = Static<typeof SourceAnswer>;

/** Counts the messages that a source has published from its outbox, by subtracting each table's published rows from the source's total. */
export const sentBy = ({ rows, unpublished, tables }: SourceAnswer): number =>
  tables.reduce((left, table) => left - (table.rows - table.unpublished), rows - unpublished);

/** Fetches a source's state. Rejects if the request fails or the URL belongs to a different source. */
export async function readSource(api: SourceApi): Promise<SourceAnswer> {
  const answer = await ask(api, '/v0/process', SourceAnswer);
  if (answer.system !== api.system) throw new Error(`${api.url} is the API of ${answer.system}`);
  return answer;
}

/** Queries all sources in parallel. Unreachable sources map to undefined, and their reasons are put in `errors`. */
export async function readSources(
  apis: readonly SourceApi[],
  logger: Logger,
  errors?: Map<string, string>,
): Promise<Map<string, SourceAnswer | undefined>> {
  const answers = apis.map(async (api) => {
    const answer = await readSource(api).catch((err: unknown) => {
      logger.debug({ err, system: api.system }, 'a source API does not respond');
      errors?.set(api.system, reasonOf(err));
      return undefined;
    });
    return [api.system, answer] as const;
  });
  return new Map(await Promise.all(answers));
}

/** Rejects with an `ApiError` (503) if the API does not respond within `timeout` milliseconds, or if the response does not match the schema. */
export async function ask<S extends TSchema>(
  { url, token, authorization }: SourceApi,
  path: string,
  schema: S,
  { body, timeout = 3_000, stop }: { body?: object; timeout?: number; stop?: AbortSignal } = {},
): Promise<Static<S>> {
  let why: string;
  let isRefused = false;
  const either = follow(AbortSignal.timeout(responseTimeout(timeout)), ...(stop ? [stop] : []));
  try {
    const headers = {
      ...(body && { 'content-type': 'application/json' }),
      ...(authorization && { authorization }),
      ...(token && { authorization: `Bearer ${token}` }),
    };
    const request = body && { method: 'POST', body: JSON.stringify(body) };
    const answer = await fetch(`${url}${path}`, { ...request, headers, signal: either.signal });
    const content: unknown = await (answer.ok ? answer.json() : answer.json().catch(() => undefined));
    if (answer.ok && Value.Check(schema, content)) return content;
    const { message } = fieldsOf(content);
    const said = typeof message === 'string' ? ` (${message})` : '';
    why = answer.ok ? 'is not the API of a source' : `responds with status ${answer.status}${said}`;
    isRefused = answer.status === 401 && !authorization;
    if (answer.status === 401 && authorization)
      why += '. Check the login in SOURCE_API_URLS, which is only sent if SOURCE_API_TOKEN is empty';
  } catch (error) {
    why = `does not respond: ${reasonOf(error)}`;
  } finally {
    either.release();
  }
  const message = isRefused
    ? `The API of the source at ${url} requires ${token ? 'another' : 'a'} token. Set SOURCE_API_TOKEN to the same value as for the source.`
    : `The API of the source is unavailable: ${url} ${why}. Try again later.`;
  throw new ApiError(503, 'SOURCE_API_UNAVAILABLE', message);
}
