import { checkConfig, type Config, type ConfigDefinition, type Source } from '../../config/define.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import type { ConfiguredSource, SourceTable } from '../../messages/source-table.ts';
import { entriesOf } from '../../messages/table-patterns.ts';
import { ORDER_TYPE } from '../orders/message.ts';
import { adaptKind } from './adapt.ts';
import { checkArguments, OBJECT } from '../../runtime/arguments.ts';

/**
 * Defines which kinds your project runs, and where. Export the result as the default of `ingestion.config.ts`, where the commands find it, or
 * pass it to {@link startConsumer}. If the definition is invalid, it throws a `ConfigurationError` that lists all mistakes.
 *
 * @example
 * ```ts
 * import { defineConfig } from 'order-ingestion';
 *
 * export default defineConfig({
 *   kinds: [welcome],
 *   broker: false,
 *   databaseUrl: process.env.DATABASE_URL,
 *   keep: { stored: '30d', discarded: '90d' },
 * });
 * ```
 */
export function defineConfig(definition: ConfigDefinition): Config {
  checkArguments('defineConfig', { definition: [definition, OBJECT] });
  const { kinds, sources } = definition;
  for (const [name, source] of Object.entries(sources ?? {}))
    checkArguments('defineConfig', { [`sources.${name}`]: [source, OBJECT] });
  return checkConfig(
    {
      ...definition,
      ...(Array.isArray(kinds) && { kinds: kinds.map(adaptIfKind) }),
      ...(sources && { sources: mapValues(sources, adaptSource) }),
    },
    faultsOfOrders,
  );
}

const mapValues = <Value>(all: Readonly<Record<string, Value>>, map: (value: Value) => Value): Record<string, Value> =>
  Object.fromEntries(Object.entries(all).map(([name, value]) => [name, map(value)]));

/** Tolerates a missing kind in a JavaScript config, so that `checkConfig` can report it. */
const adaptIfKind = (kind: AnyKind | undefined): AnyKind => (kind && adaptKind(kind)) as AnyKind;

const adaptSource = (source: Source): Source =>
  source.tables ? { ...source, tables: mapValues(source.tables, (given) => entriesOf(given).map(adaptTable)) } : source;

const adaptTable = ({ kind, ...table }: SourceTable): SourceTable => ({
  ...table,
  kind: typeof kind === 'function' ? (name) => adaptIfKind(kind(name)) : adaptIfKind(kind),
});

/** Validates the use of the built-in `order` kind. Sources with no `url` or `tables` require it, and all other sources must not use it. */
function faultsOfOrders(kinds: readonly AnyKind[], sources: Readonly<Record<string, ConfiguredSource>>): string[] {
  const isOrder = (kind: AnyKind | undefined) => kind?.name === ORDER_TYPE;
  const faults = Object.entries(sources).flatMap(([name, { attached }]) =>
    (attached?.tables ?? [])
      .filter(({ kind }) => isOrder(kind))
      .map(
        ({ table }) =>
          `sources.${name}.tables["${table}"]: messages of kind "${ORDER_TYPE}" have a format of their own. Use defineKind or copyOf`,
      ),
  );
  if (Object.values(sources).some(({ attached }) => !attached) && !kinds.some(isOrder))
    faults.push(
      `sources without tables publish messages of kind "${ORDER_TYPE}": import { order } from 'order-ingestion' and add it to kinds`,
    );
  return faults;
}
