// Compares a kind's last 24 hours with the day before, for `status --kind`.
import type { Figures, History } from '../../apis/web/history.ts';
import type { Terminal } from './terminal.ts';
import { type Column, duration } from './text.ts';

type Day = Figures & { period: string };

const time = (milliseconds: number | null): string =>
  milliseconds === null ? '-' : milliseconds < 10_000 ? `${milliseconds}ms` : duration(milliseconds / 1_000);

export const DAY_COLUMNS: Column<Day>[] = [
  { title: 'period', of: ({ period }) => period },
  { title: 'succeeded', of: ({ succeeded }) => succeeded },
  { title: 'failed', of: ({ failed }) => failed },
  { title: 'duration p50, p95', of: (day) => `${time(day.duration_p50_ms)}, ${time(day.duration_p95_ms)}` },
  { title: 'wait p50, p95', of: (day) => `${time(day.wait_p50_ms)}, ${time(day.wait_p95_ms)}` },
];

export async function readDays({ web }: Terminal, kind: string): Promise<Day[]> {
  const history = await web.get<History>('/v0/history', { kind, period: 'hour' });
  return [
    { period: 'last 24 hours', ...history.last_24h },
    { period: 'the day before', ...history.previous_24h },
  ];
}
