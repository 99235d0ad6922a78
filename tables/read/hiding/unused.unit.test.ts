import { expect, test } from 'vitest';
import { copyOf } from '../../../messages/source-table.ts';
import { configuredTablesOf, tablesOf } from '../../../messages/table-patterns.ts';
import { recordingLogger } from '../../../test/harness/recording-logger.ts';
import type { PublishedTable } from '../tables.ts';
import { createUnusedCheck } from './unused.ts';

const config = configuredTablesOf({
  'public.*': { kind: copyOf({ except: ['token', 'pasword'], hide: ['phone', 'emial'] }) },
});
const tableWith = (name: string, columns: string[]) =>
  ({
    shape: { name, columns: columns.map((plainName) => ({ plainName })) },
    targets: tablesOf(config, [name]).map((given) => ({ given })),
  }) as unknown as PublishedTable;

test('a source warns once about each name in except or hide that none of its tables has', () => {
  const { logger, warnings } = recordingLogger();
  const check = createUnusedCheck(logger);
  const users = tableWith('public.users', ['id', 'token', 'password', 'phone', 'email']);
  const teams = tableWith('public.teams', ['id']);
  check({ tables: [teams], stopped: [{ table: 'public.users', problem: 'locked', reason: '' }], isOutboxOpen: true });
  expect(warnings()).toEqual([]);

  const opened = { tables: [users, teams], stopped: [], isOutboxOpen: true };
  check(opened);
  check(opened);
  expect(warnings()).toEqual([
    expect.stringContaining('except of public.* names pasword'),
    expect.stringContaining('hide of public.* names emial'),
  ]);
});
