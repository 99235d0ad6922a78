// Decides what `init --from` writes and suggests.
import type { ListedTable } from '../../tables/capture/listing.ts';
import { looksSecret } from '../../messages/secret-names.ts';
import { copyOf } from '../../messages/source-table.ts';
import { plainNameOf } from '../../messages/table-names.ts';

const OPTIONS = "create: true, record: 'failures'";

/** Names already taken by our processes, servers or settings. */
const RESERVED = /^(source|destination|endput|web|storefront|consumer(_\d+)?|rabbitmq|attempt_log|kafka_relay)$/;

export function sourceNameOf(database: string): string {
  const name = database
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, '_')
    .replaceAll(/^[^a-z]+|_$/g, '');
  return RESERVED.test(name) ? `${name}_db` : name || 'app';
}

export const isReservedName = (source: string): boolean => RESERVED.test(source);

export const variableOf = (source: string): string => `${source.toUpperCase()}_DATABASE_URL`;

/** Extracts the schema from a qualified table name, preserving any SQL quoting. */
export const schemaOf = (table: string): string => /^("(?:[^"]|"")*"|[^.]*)\./s.exec(table)?.[1] ?? '';

/** Formats a string as a TypeScript literal. */
const literal = (text: string): string =>
  `'${JSON.stringify(text).slice(1, -1).replaceAll('\\"', '"').replaceAll("'", "\\'")}'`;

/** Generates one `tables` entry for the config. */
export const entryOf = (name: string, except: readonly string[] = []): string => {
  const more = except.length > 0 ? `, except: [${except.map(literal).join(', ')}]` : '';
  return `${literal(name)}: { kind: copyOf({ ${OPTIONS}${more} }), deletes: 'follow' },`;
};

export const exclusionOf = (name: string): string => `${literal(name)}: [],`;

/** Marks a table as unusable if its kind name would collide with an earlier table's, as with `"a b"` and `a_b`. */
export function withNameConflicts(tables: readonly ListedTable[]): ListedTable[] {
  const owners = new Map<string, string>();
  return tables.map((table) => {
    if (table.obstacle) return table;
    const { name } = copyOf()(table.name);
    const owner = owners.get(name);
    owners.set(name, owner ?? table.name);
    if (owner === undefined) return table;
    const reason = `${table.name} would get the same kind as ${owner}. Attach it, and give it copyOf({ name: '...', create: true })`;
    return { ...table, obstacle: { problem: 'unusable', reason } };
  });
}

/** Generates a config with one pattern per schema that has tables to copy. Tables that cannot be copied are explicitly excluded. */
export function configOf(source: string, tables: readonly ListedTable[]): string {
  const schemas = new Set(tables.flatMap(({ name, obstacle }) => (obstacle ? [] : schemaOf(name))));
  const lines = [
    ...[...schemas].map((schema) => entryOf(`${schema}.*`)),
    ...tables.flatMap(({ name, obstacle }) =>
      obstacle && schemas.has(schemaOf(name))
        ? [`// ${obstacle.reason.replaceAll(/\s/g, ' ')}`, exclusionOf(name)]
        : [],
    ),
  ];
  const harmless = tables.flatMap(({ name, columns, obstacle }) =>
    obstacle && schemas.has(schemaOf(name)) && ![plainNameOf(name), ...columns].some(looksSecret)
      ? literal(`* from ${name}`)
      : [],
  );
  const allow = `
      // These tables cannot be copied, but are not hidden, so other tables may have their data.
      allow: [${harmless.join(', ')}],`;
  return `import { copyOf, defineConfig } from 'order-ingestion';

export default defineConfig({
  sources: {
    ${source}: {
      url: process.env.${variableOf(source)},${harmless.length > 0 ? allow : ''}
      tables: {
${lines.map((line) => `        ${line}\n`).join('')}      },
    },
  },
  keep: { stored: '30d', discarded: '90d' },
});
`;
}
