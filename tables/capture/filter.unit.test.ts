import { expect, test } from 'vitest';
import { columnsIn, scanFilter } from './filter.ts';

test.each([
  ['not is_test', undefined],
  [`note <> 'a); select' and "select" <> $$;$$ and e'\\')' <> 'now' -- (current_date`, undefined],
  ['true; drop table users', 'not a single SQL expression'],
  ['a) or (b', 'not a single SQL expression'],
  ['team in (SELECT id from teams)', 'has a subquery'],
  ['due > CURRENT_DATE', 'uses current_date'],
  [`due > 'today'::date`, `uses 'today'`],
])('the filter %s has the fault: %s', (where, fault) => {
  expect(scanFilter(where).fault).toEqual(fault && expect.stringContaining(fault));
});

test('the columns of a filter are found by their names in SQL', () => {
  expect(columnsIn(`not IS_TEST and "Role" <> 'note' -- age`, ['age', 'is_test', 'note', 'Role', 'role'])).toEqual([
    'is_test',
    'Role',
  ]);
});
