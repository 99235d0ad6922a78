// Shows schedules in the overview, and lets operators start a run.
import Type from 'typebox';
import { writeAudit } from '../../../db/destination/access/users.ts';
import { readSchedules, startRun, withSchedule } from '../../../db/destination/scheduler/schedules.ts';
import { timesOf } from '../../../messages/cron.ts';
import { namesOf } from '../../../messages/message-kind.ts';
import { isRecurring } from '../../../messages/runs.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { onDestination } from '../requests.ts';
import type { Services } from '../services.ts';
import type { ScheduleOverview } from '../status/schema.ts';

export const runSchema = {
  tags: ['desk'],
  summary: 'Start an additional run of a schedule now',
  description: 'Its `scheduledAt` is the current time. The next regular run is not affected.',
  params: Type.Object({ kind: Type.String({ description: 'Name of the kind.' }) }),
  response: {
    200: Type.Object({ message_id: Type.String() }, { description: 'The run was created.' }),
    ...errorAnswers({ 404: 'There is no such kind or schedule.', 409: 'Another run has not ended.' }),
  },
};

export const busyError = (what: string): ApiError =>
  new ApiError(409, 'SCHEDULE_BUSY', `Another run of ${what} has not ended. Wait for it, or cancel it.`);

export function registerSchedules(app: HttpServer, { pool, kinds, lanes, guard }: Services): void {
  app.post(
    '/v0/schedules/:kind/run',
    { onRequest: guard.requireRole('operator'), schema: runSchema },
    async (request) => {
      const kind = kinds.get(request.params.kind);
      if (!isRecurring(kind))
        throw new ApiError(
          404,
          'SCHEDULE_UNKNOWN',
          `The config has no schedule for ${request.params.kind}. "order-ingestion status" lists its schedules. Run those from scheduleIn in the dashboard, at /desk.`,
        );
      const id = await onDestination(() =>
        withSchedule(pool, kind, async (client, stored) => {
          const runId = await startRun(client, stored, { kind, lane: lanes.of(kind.name), at: new Date(stored.now) });
          const actor = guard.actorOf(request).name;
          if (runId)
            await writeAudit(client, { actor, action: 'run_schedule', detail: { kind: kind.name, message_id: runId } });
          return runId;
        }),
      );
      if (id) return { message_id: id };
      throw busyError(kind.name);
    },
  );
}

/** Resolves with the schedules of the config, by kind. */
export async function showSchedules({ pool, kinds }: Pick<Services, 'pool' | 'kinds'>) {
  const recurring = [...kinds.values()].filter(isRecurring);
  const all = recurring.length > 0 ? await readSchedules(pool) : [];
  const shown = new Map<string, ScheduleOverview>();
  for (const kind of recurring) {
    const stored = all.find(({ names }) => namesOf(kind).some((name) => names.includes(name)));
    const { cron, timeZone } = stored ?? timesOf(kind.schedule);
    shown.set(kind.name, {
      cron,
      time_zone: timeZone,
      next_at: stored?.nextAt.toISOString() ?? null,
      last_at: stored?.lastAt?.toISOString() ?? null,
      last_message_id: stored?.lastId ?? null,
      last_state: stored?.lastState ?? null,
      ...(stored?.waitsUntil && { waits_until: stored.waitsUntil.toISOString() }),
    });
  }
  return shown;
}
