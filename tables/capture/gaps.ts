// Decides whether every change of a table reaches its change list. `attach`, `doctor` and the running source all ask here.
// For gaps that have closed again, and only need a snapshot, see `unlistedChange`.
import type { Database } from '../../db/pool.ts';
import { plainNameOf } from '../../messages/table-names.ts';
import { asArgument } from './attachments.ts';
import { isNoteOf, OUR_SCHEMA, OWN_TRIGGERS, ownTable, readMark, TRIGGERS } from './identity.ts';
import { needsOf } from './missed.ts';
import { askSource, preparedAs } from './server.ts';

/** A reason why a copy of the table would be incomplete. */
export interface Gap {
  problem: 'unusable' | 'triggers' | 'permission' | 'policy';
  /** Includes the table name and the remedy, with no trailing period. */
  reason: string;
  /** True if creating the functions and triggers again closes the gap. */
  needsRebuild?: true;
}

interface Facts {
  name: string;
  user: string;
  isAttached: boolean;
  hasHeirs: boolean;
  hasPolicy: boolean;
  foreign: string | null;
  events: string[];
  isAltered: boolean | null;
  isReplaced: boolean | null;
  /** The statements that enable triggers which are off, or which a subscription bypasses. */
  enabling: string | null;
  isDisabled: boolean | null;
  /** An owner of the trigger functions who lacks a permission. */
  lockedOut: string | null;
}

/** SQL that fingerprints the functions of a change list. The list's comment records the result when we create them. `stem` is SQL. */
export const sealOf = (stem: string): string => `(
  select sum(hashtext(concat(replace(prosrc, chr(13), ''), prosecdef, provolatile, ${readMark(stem)} is null)))::text
    from pg_proc p where ${isNoteOf(stem)})`;

const NEEDS = needsOf('changes_%s');

/** An SQL condition that is true if the owner of function `p` can use a table. `table` is SQL for its OID. */
const ownerMay = (table: string, privilege: string): string => `
  not exists (select from pg_class l where l.oid = ${table}
                 and (not has_table_privilege(proowner, l.oid, '${privilege}')
                      or relrowsecurity and (relforcerowsecurity or not pg_has_role(proowner, relowner, 'usage'))
                         and not (select rolsuper or rolbypassrls from pg_roles where oid = proowner)))`;

const FACTS = `
  select name, quote_ident(current_user) as user, own.stem is not null as "isAttached", events, parts.*,
         relkind = 'r' and exists (select from pg_inherits where inhparent = c.oid) as "hasHeirs", row_security_active(c.oid) as "hasPolicy",
         seal <> ${sealOf('own.stem')} as "isReplaced",
         (select min(proowner::regrole::text) from pg_proc p
           where ${isNoteOf('own.stem')} and not (
             has_schema_privilege(proowner, pronamespace, 'usage')
             and has_schema_privilege(proowner, c.relnamespace, 'usage') >= has_schema_privilege(c.relnamespace, 'usage')
             and ${NEEDS.tables.map(([table, privilege]) => ownerMay(ownTable(`format('${table}', own.stem)`), privilege)).join(' and ')}
             and not exists (select from pg_proc f where f.pronamespace = p.pronamespace and f.proname = any ('{${NEEDS.functions.join()}}')
                                and not has_function_privilege(p.proowner, f.oid, 'execute')))) as "lockedOut"
    from (select c.oid, relkind, relnamespace, format('%I.%I', nspname, relname) as name from pg_class c join pg_namespace n on n.oid = relnamespace
           where relname = any ((select $2::name[])::name[]) and relkind in ('r', 'p', 'f')
             and format('%I.%I', nspname, relname) in (select unnest((select $1::text[]))) offset 0) c,
         lateral (select min(stem) as stem, coalesce(array_agg(event), '{}') as events from ${OWN_TRIGGERS} where tgrelid = c.oid) own,
         substring(obj_description(${ownTable(`'changes_' || own.stem`)}, 'pg_class') from ', seal (.*)') seal,
         lateral (
           -- pg_partition_tree would wait for locked partitions.
           with recursive tree (id) as (
             select c.oid union select inhrelid from tree join pg_inherits on inhparent = id where c.relkind = 'p')
           select min(part) filter (where is_foreign) as foreign, bool_or(is_altered) as "isAltered", bool_or(is_disabled) as "isDisabled",
                  string_agg('alter table ' || part || ' ' || enabling, '; ' order by id) as enabling
             from tree, lateral (select format('%s.%I', relnamespace::regnamespace, relname) as part, relkind = 'f' as is_foreign
                                   from pg_class where oid = id offset 0) r, lateral (
                    select bool_or(tgqual is not null or cardinality(tgattr::int2[]) > 0 or tgconstraint <> 0
                                   or split_part(proname, '_', 2) || tgtype not in ('new5', 'new17', 'gone9', 'truncated34')) as is_altered,
                           bool_or(tgenabled in ('D', 'R')) as is_disabled,
                           string_agg(format('enable always trigger %I', tgname), ', ' order by tgname) filter (
                             where tgenabled in ('D', 'R')
                                or tgenabled = 'O' and exists (select from pg_subscription_rel where srrelid in (id, c.oid))) as enabling
                      from pg_trigger join pg_proc p on p.oid = tgfoid where tgrelid = id and ${isNoteOf('own.stem')}) triggers) parts`;

const attachCommand = (name: string): string => `attach DATABASE_URL ${asArgument(name)}`;

/**
 * Finds the first gap of each table that has one, by qualified name. A table need not be attached yet. Reads only the catalog, so it needs
 * no permissions and never waits for a lock. `command` returns the command that repairs a table.
 */
export async function findGaps(
  client: Database,
  names: readonly string[],
  command = attachCommand,
): Promise<Map<string, Gap>> {
  const gaps = new Map<string, Gap>();
  if (names.length === 0) return gaps;
  for (const facts of await askSource<Facts>(client, {
    ...preparedAs(client, 'find_gaps'),
    text: FACTS,
    values: [names, names.map(plainNameOf)],
  })) {
    const gap =
      gapOfTable(facts) ?? gapOfTriggers(facts, `order-ingestion ${command(facts.name)}`) ?? gapOfPolicy(facts);
    if (gap) gaps.set(facts.name, gap);
  }
  return gaps;
}

export const findGap = async (client: Database, name: string, command = attachCommand): Promise<Gap | undefined> =>
  (await findGaps(client, [name], command)).get(name);

function gapOfTable({ name, foreign, hasHeirs }: Facts): Gap | undefined {
  if (foreign !== null) {
    const what = foreign === name ? 'is a foreign table' : `has the foreign partition ${foreign}`;
    return {
      problem: 'unusable',
      reason: `${name} ${what}, whose rows change on another server. Copy it from that server`,
    };
  }
  if (!hasHeirs) return undefined;
  const reason = `Other tables inherit from ${name}, and neither its primary key nor its triggers cover their rows. Attach those tables instead`;
  return { problem: 'unusable', reason };
}

function gapOfTriggers({ name, events, lockedOut, enabling, ...facts }: Facts, command: string): Gap | undefined {
  if (!facts.isAttached) return undefined;
  const unrecorded = `Changes of ${name} are not recorded`;
  const because = (why: string, remedy = command): Gap => ({
    problem: 'triggers',
    reason: `${unrecorded}, because ${why}. Run: ${remedy}`,
  });
  // An operator may have disabled them on purpose, so this comes before the gaps that a source closes by itself.
  if (enabling !== null)
    return because(facts.isDisabled ? 'triggers are disabled' : 'a subscription bypasses its triggers', enabling);
  if (lockedOut !== null) {
    const reason = `${unrecorded}, because its triggers run as ${lockedOut}, who has lost permissions. ${AS_OWNER}${command}`;
    return { problem: 'permission', reason, needsRebuild: true };
  }
  if (facts.isReplaced) return { ...because('a function of its triggers was replaced or dropped'), needsRebuild: true };
  if (facts.isAltered || new Set(events).size < events.length)
    return { ...because('its triggers were altered'), needsRebuild: true };
  const missing = TRIGGERS.filter((one) => !events.includes(one));
  return missing.length > 0 ? because(`it has lost the trigger ${missing.join(', ')}`) : undefined;
}

function gapOfPolicy({ name, user, hasPolicy }: Facts): Gap | undefined {
  const reason =
    `Row-level security could hide rows of ${name} from user ${user}. If only the source uses this role, run: alter role ${user} bypassrls. ` +
    `That lifts all policies for the role, so otherwise give the source a new one: create role copier login bypassrls in role ${user} password 'PASSWORD'`;
  return hasPolicy ? { problem: 'policy', reason } : undefined;
}

const AS_OWNER = 'As an administrator, or as the owner of schema ingestion and its tables, run: ';

/** Finds out whether `ingestion.send` has lost access to the outbox. It then has to fail, because no snapshot can make up for a message. */
export async function findOutboxGap(client: Database): Promise<Gap | undefined> {
  const [found] = await askSource<{ owner: string; isForced: boolean }>(
    client,
    `select proowner::regrole::text as owner,
            (select relrowsecurity and relforcerowsecurity from pg_class where oid = ${ownTable(`'outbox'`)}) as "isForced" from pg_proc p
      where pronamespace = ${OUR_SCHEMA} and proname in ('send', 'complete_entry') and prosecdef and prosrc ~ 'send[.]kind|complete_entry[.]at'
        and not (has_schema_privilege(proowner, pronamespace, 'usage') and has_sequence_privilege(proowner, ${ownTable(`'outbox_n_seq'`)}, 'update')
                 and ${['select', 'insert', 'update'].map((privilege) => ownerMay(ownTable(`'outbox'`), privilege)).join(' and ')})`,
  );
  if (!found) return undefined;
  const start = `The application's writes with ingestion.send are failing, because it runs as ${found.owner}, who has lost permissions. ${AS_OWNER}`;
  return found.isForced
    ? { problem: 'policy', reason: `${start}alter table ingestion.outbox no force row level security` }
    : { problem: 'permission', reason: `${start}order-ingestion attach DATABASE_URL`, needsRebuild: true };
}
