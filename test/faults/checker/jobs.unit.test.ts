import { expect, test } from 'vitest';
import type { Sent } from './history.ts';
import {
  type Deaths,
  judgeDeaths,
  judgeDebounce,
  judgePriorities,
  judgeKeyedSchedules,
  judgeSchedule,
  type Keyed,
  judgeUnique,
  type Recurring,
  withReplaced,
} from './jobs.ts';
import type { Violation } from './violation.ts';

const PLACE = { lane: 'narrow', group: 'g' };
const message = (name: string, more: Partial<Sent>): Sent => ({
  ...PLACE,
  name,
  end: 'stored',
  attempt: 1,
  content: '',
  ...more,
});
/** Each letter stands for a message. They start 10 ms apart. */
const runsOf = (names: string, takes = 5) =>
  names.split('').map((name, n) => ({ ...PLACE, name, pid: 1, start: 10 * n, end: 10 * n + takes }));

function debounce(done: string, replaced: string, takes?: number) {
  const runs = runsOf(done, takes);
  const effects = runs.map(({ name }) => ({ name, at: 0, attempt: 1, content: '', run: '', sentBy: null }));
  const sent = ['a', 'b', 'c'].map((name) => message(name, { debounceKey: 'k' }));
  return judgeDebounce({ sent: withReplaced(sent, runs), runs, effects, leaseTime: 1_000 }, replaced.split(''));
}
function unique(done: string, replacedBy: Record<string, string>, more: Partial<Sent> = {}, takes?: number) {
  const runs = runsOf(done, takes).map((run) => ({ ...run, id: run.name }));
  const effects = runs.map(({ name }) => ({ name, at: 0, attempt: 1, content: '', run: name, sentBy: null }));
  const sent = ['a', 'b', 'c'].map((name) => message(name, { uniqueKey: 'k', ...more }));
  return judgeUnique({ sent, runs, effects, leaseTime: 1_000 }, new Map(Object.entries(replacedBy)));
}
const priorities = (started: string) =>
  judgePriorities({
    lanes: { narrow: { total: { concurrency: 2 } } },
    sent: ['a', 'b', 'c', 'd'].map((name) => message(name, { backlog: 'one', priority: name === 'a' ? -1 : 1 })),
    runs: runsOf(started),
  });
const deaths = (storeDead: Sent['storeDead'], row: Partial<Deaths>) =>
  judgeDeaths(
    [message('a', { storeDead })],
    [{ name: 'a', state: 'dead', cycle: 0, error: 'first', writes: 0, ...row }],
  );
const tick = { name: new Date(1_000).toISOString(), start: 1_000, messageId: 'one', takes: 0 };
const beat = { ...tick, name: `a 1 ${tick.name}` };
const made = { key: 'a', version: 1, at: 0 };
const keyed = (more: Partial<Keyed>) =>
  judgeKeyedSchedules({ runs: [beat], effects: [beat], changes: [made], count: 1, ...more });
const schedule = (more: Partial<Recurring>) =>
  judgeSchedule({ runs: [tick], effects: [tick], timeout: 50, count: 1, ...more });

test.each<[string, Violation['kind'][], Iterable<Violation>]>([
  ['a message that arrived during a run', [], debounce('ac', 'b')],
  ['a replaced last message', ['wrongly_replaced'], debounce('a', 'bc')],
  ['a replaced message that had started', ['wrongly_replaced'], debounce('ac', 'ab')],
  ['an older effect after a newer one', ['out_of_order'], debounce('ca', 'b')],
  ['overlapping runs of a key', ['concurrency'], debounce('ac', 'b', 15)],
  ['a lane that does not debounce', ['not_replaced'], debounce('abc', '')],
  ['a retry after a lower priority', [], priorities('bcdabc')],
  ['a handler that starts late', [], priorities('cdab')],
  ['a low priority that goes first', ['priority_ignored'], priorities('a')],
  ['equal priorities in reverse', ['priority_ignored'], priorities('dcba')],
  ['a write for each of two deaths', [], deaths('writes', { cycle: 1, writes: 2 })],
  ['a second death without a write', ['wrong_cleanup'], deaths('writes', { cycle: 1, writes: 1 })],
  ['a write before the death', ['wrong_cleanup'], deaths('writes', { state: 'waiting', writes: 1 })],
  ['a write for a cancel', ['wrong_cleanup'], deaths(undefined, { state: 'discarded', writes: 1 })],
  ['a failed storeDead', [], deaths('fails', { error: 'first\nThen storeDead failed: second' })],
  ['a lost second error', ['wrong_cleanup'], deaths('fails', {})],
  ['a write of a failed storeDead', ['wrong_cleanup'], deaths('fails', { state: 'discarded', writes: 1 })],
  ['a run that starts over', [], schedule({ runs: [tick, tick] })],
  ['two messages for one time', ['time_doubled'], schedule({ runs: [tick, { ...tick, messageId: 'two' }] })],
  ['two effects for one time', ['effect_doubled'], schedule({ effects: [tick, tick] })],
  ['an early run', ['too_early'], schedule({ runs: [{ ...tick, start: 999 }] })],
  ['an ignored timeout', ['effect_forbidden'], schedule({ effects: [{ ...tick, takes: 90 }] })],
  ['a run before its schedule was replaced', [], keyed({ changes: [made, { ...made, version: 2, at: 1_001 }] })],
  ['a run after its schedule was replaced', ['effect_forbidden'], keyed({ changes: [made, { ...made, version: 2 }] })],
  ['a run of a schedule that was rolled back', ['effect_forbidden'], keyed({ changes: [] })],
  ['two messages for one time of a key', ['time_doubled'], keyed({ runs: [beat, { ...beat, messageId: 'two' }] })],
  ['a run that never starts', ['wrong_count'], schedule({ count: 2 })],
])('%s gives %j', (_, kinds, found) => {
  expect([...found].map(({ kind }) => kind)).toEqual(kinds);
});

test.each<[string, Iterable<Violation>, string[]]>([
  ['one message is dropped for an earlier one', unique('ac', { b: 'a' }), []],
  ['two runs overlap', unique('ac', { b: 'a' }, {}, 15), ['concurrency', 'not_unique']],
  ['a message runs that was committed during a run', unique('ac', { b: 'a' }, { acceptedAt: 3 }), ['not_unique']],
  ['the other one had ended', unique('ac', { b: 'a' }, { endedBefore: ['a'] }), ['dropped_for_nothing']],
  ['the other one was dropped, too', unique('a', { b: 'c', c: 'a' }), ['dropped_for_nothing']],
  ['the other one has another key', unique('ac', { b: 'z' }), ['dropped_for_nothing']],
  ['nothing is dropped', unique('abc', {}), ['not_replaced']],
])('unique: %s', (_, found, expected) => {
  expect([...found].map(({ kind }) => kind)).toEqual(expected);
});
