import { expect, test } from 'vitest';
import { leavesState } from './lasting-state.ts';

test.each<[string, ...unknown[]]>([
  ["insert into trail select $1::integer, set_config('app.actor', 'worker', true)", 1],
  [`SELECT "pg_catalog"."set_config" (\n'a.b', 'it''s, false)', /* local */ TRUE\n) AS set_config`],
  ['select pg_catalog.set_config($1, $2, $3)', 'a.b', 'c', true],
  ["select set_config('a.b', 'c', cast($1 as boolean)), set_config('a.c', $$)$$, 't'::bool)", 'true'],
  ["select set_config('a.b', coalesce(current_setting('a.c', false), set_config('a.d', 'e', true)), (true))"],
  ["do $x$ begin perform set_config('a.b', 'c', true); end $x$"],
  ["select 'set_config' -- set_config('a.b', 'c', false)"],
])('%s leaves nothing on its connection', (text, ...values) => {
  expect(leavesState(text, values, ['SELECT'])).toBe(false);
});

test.each<[string, ...unknown[]]>([
  ["select set_config('a.b', current_setting('a.c', true), false)"],
  ["select set_config('a.b', 'c', true), set_config('a.c', ', true)', false)"],
  ["select set_config('a.b', set_config('a.c', 'd', false), true)"],
  ["select set_config('a.b', $1, $2)", true, false],
  ["select set_config('a.b', 'c', $1)", null],
  ["select set_config('a.b', 'c', not true)"],
  ["select set_config('a.b', 'c', t) from flags"],
  ["select set_config('a.b', 'c', true), pg_advisory_lock(1)"],
  ["do $$ begin execute 'select set_config(''a.b'', ''c'', $1)' using false; end $$", true],
])('%s may leave something', (text, ...values) => {
  expect(leavesState(text, values, ['SELECT'])).toBe(true);
});

test.each([
  ["begin; /* audit */ set local a.b = 'c;'; set constraints all deferred; commit", false],
  ["set local a.b = 'c'; set a.c = 'd'", true],
  ["set local.b = 'c'", true],
])('each set in "%s" is judged by itself', (text, lasts) => {
  expect(leavesState(text, [], ['SET'])).toBe(lasts);
});
