// What administrators do to a database, without regard to our objects in it.
import type { Random } from '../faults/random.ts';
import { ODD_SETTINGS } from '../harness/server-settings.ts';

const ALL = Object.entries({ ...ODD_SETTINGS, search_path: '' }).map(([name, value]) => `${name} = '${value}'`);
/** The application itself could not work with the others. */
const FOR_APPLICATION = ALL.filter(
  (one) => !/_timeout|exit_on_error|quote_all|synchronous_commit|search_path/.test(one),
);

/** Draws the statements that give both databases and the source's role unusual defaults. */
export function drawSettings(random: Random): string[] {
  const some = (settings: string[]) => settings.filter(() => random.chance(0.4));
  return [
    ...some(FOR_APPLICATION).flatMap((one) => ['plain', 'attached'].map((name) => `alter database ${name} set ${one}`)),
    ...some(ALL).map((one) => `alter role copier set ${one}`),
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

type Lockout = Record<'begin' | 'end', string[]>;

/** Statements that take permissions from our triggers, and those that give them back. */
export const LOCKOUTS: [Lockout, Lockout] = [
  { begin: giveTo('stranger'), end: giveTo('copier') },
  { begin: ['revoke usage on schema ingestion from copier'], end: ['grant usage on schema ingestion to copier'] },
];
