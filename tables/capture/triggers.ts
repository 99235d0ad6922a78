// The triggers must never change the result of an application statement. `test/differential` verifies this.
import pg from 'pg';
import { markOf, TRIGGERS } from './identity.ts';
import { dropNoticesSql, mayUse, unlessPermitted } from './missed.ts';
import { dollarQuoted, avoidDeadlock } from './steps.ts';
import { changesOf, digestOf, FIRST_CUSTOM_ID, keyNames, type TableShape } from './table.ts';

type Stem = Pick<TableShape, 'stem'>;

const noteOf = ({ stem }: Stem, what: string): string => `ingestion.note_${what}_${stem}`;

export const triggerFunctionsOf = (table: Stem): string[] =>
  ['new', 'gone', 'truncated'].map((what) => `${noteOf(table, what)}()`);

/** Names the function that lets a source update a change list and a mark that it does not own. */
export const adapterOf = ({ stem }: Stem): string => `ingestion.adapt_list_${stem}()`;

const shortenerOf = ({ stem }: Stem): string => `ingestion.shorten_list_${stem}`;

export const keyLiteral = ({ key }: TableShape): string =>
  `array[${key.map(({ plainName }) => pg.escapeLiteral(plainName)).join(', ')}]`;

export const keyNumbersOf = ({ key }: TableShape): string => `'{${key.map(({ number }) => number).join()}}'`;

/**
 * DDL for a table's trigger functions. They are SECURITY DEFINER, and run for anyone who writes to the table. For speed, the row triggers
 * do not set `search_path`, so they must not use operators, which a writer could override. Their declarations must not name our
 * schema, because no exception block can catch an error in compiling them.
 */
export function functionsSql(table: TableShape): string {
  const { key, stem } = table;
  const list = changesOf(table);
  const keys = keyNames(table);
  const variablesOf = (row: string) => keys.map((name) => `${row}_key.${name}`).join(', ');
  const insert = (row: string, rows: number) =>
    `insert into ${list} (${keys.join(', ')}, rows) values (${variablesOf(row)}, ${rows})`;
  const insertOrMerge = (row: string, rows: number) => `if ${SHOULD_MERGE}
       and pg_catalog.has_table_privilege('${list}'::pg_catalog.regclass, 'select')
       and pg_catalog.has_function_privilege(pg_catalog.to_regproc('${shortenerOf(table)}'), 'execute') then
      ${insert(row, rows)} returning ctid into place;
      perform ${shortenerOf(table)}(place);
    else
      ${insert(row, rows)};
    end if;`;
  const insertSlowly = (given: string, rows: number, from = 'null') =>
    `perform ingestion.note_slowly('${stem}', tg_relid, ${keyLiteral(table)}, ${given}, ${rows}, ${from});`;
  // An empty entry has the types that the list has now.
  const prepare = (row: string) => `${row}_key := row(${keys.map(() => 'null, ').join('')}null, null)::${list};`;
  const isClone = `not (pg_catalog.oideq(${table.isPartitioned ? 'coalesce(pg_catalog.pg_partition_root(tg_relid), 0)' : 'tg_relid'}, (${markOf(table)})[1])
      or ingestion.is_marked(tg_relid, ${markOf(table)}, '${list}'::pg_catalog.regclass))`;
  const valuesOf = (row: string) =>
    key.map(({ name, customType }) => (customType ? `ingestion.key_text(${row}.${name})` : `${row}.${name}`));
  const copy = (row: string) =>
    valuesOf(row)
      .map((value, n) => `${row}_key.k${n + 1} := ${value};`)
      .join(' ');
  const isListable = (row: string) =>
    key
      .map(({ name, baseType = '', customType }, n) => {
        const isThere = customType ? `${row}.${name} is distinct from null` : `${row}_key.k${n + 1} is not null`;
        if (Object.hasOwn(FIXED_SIZE, baseType)) return isThere;
        return `${isThere} and pg_catalog.int4lt(pg_catalog.pg_column_size(${row}_key.k${n + 1}), ${Math.floor(SHORT_KEY / key.length)})`;
      })
      .join(' and ');
  // Builds PL/pgSQL that reads a row's key into variables. COALESCE turns a domain into its base type for the type check. Never pass an
  // INSERT as the statement: inside an exception block, it would use up one transaction ID per row.
  const read = (row: string, statement: string) => `
  -- Writes must not fail if a column of the key has been renamed, has another type than the list, or has lost its constraints.
  begin
    if ${isClone} then return null; end if;
    ${prepare(row)}
    if ${key
      .map(({ name, customType }, n) => {
        const [given, listed] = [typeOf(`coalesce(${row}.${name}, null)`), typeOf(`${row}_key.k${n + 1}`)];
        return customType
          ? `pg_catalog.oidge(${given}, ${FIRST_CUSTOM_ID}) and pg_catalog.oideq(${listed}, 'pg_catalog.text'::pg_catalog.regtype)`
          : `pg_catalog.oideq(${given}, ${listed})`;
      })
      .join('\n      and ')} then
      -- Checks the schema, and keeps the list from getting another owner before the insert.
      lock table ${list} in row exclusive mode;
      if ${mayUse(`changes_${stem}`, 'insert')} then
        ${copy(row)}
        ${statement}
      end if;
    end if;
  exception when others then null;
  end;`;
  // Partitions inherit row triggers, so any user who creates or attaches a partition needs EXECUTE on their functions.
  const permit = (what: string) =>
    table.isPartitioned && what !== 'truncated'
      ? `grant execute on function ${noteOf(table, what)}() to public`
      : `revoke execute on function ${noteOf(table, what)}() from public`;
  const define = (what: string, body: string, settings = '') => `
create or replace function ${noteOf(table, what)}() returns trigger language plpgsql security definer${settings} as ${dollarQuoted(`${body}
  return null;
end`)};
${permit(what)};
`;
  const isSameKey = key
    .map(({ name, baseType = '', customType }, n) => {
      const [now, before] = [`new_key.k${n + 1}`, valuesOf('old')[n] ?? ''];
      // `key_text` turns null into an empty string, so null needs a separate check.
      if (customType)
        return `old.${name} is distinct from null and pg_catalog.texteq(${now}, ${before} collate pg_catalog."C")`;
      if (baseType === 'text') return `pg_catalog.texteq(${now}, ${before} collate pg_catalog."C")`;
      const isEqual = FIXED_SIZE[baseType];
      return isEqual
        ? `pg_catalog.${isEqual}(${now}, ${before})`
        : `pg_catalog.record_image_eq(row(${now}), row(coalesce(${before}, null)))`;
    })
    .join(' and ');
  // PL/pgSQL re-prepares each expression in every transaction, so evaluate as few expressions as possible in the common cases.
  const classify = `if ${isSameKey} and ${isListable('new')} then is_same := true;
      elsif pg_catalog.texteq(tg_op, 'INSERT') then is_new := ${isListable('new')};
      else ${prepare('old')} ${copy('old')} is_moved := ${isListable('new')} and ${isListable('old')};
      end if;`;
  const written = `
declare
  new_key pg_catalog.record; old_key pg_catalog.record;
  is_same boolean; is_new boolean; is_moved boolean;
  place pg_catalog.tid;
begin${read('new', classify)}
  if is_same then
    ${insertOrMerge('new', 0)}
  elsif is_new then
    ${insert('new', 1)};
  elsif is_moved then
    ${insert('new', 1)};
    ${insertOrMerge('old', -1)}
  else${unlessPermitted(stem)}
    if pg_catalog.texteq(tg_op, 'UPDATE') then ${insertSlowly('old', -1)} end if;
    ${insertSlowly('new', 1)}
  end if;`;
  const gone = `
declare
  old_key pg_catalog.record;
  fits boolean;
  place pg_catalog.tid;
begin${read('old', `fits := ${isListable('old')};`)}
  if fits then
    ${insertOrMerge('old', -1)}
  else${unlessPermitted(stem)}
    ${insertSlowly('old', -1)}
  end if;`;
  const truncated = `
begin
  begin
    if ${isClone} then return null; end if;
  exception when others then null;
  end;${unlessPermitted(stem)}
  -- A partition that was detached keeps this trigger, but loses the others.
  if exists (select from pg_trigger where tgrelid = tg_relid and tgfoid = '${noteOf(table, 'new')}()'::regprocedure) then
    -- Skips partitions that have this trigger themselves.
    ${insertSlowly(
      `array(select tgrelid from pg_trigger where tgfoid = '${noteOf(table, 'truncated')}()'::regprocedure and tgrelid <> tg_relid)`,
      -1,
      `format('${table.isPartitioned ? '' : 'only '}%s t where t.tableoid <> all ($1)', tg_relid::regclass)`,
    )}
  end if;`;
  return `${shortenerSql(table)}${define('new', written)}${define('gone', gone)}${define('truncated', truncated, FIXED_PATH)}
create or replace function ${adapterOf(table)} returns void language sql security definer${FIXED_PATH}
  as $$ select ingestion.mark_table('${stem}'); select ingestion.adapt_list('${stem}') $$;
`;
}

/**
 * DDL for the function that keeps a change list short when no source drains it. Writers call it occasionally to merge the entries for one
 * key. The merged entry gets a new ctid and number, so a source that read the originals cannot delete it by mistake. The oldest entry is
 * left alone, because it shows how long the row has been waiting and whether the row is new.
 */
function shortenerSql(table: TableShape): string {
  const list = changesOf(table);
  const keys = keyNames(table);
  const isSame = keys.map((name) => `c.${name} = (select ${name} from ${list} where ctid = place)`).join(' and ');
  return `
create or replace function ${shortenerOf(table)}(place tid) returns void language plpgsql${FIXED_PATH}
  set enable_seqscan = off set enable_bitmapscan = off set jit = off set extra_float_digits = 1 as $$
declare
  places tid[];
begin
  -- Reading the list would make serializable transactions conflict with each other.
  if current_setting('transaction_isolation') = 'serializable' then return; end if;
  places := array(select c.ctid from ${list} c where ${isSame} order by c.n offset 1 limit 10000);
  if cardinality(places) < 16 then return; end if;
  with gone as (
    delete from ${list} where ctid = any (array(select ctid from ${list} where ctid = any (places) for update skip locked)) returning *)
  -- Equal keys with different spellings have different messages.
  insert into ${list} (${keys.join(', ')}, rows) select ${keys.join(', ')}, sum(rows) from gone group by ${keys.join(', ')}, row(${keys.join(', ')})::text;
exception when others then
  -- At repeatable read, another transaction may have removed an entry since the snapshot. The write must not fail because of that.
  null;
end
$$;
`;
}

/** Maps each small type with a single text form to its equality function. */
const FIXED_SIZE: Readonly<Record<string, string>> = {
  ...{ smallint: 'int8eq', integer: 'int8eq', bigint: 'int8eq', uuid: 'uuid_eq', date: 'date_eq' },
  ...{ 'timestamp without time zone': 'timestamp_eq', 'timestamp with time zone': 'timestamptz_eq' },
};
/** Keys smaller than this many bytes always fit in the change list's index. */
const SHORT_KEY = 2_000;
/**
 * SQL that picks about 1 in 64 writes to compact the change list, by hashing the clock. A counter would keep picking the same rows under
 * round-robin updates, and `random()` would interfere with writers that call `setseed`.
 */
const SHOULD_MERGE =
  "pg_catalog.int4eq(pg_catalog.int4and(pg_catalog.hashfloat8(pg_catalog.date_part('epoch', pg_catalog.clock_timestamp())), 63), 0)";

const FIXED_PATH = '\n  set search_path = pg_catalog, pg_temp';
const typeOf = (value: string): string => `pg_catalog.pg_typeof(${value})`;

/**
 * DDL for a table's missing triggers. They are row-level, because statement-level triggers do not fire for logical replication or for
 * direct writes to partitions. They have no conditions on columns: those would block column type changes, and would break restoring a dump
 * if they used an extension's operators.
 */
export function triggersSql(table: TableShape): string {
  const { name } = table;
  const rest = (when: string, each: string, call: string) =>
    `${when} on ${name} for each ${each} execute function ${noteOf(table, call)}()`;
  const definitions: Record<(typeof TRIGGERS)[number], string> = {
    ingestion_truncate: rest('before truncate', 'statement', 'truncated'),
    ingestion_insert: rest('after insert', 'row', 'new'),
    ingestion_update: rest('after update', 'row', 'new'),
    ingestion_delete: rest('after delete', 'row', 'gone'),
  };
  const missing = TRIGGERS.filter((one) => !table.triggers.includes(one));
  // Create the TRUNCATE trigger first, because doing so does not lock the partitions.
  const [first, ...others] = missing.map((one) => `create trigger ${triggerName(table, one)} ${definitions[one]};`);
  if (first === undefined) return '';
  const always = `alter table ${name} ${missing.map((one) => `enable always trigger ${triggerName(table, one)}`).join(', ')};`;
  const guarded = missing[0] === 'ingestion_truncate' || !table.isPartitioned;
  return `
${guarded ? first + avoidDeadlock(name, false) : avoidDeadlock(name, false) + first}
${others.join('\n')}
-- Only the owner can make them note changes that come by logical replication, too.
${ifPermitted(always)}`;
}

/**
 * Adds a per-table suffix if the name is taken, or if partitions inherit the trigger. A table cannot become a partition if its trigger names
 * clash with the parent's.
 */
function triggerName({ isPartitioned, stem, takenNames }: TableShape, trigger: string): string {
  const isTaken = takenNames?.includes(trigger);
  // The plain suffix is for the TRUNCATE triggers of partitions.
  if (trigger === 'ingestion_truncate') return isTaken ? `${trigger}_all_${digestOf(stem)}` : trigger;
  return isPartitioned || isTaken ? `${trigger}_${digestOf(stem)}` : trigger;
}

/** Selects the triggers that call the functions of a change list. */
export const triggersOf = (stem: Stem): string => `
    select from pg_trigger where tgfoid in (to_regproc('${noteOf(stem, 'new')}'), to_regproc('${noteOf(stem, 'gone')}'))`;

/** Selects the triggers that are set to `enable always`, which the user could not do again after replacing them. */
export const irreplaceableTriggers = (table: Stem): string => `${triggersOf(table)}
       and tgenabled = 'A' and not pg_has_role((select relowner from pg_class where oid = tgrelid), 'usage')`;

const refuseWeakerTriggers = (table: TableShape): string => `
do ${dollarQuoted(`
begin
  if exists (${irreplaceableTriggers(table)}) then
    raise insufficient_privilege using message = 'only the owner of the table can replace triggers that are set to "enable always"';
  end if;
end`)};`;

const ifPermitted = (statement: string): string => `do ${dollarQuoted(`
begin
  ${statement}
exception when insufficient_privilege then null;
end`)};
`;

/** Selects partitions with no TRUNCATE trigger yet, skipping any that the trigger function has no permission to read. */
export const unwatchedPartitions = (table: TableShape): string => `
    with recursive tree (relid) as (
      select inhrelid from pg_inherits where inhparent = ${pg.escapeLiteral(table.name)}::regclass
       union select inhrelid from pg_inherits join tree on relid = inhparent)
    select relid::regclass, pg_has_role(relowner, 'usage') as is_own
      from tree join pg_class c on c.oid = relid join pg_proc p on p.oid = to_regprocedure('${noteOf(table, 'truncated')}()')
     where relispartition and relkind <> 'p' and has_table_privilege(proowner, relid, 'select')
       and has_schema_privilege(proowner, relnamespace, 'usage')
       and not exists (select from pg_trigger where tgrelid = relid and tgfoid = p.oid)`;

export function partitionsSql(table: TableShape): string {
  // Use a per-table trigger name, because a partition can be moved to another table.
  const trigger = `ingestion_truncate_${digestOf(table.stem)}`;
  return `${avoidDeadlock(table.name, false)}
-- Partitions inherit the triggers for rows, but not the one for TRUNCATE.
do ${dollarQuoted(`
declare
  part record;
begin
  for part in${unwatchedPartitions(table)}
  loop
    execute format('create trigger ${trigger} before truncate on %s execute function ${noteOf(table, 'truncated')}()', part.relid);
    if part.is_own then execute format('alter table %s enable always trigger ${trigger}', part.relid); end if;
  end loop;
end`)};
`;
}

/** The table whose triggers feed a change list. */
export type Holder = Pick<TableShape, 'name' | 'isPartitioned'> & { isPartition?: boolean };

/** Drops functions and, by cascade, their triggers. Only the table's owner could drop the triggers directly. */
export function dropSql(stem: Stem, functions: readonly string[], table: Holder | undefined): string {
  const drop = `
-- Clones of the table lose their triggers, too. Waiting long for several tables could cause a deadlock.
select set_config('lock_timeout', least(100, nullif(setting::int, 0))::text, true) from pg_settings
 where name = 'lock_timeout' and exists (${triggersOf(stem)} and tgparentid = 0 having count(distinct tgrelid) > 1);
drop function if exists ${functions.map((what) => `${noteOf(stem, what)}()`).join(', ')} cascade;\n`;
  if (!table) return drop;
  if (!table.isPartitioned) return drop + avoidDeadlock(table.name, true);
  // Writers lock the table before its partitions, so we do the same. In the opposite order, we would rarely get all the locks.
  return (
    ifPermitted(`lock table only ${table.name};`) +
    avoidDeadlock(table.name, true) +
    NOTE_FUNCTIONS +
    drop +
    REFUSE_ORPHANS
  );
}

/** Aborts if a partition was created while our DROP was waiting for locks. Its triggers would outlive their function and make every write fail. */
const REFUSE_ORPHANS = `do $$
begin
  if exists (select from pg_trigger where tgname ~ '^ingestion_' and not exists (select from pg_proc where oid = tgfoid)
                and tgfoid = any (current_setting('ingestion.functions')::oid[])) then
    raise lock_not_available using message = 'the table has just got another partition. Try again';
  end if;
end
$$;
`;
const NOTE_FUNCTIONS = `select set_config('ingestion.functions', array(select oid from pg_proc where proname ~ '^note_')::text, true) is null;`;

const dropFunctionsSql = (
  stem: Stem,
  table: Holder | undefined,
): string => `${dropSql(stem, ['new', 'gone', 'truncated'], table)}
drop function if exists ${adapterOf(stem)}, ${shortenerOf(stem)}(tid), ${markOf(stem)};${dropNoticesSql(stem.stem)}`;

/** SQL that drops a table's triggers, and creates its functions again as the current user. The owner of our schema can always drop them. */
export const rebuildFunctionsSql = (table: TableShape): string =>
  refuseWeakerTriggers(table) + dropFunctionsSql(table, table) + functionsSql(table);

export const dropAllSql = (stem: Stem, table: Holder | undefined): string =>
  `${dropFunctionsSql(stem, table)}drop table if exists ${changesOf(stem)};\n`;
