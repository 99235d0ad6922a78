// Defines kinds with the options of all plugins. Senders load this file, so it must not import a plugin itself; see `adapt.ts`.
import { ANY_DATA } from '../../messages/data.ts';
import type { defineKind as defineCoreKind } from '../../messages/define-kind.ts';
import type { HttpRoute, Query, TableKind } from '../../messages/message-kind.ts';
import { copyOf as coreCopyOf } from '../../messages/source-table.ts';
import { ORDER_TYPE } from '../orders/message.ts';
import { defineKindWithQueue } from '../queues/kind.ts';
import { isSynchronous } from '../../runtime/options.ts';
import { isWebhook } from '../webhooks/hook.ts';
import { checkArguments, FUNCTION, OBJECT, rule, STRING } from '../../runtime/arguments.ts';

declare module '../../messages/message-kind.ts' {
  interface KindOptions {
    /** For the demonstration: the kind's rows are orders, so the dashboard shows products, revenue and a search for orders. */
    hasProducts?: true;
    /** Set by `copyOf` on a kind that copies a source table. */
    isCopy?: true;
  }

  interface HttpRoute {
    /** For the demonstration: sells the products from `offer` on the page `/shop`. The kind's `data` must accept that page's orders. */
    isShop?: true;
    /** For the demonstration: lists the products that can be ordered, for a `GET` request to the same path. */
    offer?: (query: Query) => Promise<Record<string, unknown>[]>;
    /** For the demonstration: returns a PDF for the customer, or undefined if there is none yet. The default file name is the job's ID. */
    document?: (messageId: string, query: Query) => Promise<{ name: string; pdf: Buffer } | Buffer | undefined>;
    /** For the demonstration: records a customer's cancellation, which the steps must check for. Resolves with false if it is too late. */
    cancel?: (messageId: string, query: Query) => Promise<boolean>;
    /** For the demonstration: takes the IDs of a customer's jobs, and resolves with those that the customer has asked to cancel. */
    cancelled?: (messageIds: readonly string[], query: Query) => Promise<string[]>;
  }
}

/** The `data` schema is optional for webhooks. */
const withData = (given: { data?: unknown; http?: Partial<HttpRoute> }) =>
  (isWebhook(given.http) ? { ...given, data: given.data ?? ANY_DATA } : given) as never;

/** `defineKind` skips falsy options, as in `check: isStrict && check`. */
const CALLBACK = rule(FUNCTION.expected, (value) => !value || FUNCTION.accepts(value));
const SCHEMA = rule('a schema, such as Type.Object({ ... })', (value) => !value || Object(value) === value);

/** Checks the options that `defineKind` itself uses. The config checks the others. */
function checkDefinition(definition: Record<string, unknown>): void {
  checkArguments('defineKind', { definition: [definition, OBJECT] });
  const { name, data, title, check, upgrade } = definition;
  checkArguments('defineKind', { 'definition.name': [name, STRING] });
  checkArguments(`kind "${String(name)}"`, {
    data: [data, SCHEMA],
    title: [title, CALLBACK],
    check: [check, CALLBACK],
    upgrade: [upgrade, CALLBACK],
  });
}

function checkLater(definition: { name: string; later?: unknown; from?: unknown; http?: HttpRoute }): void {
  const { name, later, from, http } = definition;
  if (later === undefined) return;
  if (!isSynchronous(later))
    throw new TypeError(`later of kind "${name}" must be a synchronous function, such as () => ({ delay: '1h' })`);
  if (from === undefined && !isWebhook(http))
    throw new TypeError(
      `kind "${name}" has later, which only applies to webhooks and queues. Remove it, and pass delay or at when you send a message`,
    );
}

export const defineKind = ((definition: never) => {
  checkDefinition(definition);
  checkLater(definition);
  return defineKindWithQueue(withData(definition));
}) as typeof defineCoreKind;

/**
 * Copies the rows of a source table to a table with the same columns in the destination. A row with the same key is replaced. Use the result
 * as the `kind` of a table in the config. That table also needs `deletes: 'follow'` or `deletes: 'keep'`.
 *
 * Values of every built-in type are copied exactly, whatever the settings of the two databases. A `money` value becomes a dead letter if the
 * destination's `lc_monetary` has too few decimal places. So does a `regclass`, `regconfig` or `regrole` that names an object which the
 * destination lacks. Create that object and redrive the row, or make the column `text`.
 *
 * A row that is already equal is not written, so it fires no trigger. The destination computes its own generated columns, and identity
 * columns get the values of the source.
 *
 * Foreign keys in the destination may cascade, form cycles or refer to their own table. Nothing cascades into a copy, because the deletion of
 * a parent waits for the source's changes to its children. If values outside the primary key can move between rows, a foreign key that
 * refers to them needs `no action`, or the change can become a dead letter.
 *
 * @example
 * ```ts
 * import { copyOf, defineConfig } from 'order-ingestion';
 *
 * export default defineConfig({
 *   sources: {
 *     app: {
 *       url: process.env.APP_DATABASE_URL,
 *       tables: {
 *         'public.users': {
 *           kind: copyOf({ create: true, except: ['password_hash'] }),
 *           deletes: 'follow',
 *         },
 *       },
 *     },
 *   },
 * });
 * ```
 */
export function copyOf(options: Parameters<typeof coreCopyOf>[0] = {}) {
  checkArguments('copyOf', { options: [options, OBJECT] });
  return (table: string): TableKind => {
    const kind = coreCopyOf(options)(table);
    // The name `order` is taken by a kind with its own message format, so a table named `order` gets a schema-qualified kind name.
    const isTaken = (options.name ?? '*') === '*' && kind.name === ORDER_TYPE;
    return { ...(isTaken ? coreCopyOf({ ...options, name: `public.${ORDER_TYPE}` })(table) : kind), isCopy: true };
  };
}
