import Type from 'typebox';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { nullable } from '../../../runtime/nullable.ts';
import { ProcessReport } from '../../../runtime/reports.ts';
import { Run } from '../publishing.ts';
import type { SourceServices } from '../source.ts';
import { Addition, TableState } from '../../../tables/read/table-state.ts';
import { PROBLEMS } from '../../../tables/read/problems.ts';

const Stopped = Type.Object({
  table: Type.String({ description: 'The name of a table, or ingestion.outbox.' }),
  problem: Type.Enum(PROBLEMS),
  reason: Type.String({ description: 'The problem and its remedy.' }),
});

const STATE = {
  system: Type.String(),
  state: Type.Enum(['idle', 'running'], { description: 'Whether this process is publishing now.' }),
  run: nullable(Run, 'The last run of this process.'),
  published: Type.Integer({ description: 'Messages that the broker has confirmed in that run.' }),
  rate: Type.Number({ description: 'Messages per second in that run.' }),
  rows: Type.Integer({ description: 'All rows of the source.' }),
  unpublished: Type.Integer({
    description: 'Rows that were never published, minus deleted ones whose deletion was not published yet.',
  }),
  tables: Type.Array(TableState),
  stopped: Type.Array(Stopped, {
    description:
      'Tables that cannot be published. Each resumes automatically once it is fixed. Those that cannot be counted are missing in ' +
      '`tables`, `rows` and `unpublished`.',
  }),
  dropped: Type.Optional(
    Type.Array(Type.Object({ table: Type.String(), kinds: Type.Array(Type.String()) }), {
      description:
        'Tables that a pattern has matched, and that no longer exist. Their copies stay, and are not part of `rows`. Missing if there are none.',
    }),
  ),
  outdated: Type.Optional(
    Type.String({ description: 'Says what to run if the source cannot update our functions in its database.' }),
  ),
  added: Type.Optional(
    Type.Array(Addition, {
      description:
        'The new tables and columns of the last 7 days, and all columns that wait for a decision. Missing if there are none.',
    }),
  ),
  rabbitmq_prefix: Type.Optional(Type.String({ description: 'The setting RABBITMQ_PREFIX, unless it is empty.' })),
  report: Type.Optional(
    Type.Object(ProcessReport.properties, { description: 'Why this process cannot publish. Missing if it can.' }),
  ),
};

/** `/v0/process`: routes to publish rows, monitor progress and release a stuck run. */
export function registerProcess(
  app: HttpServer,
  { system, database, inlet, lease, api, publishing, prefix, lags, report }: SourceServices,
): void {
  const tags = ['process'];
  const runSchema = {
    tags,
    summary: 'Publish all unpublished rows',
    description:
      'Publishes new and changed rows and deletions, page by page, until none is left. Only one run is in progress at a ' +
      'time. A run waits out an outage of the broker or another server for up to PUBLISH_OUTAGE_LIMIT.',
    querystring: Type.Object(
      { wait: Type.Boolean({ default: false, description: 'Wait for the end of the run before answering.' }) },
      { additionalProperties: false },
    ),
    response: { 202: Run, ...errorAnswers({ 409: 'A run of this source is in progress.' }) },
  };
  const whyNotStarted = (): string => {
    if (publishing.isStopping()) return 'This process is stopping and cannot start a run.';
    const expiry = lease ? ` If its process was killed, the lease expires within ${lease.duration} ms.` : '';
    return `A run of ${system} is in progress. GET /v0/process shows it, and POST /v0/process/unblock releases one that is stuck.${expiry}`;
  };
  app.post('/v0/process/run', { schema: runSchema }, async (request, reply) => {
    database.requirePrepared();
    const started = await publishing.start();
    if (!started) throw new ApiError(409, 'RUN_IN_PROGRESS', whyNotStarted());
    if (request.query.wait) await started.done;
    return reply.code(202).send(started.run);
  });
  const stateSchema = {
    tags,
    summary: 'Show what is published, and the work in progress',
    response: { 200: Type.Object({ ...STATE, ...api.status?.fields }, { title: 'ProcessState' }) },
  };
  app.get('/v0/process', { schema: stateSchema }, async () => {
    database.requirePrepared();
    const state = publishing.isRunning() ? ('running' as const) : ('idle' as const);
    const [own, { rows, unpublished, tables = [], stopped = [], dropped = [], added = [], outdated }] =
      await Promise.all([api.status?.read(), inlet.counts()]);
    const run = publishing.latest();
    const reported = report?.();
    return {
      system,
      state,
      run: run ?? null,
      published: run?.published ?? 0,
      rate: run?.rate ?? 0,
      rows,
      unpublished,
      tables: tables.map((table) => {
        const lag = lags?.get(table.table) ?? 0;
        return lag > 0 && (table.changed > 0 || table.unpublished !== 0) ? { ...table, lag_seconds: lag } : table;
      }),
      stopped,
      ...(dropped.length > 0 && { dropped }),
      ...(outdated && { outdated }),
      ...(added.length > 0 && { added }),
      ...(reported && { report: reported }),
      ...(prefix && { rabbitmq_prefix: prefix }),
      ...own,
    };
  });
  const clearSchema = {
    tags,
    summary: 'Publish all rows again',
    description:
      'Requests a snapshot, so the next run publishes every row. Consumers recognize the duplicates and store nothing twice.',
    response: {
      200: Type.Object({ cleared: Type.Literal(true) }),
      ...errorAnswers({ 409: 'The source has a cursor, which cannot be deleted while a run is in progress.' }),
    },
  };
  app.post('/v0/process/clear', { schema: clearSchema }, async () => {
    database.requirePrepared();
    await inlet.resync?.();
    return { cleared: true as const };
  });
  const unblockSchema = {
    tags,
    summary: 'Release a run that is stuck',
    description:
      `${lease ? 'Ends the run, even in another process, and releases its lease' : 'Ends the run of this process'}. ` +
      'A new run can start immediately, and continues where this one ended.',
    response: {
      200: Type.Object({ released: Type.Boolean({ description: 'False if there was no run to release.' }) }),
    },
  };
  app.post('/v0/process/unblock', { schema: unblockSchema }, async () => ({ released: await publishing.unblock() }));
}
