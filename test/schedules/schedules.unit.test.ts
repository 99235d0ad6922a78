import { expect, test } from 'vitest';
import { z } from 'zod';
import { defineConfig, defineKind } from '../../index.ts';
import { tryKind } from '../../testing/try-kind.ts';

const base = { name: 'digest', data: z.object({ days: z.string().transform(Number) }), handle: () => undefined };
const schedule = { cron: '0 3 * * *', data: { days: '7' } };

test.each([
  ...['', 'H * * * *', '61 * * * *', '2099-01-01T00:00:00', '0 0 0 1 1 * 2099', '@reboot', 5].map(
    (cron): [object, string] => [{ cron }, 'cron must have five fields'],
  ),
  [{ cron: '0 0 31 2,4 *' }, 'is never due'],
  [{ timeZone: 'Europe/Lisboa' }, 'timeZone must be'],
  [{ timeZone: '' }, 'timeZone must be'],
  [{ timezone: 'UTC' }, 'Did you mean timeZone'],
  [{ data: { days: 7 } }, 'data must be valid.*days'],
  [{ data: undefined }, 'data must be valid.*days'],
])('a schedule with %j is refused', (change, fault) => {
  const kind = defineKind({ ...base, schedule: { ...schedule, ...change } });
  expect(() => defineConfig({ kinds: [kind] })).toThrow(new RegExp(`kind "digest": schedule.*${fault}`));
});

test('the startup refuses a wrong schedule, and options that contradict one', () => {
  const kinds = [
    // @ts-expect-error -- the data is the input of the schema
    defineKind({ ...base, schedule: { ...schedule, data: { days: 7 } } }),
    // @ts-expect-error -- the schema requires data
    defineKind({ ...base, schedule: { cron: '0 3 * * *' } }),
    // @ts-expect-error -- not an object
    defineKind({ ...base, schedule: '0 3 * * *' }),
    defineKind({ ...base, schedule, debounce: { key: () => 1, wait: '1s' } }),
    defineKind({ ...base, schedule, group: () => 1 }),
    defineKind({ ...base, schedule, priority: () => 1 }),
  ];
  for (const kind of kinds) expect(() => defineConfig({ kinds: [kind] })).toThrow(/kind "digest": .*schedule/);
});

test('tryKind gives each step the time of the run', async () => {
  const kind = defineKind({
    name: 'digest',
    data: base.data,
    schedule,
    steps: { first: () => 1, second: (_, { scheduledAt }) => ({ scheduledAt }) },
  });
  for (const scheduledAt of [new Date('2099-01-01'), undefined])
    expect((await tryKind(kind, schedule.data, { scheduledAt })).result).toEqual({ scheduledAt });
  expect((await tryKind(kind, schedule.data)).result).toEqual({ scheduledAt: expect.any(Date) as Date });
});
