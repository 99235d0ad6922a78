import { queryOnce } from '../harness/query-once.ts';

/** A function or a view. Arguments and columns have the form `name type`. */
interface Entry {
  name: string;
  sort: 'function' | 'view';
  inputs: { text: string; type: string; preset: string | null }[];
  /** A function's result without the columns, such as `setof uuid`. */
  result: string;
  columns: string[];
}

const columnsOf = (relation: string) => `
  array(select attname || ' ' || format_type(atttypid, atttypmod) from pg_attribute
         where attrelid = ${relation} and attnum > 0 and not attisdropped order by attnum)`;

// Nobody can call the function of a trigger.
const ENTRIES = `
  select p.pronamespace::regnamespace || '.' || proname as name, 'function' as sort, inputs,
         case when prokind = 'p' then 'procedure' when proretset then 'setof ' else '' end || format_type(prorettype, null) as result,
         outputs || ${columnsOf('t.typrelid')} as columns
    from pg_proc p join pg_type t on t.oid = prorettype, lateral (
      select coalesce(jsonb_agg(jsonb_build_object('text', text, 'type', type, 'preset', pg_get_function_arg_default(p.oid, place::int))
                                order by place) filter (where mode in ('i', 'b', 'v')), '[]') as inputs,
             coalesce(array_agg(text order by place) filter (where mode in ('o', 'b', 't')), '{}') as outputs
        from unnest(coalesce(proallargtypes, proargtypes), proargnames, proargmodes) with ordinality a (id, name, given_mode, place),
             coalesce(given_mode, 'i') mode, format_type(id, null) type,
             concat_ws(' ', case mode when 'v' then 'variadic' end, nullif(name, ''), type) text
    ) arguments
   where p.pronamespace::regnamespace::text ~ '^ingestion' and prorettype not in ('trigger'::regtype, 'event_trigger'::regtype)
  union all
  select relnamespace::regnamespace || '.' || relname, 'view', '[]', '', ${columnsOf('c.oid')}
    from pg_class c where relnamespace::regnamespace::text ~ '^ingestion' and relkind in ('v', 'm')
   order by name, inputs`;

/** Returns the functions and views in our schemas. */
export const readInterface = (url: string): Promise<Entry[]> => queryOnce<Entry>(url, ENTRIES);

/** Describes everything that breaks a call or a query that was written for `released`. */
export const findBreaks = (released: readonly Entry[], current: readonly Entry[]): string[] =>
  released.flatMap((old) => {
    const title = old.sort === 'view' ? old.name : `${old.name}(${old.inputs.map(({ type }) => type).join(', ')})`;
    const namesakes = current.filter(({ name, sort }) => name === old.name && sort === old.sort);
    const [now, another] = namesakes.filter((entry) => takesArgumentsOf(old, entry));
    if (!now) return [`${title} ${namesakes.length === 0 ? 'is gone' : 'takes other arguments'}`];
    return another ? [`${title} is ambiguous`] : changesOf(old, now).map((change) => `${title} ${change}`);
  });

const takesArgumentsOf = (old: Entry, { inputs }: Entry): boolean =>
  old.inputs.every(({ type }, at) => inputs[at]?.type === type) &&
  inputs.slice(old.inputs.length).every(({ preset }) => preset !== null);

/** Callers may use names or positions, so new arguments and columns have to come last. */
function changesOf(old: Entry, now: Entry): string[] {
  const kept = old.columns.filter((column) => now.columns.includes(column));
  const isMoved = kept.length === old.columns.length && kept.some((column, at) => now.columns[at] !== column);
  return [
    ...old.inputs.flatMap(({ text, preset }, at) => {
      if (now.inputs[at]?.text !== text) return [`has lost the argument ${text}`];
      return preset === null || now.inputs[at].preset === preset ? [] : [`has lost the default of ${text}`];
    }),
    ...(now.result === old.result ? [] : [`no longer returns ${old.result}`]),
    ...old.columns.filter((column) => !kept.includes(column)).map((column) => `has lost the column ${column}`),
    ...(isMoved ? ['has its columns in other positions'] : []),
  ];
}
