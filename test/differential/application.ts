// An application that writes and migrates at random. Its statements may fail, as long as they fail in the same way without our triggers.
import type pg from 'pg';
import { rowsOf } from '../../db/pool.ts';
import { copyTriggersSql } from '../../tables/capture/guest.fixture.ts';
import type { Random } from '../faults/random.ts';
import { type Column, isSecret, readTables, SECRET, type Table } from './catalog.ts';

export const SCHEMA = `
  create schema archive; create schema extensions; create schema children; grant all on schema public, archive, extensions to team;
  create extension ltree schema extensions; create extension citext schema extensions;
  create type mood as enum ('sad', 'calm', 'glad'); create type pair as (a int, b text);
  create domain positive as int check (value > 0); create sequence tickets`;

/** SQL for a value of each type that differs with the number `n`. */
const VALUES: Record<string, string> = {
  ...{ integer: 'n', bigint: 'n', positive: 'n', numeric: 'n', 'numeric(12,2)': 'n', text: 'n' },
  uuid: 'md5(n::text)',
  bytea: 'int4send(n)',
  date: `date '2020-01-01' + n`,
  'timestamp with time zone': 'to_timestamp(n * 1000.5)',
  jsonb: `jsonb_build_object('n', n)`,
  mood: '(enum_range(null::mood))[1 + n % cardinality(enum_range(null::mood))]',
  'mood[]': 'enum_range(null::mood)',
  pair: `json_populate_record(null::pair, json_build_object('a', n, 'b', 'x "y"'))`,
  'extensions.ltree': `'top.n' || n`,
  'extensions.citext': `'Name' || n`,
};
const TYPES = Object.keys(VALUES);
const NUMBERS = ['integer', 'bigint', 'positive', 'numeric', 'numeric(12,2)'];
const PARTS = 4;

function valueOf(column: Column): string {
  if (isSecret(column)) return `'${SECRET}' || n`;
  if (column.name === 'ticket') return `nextval('tickets')`;
  return column.name === 'part' ? `n % ${PARTS}` : `(${VALUES[column.type] ?? 'null'})::${column.type}`;
}

const plain = (name: string): string => name.replace(/.*\./, '');

interface Turn {
  random: Random;
  pick: <T>(values: readonly T[]) => T | undefined;
  /** A multiple of 100 that no other turn has. It makes names and keys unique. */
  n: number;
  table: Table;
  tables: readonly Table[];
  labels: readonly string[];
  attributes: readonly string[];
}

/** Returns the statements of one turn, or nothing if it does not apply to the table. */
type Move = (turn: Turn) => string[] | undefined | false | null | '';

/** Rows are chosen by `ticket`, which is unique and never changes, so no result depends on their physical order. */
const someRows = ({ n }: Turn): string => `ticket % 3 = ${n % 3}`;
const oneRow = ({ table }: Turn): string => `ticket = (select min(ticket) from ${table.name})`;
const freeColumns = ({ columns }: Table) => columns.filter((one) => /^(id|c)/.test(one.name));
const keyColumn = ({ pick, table }: Turn) => pick(freeColumns(table).filter(({ isKey }) => isKey));
const otherColumn = ({ pick, table }: Turn) => pick(freeColumns(table).filter(({ isKey }) => !isKey));

/** Inserts rows that all belong to the same partition. */
const insert = ({ n, table }: Turn, part: number, into = table.name): string =>
  `insert into ${into} (${table.columns.map(({ name }) => name).join(', ')})
   select ${table.columns.map(valueOf).join(', ')} from generate_series(${n + part}, ${n + 20}, ${PARTS}) n`;
const anyPart = ({ random }: Turn): number => Math.floor(random.between(0, PARTS));

function assign(turn: Turn, column: Column | undefined, rows: string): string[] | undefined {
  const value = column && `(select ${valueOf(column)} from (select ${turn.n}) v (n))`;
  return column && [`update ${turn.table.name} set ${column.name} = ${value ?? ''} where ${rows} returning *`];
}

function createTable({ random, pick, n }: Pick<Turn, 'random' | 'pick' | 'n'>, name = `t${n}`): string[] {
  const isPartitioned = random.chance(0.4);
  const type = pick([...TYPES, 'integer', 'integer', 'mood']) ?? '';
  const key = ['id', ...(type.startsWith('mood') ? ['ticket'] : []), ...(isPartitioned ? ['part'] : [])];
  return [
    `create table ${name} (id ${type}, part int not null, ticket bigint not null, password text, c0 ${pick(TYPES) ?? ''},
       primary key (${key.join(', ')}))${isPartitioned ? ' partition by list (part)' : ''}`,
    ...(isPartitioned ? [0, 1] : []).map(
      (part) => `create table p${n + part} partition of ${name} for values in (${part})`,
    ),
  ];
}

const WRITES: Record<string, Move> = {
  insert: (turn) => [insert(turn, anyPart(turn)), 'select lastval()'],
  upsert: (turn) => [
    `${insert(turn, 0)} on conflict do nothing returning *`,
    `${insert(turn, 0)} on conflict do nothing`,
  ],
  duplicate: (turn) => [insert(turn, 1), insert(turn, 1)],
  update: (turn) => assign(turn, otherColumn(turn), someRows(turn)),
  'change a key': (turn) => assign(turn, keyColumn(turn), oneRow(turn)),
  'respell a key': (turn) => {
    const { name, type = '' } = keyColumn(turn) ?? {};
    const value = { numeric: `${name ?? ''} + 0.0`, 'extensions.citext': `upper(${name ?? ''}::text)` }[type];
    return value && [`update ${turn.table.name} set ${name ?? ''} = ${value} where ${someRows(turn)}`];
  },
  'move a row': (turn) => [`update ${turn.table.name} set part = ${anyPart(turn)} where ${oneRow(turn)}`],
  delete: (turn) => [
    'discard sequences',
    `delete from ${turn.table.name} where ${someRows(turn)} returning *`,
    'select lastval()',
  ],
  settings: ({ pick }) => [
    `set ${pick(["datestyle = 'German'", "timezone = 'Asia/Kathmandu'", "bytea_output = 'escape'", 'row_security = off']) ?? ''}`,
  ],
};

const alter = ({ table }: Turn, change: string): string => `alter table ${table.name} ${change}`;

const TABLES: Record<string, Move> = {
  create: (turn) => turn.tables.length < 6 && createTable(turn),
  drop: ({ table, tables }) => tables.length > 3 && [`drop table ${table.name}`],
  'create again': (turn) => [`drop table ${turn.table.name}`, ...createTable(turn, turn.table.name)],
  rename: (turn) => [alter(turn, `rename to t${turn.n}`)],
  'set schema': (turn) => [alter(turn, `set schema ${turn.table.name.startsWith('public') ? 'archive' : 'public'}`)],
  'swap with a rebuilt one': (turn) => {
    const { name } = turn.table;
    const rebuilt = name.replace(/\..*/, `.t${turn.n}`);
    return [
      `create table ${rebuilt} (like ${name} including all)`,
      `insert into ${rebuilt} select * from ${name} where not ${someRows(turn)}`,
      alter(turn, `rename to t${turn.n + 1}`),
      `alter table ${rebuilt} rename to ${plain(name)}`,
    ];
  },
  truncate: ({ table, pick }) => [`truncate ${pick([table.name, ...(table.partitions ?? [])]) ?? ''}`],
  rewrite: ({ table }) => [`vacuum full ${table.name}`],
  'row security': (turn) => [alter(turn, `${turn.table.hasRowSecurity ? 'disable' : 'enable'} row level security`)],
  'replace the key': (turn) => [
    `do $$ begin
       execute format('${alter(turn, `drop constraint %I, add primary key (${turn.pick(['ticket, part', `${freeColumns(turn.table)[0]?.name ?? ''}, part, ticket`]) ?? ''})`)}',
         (select conname from pg_constraint where conrelid = '${turn.table.name}'::regclass and contype = 'p'));
     end $$`,
  ],
};

/** Creates a table like this one, with its triggers and some of its rows. */
const clone = (turn: Turn, name: string): string[] => [
  `create table ${name} (like ${turn.table.name} including all)`,
  copyTriggersSql(turn.table.name, name),
  `insert into ${name} select * from only ${turn.table.name} where not ${someRows(turn)}`,
];

const TOOLS: Record<string, Move> = {
  clone: (turn) => turn.tables.length < 8 && clone(turn, `archive.t${turn.n}`),
  'swap with a clone': (turn) => {
    const { name } = turn.table;
    const shadow = name.replace(/\..*/, `.t${turn.n}`);
    const away = turn.random.chance(0.5) ? `drop table ${name}` : alter(turn, `rename to t${turn.n + 1}`);
    return [...clone(turn, shadow), `${away}; alter table ${shadow} rename to ${plain(name)}`];
  },
  'add a child': (turn) => [
    `create table children.t${turn.n} () inherits (${turn.table.name})`,
    insert(turn, 0, `children.t${turn.n}`),
  ],
  'set unlogged': ({ table, pick }) => [
    `alter table ${pick(table.partitions ?? [table.name]) ?? table.name} set ${pick(['unlogged', 'unlogged', 'logged']) ?? ''}`,
  ],
  'change the owner': (turn) => [alter(turn, `owner to ${turn.pick(['app', 'team']) ?? ''}`)],
};

const PARTITIONS: Record<string, Move> = {
  'create a partition': (turn) => {
    const part = anyPart(turn);
    const create = `create table p${turn.n} partition of ${turn.table.name} for values in (${part})`;
    return turn.table.partitions && [create, insert(turn, part)];
  },
  'attach a partition': (turn) => {
    const [name, part] = [`p${turn.n}`, anyPart(turn)];
    const create = `create table ${name} (like ${turn.table.name} including all)`;
    return (
      turn.table.partitions && [
        create,
        insert(turn, part, name),
        alter(turn, `attach partition ${name} for values in (${part})`),
      ]
    );
  },
  'remove a partition': (turn) => {
    const name = turn.pick(turn.table.partitions ?? []);
    return name && [turn.random.chance(0.5) ? `drop table ${name}` : alter(turn, `detach partition ${name}`)];
  },
};

function retype(turn: Turn, column: Column | undefined): string[] | undefined {
  if (!column) return undefined;
  const type = NUMBERS.includes(column.type)
    ? turn.pick([...NUMBERS, 'text'])
    : column.type === 'text'
      ? 'integer'
      : 'text';
  return [alter(turn, `alter ${column.name} type ${type ?? ''} using ${column.name}::${type ?? ''}`)];
}

const COLUMNS: Record<string, Move> = {
  add: (turn) => [alter(turn, `add c${turn.n} ${turn.pick([...TYPES, 'int default 7']) ?? ''}`)],
  'drop a column': (turn) => [alter(turn, `drop ${otherColumn(turn)?.name ?? 'missing'}`)],
  'rename a column': (turn) => [
    alter(turn, `rename ${turn.pick(freeColumns(turn.table))?.name ?? 'missing'} to c${turn.n}`),
  ],
  'change a type': (turn) => retype(turn, otherColumn(turn)),
  'change the type of a key': (turn) => retype(turn, keyColumn(turn)),
  'replace the password': (turn) => [
    alter(turn, `rename password to former_${turn.n}`),
    alter(turn, 'add password text'),
  ],
  'add a secret': (turn) => [alter(turn, `add api_token text default '${SECRET}0'`)],
};

const CUSTOM_TYPES: Record<string, Move> = {
  'add a label': ({ n, pick, labels }) => [`alter type mood add value 'l${n}' before '${pick(labels) ?? ''}'`],
  'rename a label': ({ n, pick, labels }) => [`alter type mood rename value '${pick(labels) ?? ''}' to 'l${n}'`],
  'replace the enum': ({ n, tables, labels }) => [
    [
      `create type mood_new as enum (${[...labels.toReversed(), `l${n}`].map((label) => `'${label}'`).join(', ')})`,
      ...tables.flatMap((table) =>
        table.columns.flatMap(({ name, type }) => {
          const to = type.replace('mood', 'mood_new');
          return to === type ? [] : `alter table ${table.name} alter ${name} type ${to} using ${name}::text::${to}`;
        }),
      ),
      'drop type mood; alter type mood_new rename to mood',
    ].join(';\n'),
  ],
  'change the composite': ({ n, attributes }) => [
    attributes.length > 2
      ? `alter type pair drop attribute ${attributes[1] ?? ''}`
      : `alter type pair add attribute a${n} text`,
  ],
  'narrow the domain': ({ n }) => [`alter domain positive add check (value <> ${n - 100})`],
  // These fail while a table of the application uses the type, and must not fail because of our lists.
  'drop a type': ({ pick }) => [
    pick([
      'drop extension ltree; create extension ltree schema extensions',
      'drop type pair; create type pair as (a int, b text)',
      'drop domain positive; create domain positive as int check (value > 0)',
    ]) ?? '',
  ],
};

const MIGRATIONS = Object.values({ ...TABLES, ...COLUMNS, ...CUSTOM_TYPES }).concat(
  Object.values(PARTITIONS).flatMap((move) => [move, move, move]),
  Object.values(TOOLS).flatMap((move) => [move, move, move]),
);

/** Returns a function that makes up the next statements for the database that it is given. */
export function createApplication(random: Random) {
  const pick = <T>(values: readonly T[]) => values[Math.floor(random.between(0, values.length))];
  let n = 0;
  return async (client: pg.ClientBase): Promise<string[]> => {
    n += 100;
    const tables = await readTables(client);
    const table = pick(tables);
    if (!table || tables.length < 3) return createTable({ random, pick, n });
    const [types = { labels: [], attributes: [] }] = await rowsOf<Pick<Turn, 'labels' | 'attributes'>>(
      client,
      `select array(select enumlabel::text from pg_enum where enumtypid = 'mood'::regtype order by enumsortorder) as labels,
              array(select attname::text from pg_attribute where attrelid = 'pair'::regclass and not attisdropped order by attnum) as attributes`,
    );
    const move = pick(random.chance(0.6) ? Object.values(WRITES) : MIGRATIONS);
    const statements = move?.({ random, pick, n, table, tables, ...types });
    return Array.isArray(statements) ? statements : [];
  };
}
