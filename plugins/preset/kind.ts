// Releases up to 1.2.0 had flags where the core now has sinks and plugins. The flags keep working, because this folder translates them.
import { ANY_DATA } from '../../messages/data.ts';
import type { defineKind as defineCoreKind } from '../../messages/define-kind.ts';
import {
  type AnyKind,
  type HttpRoute,
  type Kinds,
  kindsOf as coreKindsOf,
  mapKinds,
  type Query,
  type TableKind,
} from '../../messages/message-kind.ts';
import { copyOf as coreCopyOf } from '../../messages/source-table.ts';
import { ORDER_TYPE } from '../orders/message.ts';
import { orderSourcePlugin, ordersPlugin, shopPlugin } from '../orders/plugin.ts';
import { defineKindWithQueue } from '../queues/kind.ts';
import { isSynchronous } from '../../runtime/options.ts';
import { isWebhook, webhooksPlugin } from '../webhooks/plugin.ts';
import type { KindsOf } from './types.ts';

declare module '../../messages/message-kind.ts' {
  interface KindOptions {
    /**
     * Set if the kind's rows are orders, and its `schema` also counts products and their sales, as that of the kind `order` does. The live page
     * then shows products and revenue, and searches in orders.
     */
    hasProducts?: true;
    /** Set by `copyOf` on a kind that copies a source table. */
    isCopy?: true;
  }

  interface HttpRoute {
    /** The page `/shop` sells what `offer` returns. `data` has to accept its orders, as the kind `purchase` does. */
    isShop?: true;
    /** The products that can be ordered. `GET` on the same path returns them. */
    offer?: (query: Query) => Promise<Record<string, unknown>[]>;
    /** A PDF for the customer who sent the message. Undefined if there is none yet. Without a name, it is named after the message. */
    document?: (messageId: string, query: Query) => Promise<{ name: string; pdf: Buffer } | Buffer | undefined>;
    /** Records that the customer canceled the message, which its steps have to check. Resolves with false if it is too late. */
    cancel?: (messageId: string, query: Query) => Promise<boolean>;
  }
}

/** The earlier name of `HttpRoute`. */
export type HttpEntrance = HttpRoute;

/** Adapting a kind twice must return the same object, because a config may list it several times and compares kinds by identity. */
const adapted = new WeakMap<AnyKind, AnyKind>();

/** Gives a kind the sink and the plugins that its flags stand for. Returns the same object if it already has them. */
export function adaptKind(kind: AnyKind): AnyKind {
  const { hasProducts, isCopy, http, plugins: given = [] } = kind;
  const hasShop = http?.isShop ?? http?.offer ?? http?.document ?? http?.cancel;
  const plugins = [
    ...given.filter(
      ({ name }) => ![ordersPlugin, orderSourcePlugin, shopPlugin, webhooksPlugin].some((own) => own.name === name),
    ),
    ...(hasProducts ? [ordersPlugin] : []),
    ...(kind.name === ORDER_TYPE ? [orderSourcePlugin] : []),
    ...(hasShop ? [shopPlugin] : []),
    ...(isWebhook(http) ? [webhooksPlugin] : []),
  ];
  const hasPlugins = plugins.length === given.length && plugins.every((plugin) => given.includes(plugin));
  if (hasPlugins && (!isCopy || kind.sink === 'copy')) return kind;
  // A kind may be an instance of a class, so its copy keeps the prototype.
  const result =
    adapted.get(kind) ??
    Object.assign(Object.create(Object.getPrototypeOf(kind) as object) as AnyKind, kind, {
      plugins,
      ...(isCopy && { sink: 'copy', verbatim: true }),
    });
  adapted.set(kind, result);
  return result;
}

export const adaptKinds = (kinds: Kinds): Kinds => mapKinds(kinds, adaptKind);

/** Lists kinds for `runConsumer`. Throws a `TypeError` for a reserved or duplicate name. */
export const kindsOf = <Given extends readonly AnyKind[]>(...kinds: Given): KindsOf<Given[number]> =>
  coreKindsOf(...kinds.map(adaptKind)) as KindsOf<Given[number]>;

/** A webhook may leave out its schema. */
const withData = (given: { data?: unknown; http?: Partial<HttpRoute> }) =>
  (isWebhook(given.http) ? { ...given, data: given.data ?? ANY_DATA } : given) as never;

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
  checkLater(definition);
  return adaptKind(defineKindWithQueue(withData(definition)));
}) as typeof defineCoreKind;

/**
 * Copies the rows of a source table to a table with the same columns. A row with the same primary key is replaced. Use it as the `kind` of a
 * table in the config.
 */
export const copyOf =
  (options: Parameters<typeof coreCopyOf>[0] = {}) =>
  (table: string): TableKind => {
    const kind = coreCopyOf(options)(table);
    // The kind `order` has its own message format, so a table with that name keeps its schema.
    const isTaken = (options.name ?? '*') === '*' && kind.name === ORDER_TYPE;
    return { ...(isTaken ? coreCopyOf({ ...options, name: `public.${ORDER_TYPE}` })(table) : kind), isCopy: true };
  };
