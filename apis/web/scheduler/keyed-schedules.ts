// Lists the schedules of `scheduleIn`, and lets operators run or remove them.
import Type from 'typebox';
import { writeAudit } from '../../../db/destination/access/users.ts';
import { readKinds } from '../../../db/destination/kinds.ts';
import {
  advance,
  countKeyed,
  lockKeyed,
  readKeyed,
  removeKeyed,
} from '../../../db/destination/scheduler/keyed-schedules.ts';
import { inTransaction } from '../../../db/pool.ts';
import { parsedOfKept } from '../../../messages/body.ts';
import { maskOf } from '../../../messages/hide.ts';
import { jsonTextOf, viewOf } from '../../../messages/fields/view.ts';
import { hideOf } from '../../../messages/table-patterns.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { currentName, groupedBy, namesAsked, sumOf } from '../by-kind.ts';
import { onDestination, pageOf, plainText, writeCursor } from '../requests.ts';
import { named, Next, nullable, strict, Time, Uuid } from '../schemas.ts';
import type { Services } from '../services.ts';
import { readTimeCursor } from './listed.ts';
import { ScheduledQuery } from './scheduled.ts';
import { busyError, runSchema } from './schedules.ts';

const tags = ['desk'];
/** In characters. */
const LONGEST_DATA = 1_000;

export const KeyedSchedulePage = named('KeyedSchedulePage', {
  schedules: Type.Array(
    named('KeyedSchedule', {
      id: Type.String(),
      kind: Type.String(),
      key: nullable(Type.String(), 'Without hidden values. Null without the login of a viewer.'),
      data: nullable(Type.String(), 'The beginning of its JSON, without hidden values. Null like `key`.'),
      cron: Type.String(),
      time_zone: Type.String(),
      next_at: Time('When the next run is or was due'),
      last_at: nullable(Time('The time of the last run'), 'Null before the first.'),
      last_message_id: nullable(Type.String(), 'The last run.'),
      last_state: nullable(Type.String(), 'Its state. Null if retention has deleted it.'),
    }),
    { description: 'Soonest first.' },
  ),
  next: Next,
  kinds: Type.Array(
    Type.Object({
      kind: Type.String(),
      count: Type.Integer(),
      is_gone: Type.Boolean({ description: 'True if neither this config nor a running consumer has the kind.' }),
    }),
    { description: 'The number of schedules of each kind, regardless of the filter. Sorted by name.' },
  ),
});
const listSchema = {
  tags,
  summary: 'List the schedules that the application has created, soonest first',
  querystring: strict('KeyedScheduleQuery', {
    ...ScheduledQuery.properties,
    key: Type.Optional(
      Type.String({
        minLength: 1,
        maxLength: 255,
        description: 'A part of the key, or all of it if the kind hides fields. It needs the login of a viewer.',
      }),
    ),
  }),
  response: { 200: KeyedSchedulePage },
};
const params = Type.Object({ id: Uuid('ID of the schedule.') });
const removeSchema = {
  tags,
  summary: 'Remove a schedule that the application has created',
  description: 'A run that already exists goes on.',
  params,
  response: {
    200: Type.Object({ id: Type.String() }, { description: 'It was removed.' }),
    ...errorAnswers({ 404: 'There is no such schedule.' }),
  },
};

const unknown = (what: string) => new ApiError(404, 'SCHEDULE_UNKNOWN', what);
const REMOVED = 'There is no such schedule. It may have been removed, so reload the list.';

export function registerKeyedSchedules(app: HttpServer, { pool, deskPool, kinds, lanes, guard }: Services): void {
  const onRequest = guard.requireRole('operator');

  app.get('/v0/keyed-schedules', { onRequest: guard.reading, schema: listSchema }, async (request, reply) => {
    const { kind, key: search, limit } = request.query;
    if (plainText('key', search) !== null) await guard.requireRole('viewer').call(request.server, request, reply);
    plainText('kind', kind);
    const mayRead = await guard.isViewer(request);
    const after = readTimeCursor(request.query.after);
    const [counts, registered] = await onDestination(() => Promise.all([countKeyed(deskPool), readKinds(pool)]));
    const hiding = counts.flatMap((one) => (hideOf(kinds, one.kind) ? one.kind : []));
    const listing = { kinds: namesAsked(kind, kinds), search, hiding, after, limit: limit + 1 };
    const found = await onDestination(() => readKeyed(deskPool, listing));
    const { page, next } = pageOf(found, limit, (last) => writeCursor(last.nextAt.getTime(), last.id));
    const schedules = page.map(({ id, kind, key, body, ...one }) => {
      const hide = hideOf(kinds, kind);
      const { body: shown } = viewOf(kinds, { messageId: id, kind }, body);
      const data = shown.format === 'json' ? jsonTextOf(shown.json) : '';
      const shownKey = hide ? maskOf(hide, parsedOfKept(id, body))(key) : key;
      return {
        ...{ id, kind: currentName(kind, kinds), cron: one.cron, time_zone: one.timeZone },
        ...(mayRead ? { key: shownKey, data: data.slice(0, LONGEST_DATA) } : { key: null, data: null }),
        ...{ next_at: one.nextAt.toISOString(), last_at: one.lastAt?.toISOString() ?? null },
        ...{ last_message_id: one.lastId, last_state: one.lastState },
      };
    });
    const summary = groupedBy(counts, (one) => currentName(one.kind, kinds)).map(([name, rows]) => ({
      kind: name,
      count: sumOf(rows, 'count'),
      is_gone: !kinds.get(name) && !registered.some((one) => one.name === name && one.isServed),
    }));
    return { schedules, next, kinds: summary };
  });

  app.post('/v0/keyed-schedules/:id/run', { onRequest, schema: { ...runSchema, params } }, async (request) => {
    const { id } = request.params;
    const [stored] = await onDestination(() => readKeyed(pool, { id, limit: 1 }));
    if (!stored) throw unknown(REMOVED);
    const kind = kinds.get(stored.kind);
    if (!kind)
      throw unknown(`This config has no kind ${stored.kind}. Add it as a name or an alias, or remove the schedule.`);
    return onDestination(() =>
      inTransaction(pool, async (client) => {
        const runner = { kind, lane: lanes.of(kind.name) };
        const schedule = await lockKeyed(client, runner, id);
        if (!schedule?.isFree) throw schedule ? busyError('this schedule') : unknown(REMOVED);
        const runId = (await advance(client, runner, [{ schedule, runAt: schedule.now }])).join();
        const detail = { kind: kind.name, schedule_id: id, message_id: runId };
        await writeAudit(client, { actor: guard.actorOf(request).name, action: 'run_schedule', detail });
        return { message_id: runId };
      }),
    );
  });

  app.post('/v0/keyed-schedules/:id/remove', { onRequest, schema: removeSchema }, async (request) => {
    const { id } = request.params;
    if (await onDestination(() => removeKeyed(pool, [id], guard.actorOf(request).name))) return { id };
    throw unknown(REMOVED);
  });
}
