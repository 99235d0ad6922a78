import Type, { type Static } from 'typebox';
import { readConfigs } from '../../../db/destination/configs.ts';
import { hasKeyedSchedules } from '../../../db/destination/scheduler/keyed-schedules.ts';
import { type LaneState, readLanes } from '../../../db/destination/lanes.ts';
import { pauseLane } from '../../../db/destination/pauses.ts';
import { isRunning } from '../../../messages/config-summary.ts';
import { formatRate } from '../../../messages/lane-options.ts';
import { type Lane as KnownLane, laneOf, type Limits as KnownLimits, PRIMARY_LANE } from '../../../messages/lanes.ts';
import { intakeQueue, laneQueue } from '../../../rabbitmq/topology.ts';
import { shareReading } from '../../../runtime/abort.ts';
import { ApiError, errorAnswers } from '../../http/errors.ts';
import type { HttpServer } from '../../http/http-server.ts';
import { sumOfDepths } from '../queue-depths.ts';
import { onDestination } from '../requests.ts';
import { named, NoBroker, nullable, shown, Time } from '../schemas.ts';
import type { Services } from '../services.ts';
import { type SchedulerCount, countsByLane } from '../scheduler/counts.ts';

const tags = ['desk'];

const Limits = (description: string) =>
  Type.Object(
    {
      concurrency: nullable(Type.Integer(), 'Null if there is no limit.'),
      rate: nullable(Type.String(), 'Such as 100/s. Null if there is no limit.'),
    },
    { description },
  );

const Line = Type.Object(
  {
    ordered: Type.Boolean(),
    total: Limits('The limits for all consumers together.'),
    per_group: Limits('The limits for each group.'),
    running: Type.Integer({ description: 'Messages that a consumer has leased.' }),
    backlog: Type.Integer({
      description: 'Messages that wait for their turn, except blocked ones and those in waits.',
    }),
    ready_since: nullable(Time('When the oldest message that could start became due'), 'Null if none could start.'),
    scheduled: Type.Integer({ description: 'Messages that were sent for later and are not due yet.' }),
    blocked: Type.Integer({ description: 'Messages that wait behind a dead letter.' }),
    blocked_groups: Type.Integer(),
    blocked_since: nullable(Time('When the oldest of these groups was blocked'), 'Null if none is blocked.'),
    held_groups: Type.Integer({ description: 'Groups that a handler has held, and whose messages wait.' }),
  },
  {
    description:
      'The messages of the lane that wait in the destination. Missing if it has no groups, no shared limits and no such messages.',
  },
);

export const Lane = named('Lane', {
  name: Type.String(),
  kinds: Type.Array(Type.String(), {
    description:
      'The kinds of messages in this lane. Empty if none uses it any more. Its queue is still emptied if its kinds have only moved to other lanes.',
  }),
  broker: NoBroker,
  ready: nullable(
    Type.Integer(),
    'Number of ready messages in its queue. Null if the broker does not respond. One message in the queue can be a batch of up to 50.',
  ),
  unacknowledged: nullable(
    Type.Integer(),
    'Messages in flight at consumers, as of a few seconds ago. Null if the management API does not respond.',
  ),
  paused_at: nullable(Time('When an operator paused it'), 'Null if it is not paused.'),
  paused_by: nullable(Type.String(), 'The operator who paused it.'),
  waits_for: nullable(
    Type.String(),
    'The service that is unavailable according to the handler. Until it responds, the messages wait without using up attempts.',
  ),
  waits_since: nullable(Time('When a consumer began to wait for it'), 'Null if the lane does not wait for a service.'),
  line: Type.Optional(Line),
});
export const LaneList = named('LaneList', {
  lanes: Type.Array(Lane, { description: 'Sorted by name.' }),
  has_keyed_schedules: Type.Optional(
    Type.Boolean({ description: 'Only set if the application has created schedules.' }),
  ),
});
const lanesSchema = {
  tags,
  summary: 'List the lanes, with their backlog and what they wait for',
  description: 'A lane is a queue with its own concurrency and rate. It appears when its first consumer has started.',
  response: { 200: LaneList },
};

const CHANGES = {
  pause: 'Pause a lane: consumers finish the attempts that are running, and start no others',
  resume: 'Resume a lane that was paused',
};
const params = Type.Object({ name: Type.String({ description: 'Name of the lane, or of one of its kinds.' }) });

/** How long queue depths are cached, in milliseconds. Reading them takes two broker requests per lane. */
const SHARED_FOR = 500;

type LaneServices = Pick<Services, 'pool' | 'guard' | 'kinds' | 'lanes' | 'readSchedulerCounts'> & {
  queues: Pick<Services['queues'], 'readyIn' | 'inFlightOf' | 'note'>;
};

/** `GET /v0/lanes`; `POST /v0/lanes/{name}/pause` and `resume`. */
export function registerLanes(app: HttpServer, services: LaneServices): void {
  const { pool, guard, lanes, queues, readSchedulerCounts } = services;
  const readDepths = shareReading(
    async () => {
      const depths = (await readLanes(pool)).map(async ({ name, hasIntake }) => {
        const own = [laneQueue(name), ...(hasIntake ? [intakeQueue(name)] : [])];
        const sums = [sumOfDepths(own, queues.readyIn), sumOfDepths(own, queues.inFlightOf)];
        const [ready = null, unacknowledged = null] = await Promise.all(sums);
        return [name, { ready, unacknowledged }] as const;
      });
      return new Map(await Promise.all(depths));
    },
    (took) => SHARED_FOR - took,
  );
  const shownLanes = (states: readonly LaneState[]) =>
    onDestination(async () => {
      const [depths, counts, configs] = await Promise.all([readDepths(), readSchedulerCounts(), readConfigs(pool)]);
      const running = configs.filter(isRunning).flatMap(({ kinds }) => kinds);
      const othersIn = (lane: string) =>
        lanes.unknownAmong(running.flatMap((kind) => (kind.lane === lane ? kind.name : [])));
      const lines = countsByLane(counts, services);
      return states.map(({ name, pausedAt, pausedBy, service, since }): Static<typeof Lane> => ({
        name,
        kinds: [...new Set([...lanes.kindsIn(name), ...othersIn(name)])],
        ...queues.note,
        ...(depths.get(name) ?? { ready: null, unacknowledged: null }),
        paused_at: pausedAt?.toISOString() ?? null,
        paused_by: pausedBy,
        waits_for: service,
        waits_since: since?.toISOString() ?? null,
        ...shownLine(lanes.all.get(name) ?? laneOf(name), lines.get(name)),
      }));
    });

  // An action on a message that no consumer has claimed yet leaves a row for lane `primary`, even without a broker.
  const isListed = ({ name, kinds, pausedAt }: LaneState) =>
    name !== PRIMARY_LANE || lanes.all.has(name) || kinds.length > 0 || pausedAt !== null;
  app.get('/v0/lanes', { onRequest: guard.reading, schema: lanesSchema }, async () => ({
    lanes: await shownLanes((await onDestination(() => readLanes(pool))).filter(isListed)),
    ...((await onDestination(() => hasKeyedSchedules(pool))) && { has_keyed_schedules: true }),
  }));

  for (const change of ['pause', 'resume'] as const) {
    const response = { 200: Lane, ...errorAnswers({ 404: 'There is no such lane.' }) };
    const schema = {
      tags,
      summary: CHANGES[change],
      description:
        'It applies to all kinds of the lane, and follows them to other lanes. Repeating the request changes nothing.',
      params,
      response,
    };
    app.post(`/v0/lanes/:name/${change}`, { onRequest: guard.requireRole('operator'), schema }, async (request) => {
      const { name } = request.params;
      const changed = { isPaused: change === 'pause', actor: guard.actorOf(request).name, lanes };
      const state = await onDestination(() => pauseLane(pool, name, changed));
      const [lane] = state ? await shownLanes([state]) : [];
      if (lane) return lane;
      throw new ApiError(
        404,
        'LANE_UNKNOWN',
        `There is no lane ${name}. GET /v0/lanes and "order-ingestion lanes list" show all of them. A new lane appears when its first consumer has started.`,
      );
    });
  }
}

const shownLimits = ({ concurrency, rate }: KnownLimits) => ({
  concurrency: concurrency === Infinity ? null : concurrency,
  rate: rate ? formatRate(rate) : null,
});

const shownLine = (
  { ordered, total, perGroup }: KnownLane,
  count: SchedulerCount | undefined,
): Pick<Static<typeof Lane>, 'line'> =>
  count ? { line: { ...shown(count), ordered, total: shownLimits(total), per_group: shownLimits(perGroup) } } : {};
