import Type, { type Static } from 'typebox';
import { type Period, readHistory } from '../../db/destination/history.ts';
import { namesFor } from '../../messages/message-kind.ts';
import type { HttpServer } from '../http/http-server.ts';
import { currentName } from './by-kind.ts';
import { onDestination, plainText } from './requests.ts';
import { named, nullable, strict, Time } from './schemas.ts';
import type { Services } from './services.ts';

const PERIODS = { hour: { count: 60, minutes: 1 }, day: { count: 96, minutes: 15 }, week: { count: 168, minutes: 60 } };
const TWO_DAYS = { count: 2, minutes: 24 * 60, alignment: 1 };

const time = (description: string) => nullable(Type.Number(), `${description} Null if there was no attempt.`);

export const Figures = named('Figures', {
  succeeded: Type.Integer({ description: 'Messages that have succeeded.' }),
  failed: Type.Integer({ description: 'Attempts that have failed, including those that count as `dead`.' }),
  dead: Type.Integer({ description: 'Messages that have become dead letters.' }),
  duration_p50_ms: time('The median time that an attempt has spent in its handler, without `store`.'),
  duration_p95_ms: time('The 95th percentile of that time.'),
  wait_p50_ms: time('The median time from when an attempt was due or published until it started.'),
  wait_p95_ms: time('The 95th percentile of that time.'),
});
export type Figures = Static<typeof Figures>;

export const History = named('History', {
  kind: Type.String(),
  period: Type.Enum(['hour', 'day', 'week']),
  step_seconds: Type.Integer(),
  points: Type.Array(Type.Object({ at: Time('When the step begins'), ...Figures.properties }), {
    description: 'Oldest first, without gaps. The last step has not ended yet.',
  }),
  last_24h: Figures,
  previous_24h: Figures,
});
export type History = Static<typeof History>;

const schema = {
  tags: ['messages'],
  summary: 'Show the throughput, failures, duration and waiting time of a kind over an hour, a day or a week',
  description:
    'The figures are up to 5 seconds old. Times are accurate to 5%. A consumer that crashes loses its figures of the last 5 seconds.',
  querystring: strict('HistoryQuery', {
    kind: Type.String({ minLength: 1, maxLength: 255, description: 'The name of a kind. Its aliases count too.' }),
    period: Type.Enum(['hour', 'day', 'week'], { default: 'day' }),
  }),
  response: { 200: History },
};

export function registerHistory(app: HttpServer, { deskPool, kinds, guard }: Services): void {
  app.get('/v0/history', { onRequest: guard.reading, schema }, async ({ query }): Promise<History> => {
    const { period } = query;
    const kind = currentName(plainText('kind', query.kind) ?? '', kinds);
    const names = namesFor(kind, kinds);
    const points = await onDestination(() => readHistory(deskPool, names, PERIODS[period]));
    const [previous, last] = (await onDestination(() => readHistory(deskPool, names, TWO_DAYS))) as [Period, Period];
    return {
      ...{ kind, period, step_seconds: PERIODS[period].minutes * 60 },
      points: points.map((point) => ({ at: point.at.toISOString(), ...figuresOf(point) })),
      last_24h: figuresOf(last),
      previous_24h: figuresOf(previous),
    };
  });
}

const rounded = (milliseconds: number | null) => milliseconds && Number(milliseconds.toPrecision(3));

const figuresOf = ({ succeeded, failed, dead, durations, waits }: Period): Figures => ({
  ...{ succeeded, failed, dead, duration_p50_ms: rounded(durations[0]), duration_p95_ms: rounded(durations[1]) },
  ...{ wait_p50_ms: rounded(waits[0]), wait_p95_ms: rounded(waits[1]) },
});
