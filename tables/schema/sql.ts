// Renders parts of a description as SQL. Built-in types use their familiar names, because operators read these statements.
import pg from 'pg';
import type { Collation, DataType, Named } from '../../messages/description.ts';
import { type Addition, builtInName, isString, isTime, withoutDomains } from './types.ts';

export const quote = (name: string): string => pg.escapeIdentifier(name);
export const literal = (text: string): string => pg.escapeLiteral(text).trim();

export const nameSql = ({ schema, name }: Named): string => `${quote(schema)}.${quote(name)}`;

const USUAL_NAMES = new Map([
  ...Object.entries({ int2: 'smallint', int4: 'integer', int8: 'bigint', bool: 'boolean' }),
  ...Object.entries({ float4: 'real', float8: 'double precision' }),
  ...'text varchar bpchar numeric money bytea uuid json jsonb date time timetz timestamp timestamptz interval inet'
    .split(' ')
    .map((name) => [name, name] as const),
]);

export function typeSql(type: DataType): string {
  if (type.is === 'array') return `${typeSql(type.of)}[]`;
  if (type.is !== 'base') return nameSql(type);
  const name = USUAL_NAMES.get(builtInName(type)) ?? nameSql(type);
  return type.modifiers.length > 0 ? `${name}(${type.modifiers.join(', ')})` : name;
}

/** Domains are created without constraints, because the source already enforces them and may relax them later. */
export function createTypeSql(type: Exclude<DataType, { is: 'base' | 'array' }>): string {
  const name = nameSql(type);
  if (type.is === 'enum') return `create type ${name} as enum (${type.labels.map(literal).join(', ')})`;
  if (type.is === 'composite')
    return `create type ${name} as (${type.fields.map((field) => `${quote(field.name)} ${typeSql(field.type)}`).join(', ')})`;
  return type.is === 'domain'
    ? `create domain ${name} as ${typeSql(type.of)}`
    : `create type ${name} as range (subtype = ${typeSql(type.of)})`;
}

export function createCollationSql(name: Named, definition: NonNullable<Collation['definition']>): string {
  const { provider, locale, isDeterministic } = definition;
  return `create collation ${nameSql(name)} (provider = ${provider}, locale = ${literal(locale)}, deterministic = ${String(isDeterministic)})`;
}

export function additionSql(addition: Addition): string {
  const start = `alter type ${nameSql(addition.type)}`;
  if ('field' in addition) return `${start} add attribute ${quote(addition.field)} ${typeSql(addition.of)}`;
  const { label, place } = addition;
  return `${start} add value if not exists ${literal(label)}${place ? ` ${place.side} ${literal(place.label)}` : ''}`;
}

/**
 * Builds the `alter table` clause for a column type change. Values are converted via text, as if the source had resent them, because rows
 * with unchanged text are not written again. Uses a direct cast where that is equivalent, since it often avoids a table rewrite.
 */
export function retypeSql(column: string, from: DataType, to: DataType, collate = ''): string {
  const name = quote(column);
  const start = `alter column ${name} type ${typeSql(to)}${collate}`;
  const old = withoutDomains(from);
  const isExactNumber = (type: DataType) => /^(int\d|numeric)$/.test(builtInName(type));
  if ([isString, isTime, isExactNumber].some((isOfFamily) => isOfFamily(from) && isOfFamily(to))) return start;
  const isMoney = builtInName(old.is === 'array' ? old.of : old) === 'money';
  const amount = isMoney ? `::numeric${old.is === 'array' ? '[]' : ''}` : '';
  return `${start} using ${name}${amount}::text${builtInName(to) === 'text' ? '' : `::${typeSql(to)}`}`;
}
