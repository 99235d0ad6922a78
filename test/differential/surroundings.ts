// What administrators do to a database, without regard to our objects in it.
import type { Random } from '../faults/random.ts';

const SETTINGS = [
  ...[
    `datestyle = 'SQL, DMY'`,
    `timezone = 'America/St_Johns'`,
    `intervalstyle = 'sql_standard'`,
    `bytea_output = 'escape'`,
  ],
  ...[
    'extra_float_digits = -3',
    'standard_conforming_strings = off',
    'array_nulls = off',
    'transform_null_equals = on',
  ],
  ...[`default_transaction_isolation = 'repeatable read'`, 'check_function_bodies = off', 'enable_indexscan = off'],
];
/** The test itself could not work with these. */
const SETTINGS_OF_SOURCE = ['quote_all_identifiers = on', 'synchronous_commit = off', `search_path = ''`];

/** Draws the statements that give both databases and the source's role unusual defaults. */
export function drawSettings(random: Random): string[] {
  const some = (settings: string[]) => settings.filter(() => random.chance(0.4));
  return [
    ...some(SETTINGS).flatMap((one) => ['plain', 'attached'].map((name) => `alter database ${name} set ${one}`)),
    ...some([...SETTINGS, ...SETTINGS_OF_SOURCE]).map((one) => `alter role copier set ${one}`),
  ];
}

/** Commits after each table, like a script, and so cannot deadlock with the source. */
const forOurTables = (statement: string): string => `
  do $$ declare name text; begin
    for name in select format('ingestion.%I', tablename) from pg_tables where schemaname = 'ingestion' loop
      begin execute format('${statement}', name); exception when undefined_table then null; end;
      commit;
    end loop;
  end $$`;

const giveTo = (role: string) => [
  `alter schema ingestion owner to ${role}`,
  forOurTables(`alter table %s owner to ${role}`),
];

/** Statements that take permissions from our triggers, and those that give them back. */
export const LOCKOUTS = [
  { begin: giveTo('stranger'), end: giveTo('copier') },
  { begin: ['revoke usage on schema ingestion from copier'], end: ['grant usage on schema ingestion to copier'] },
] as const;
