// Gives kinds the plugins that their options ask for. `defineKind` cannot do that, because bundlers would follow the plugins to the servers.
import type { Config } from '../../config/define.ts';
import { type AnyKind, KIND, type Kinds, kindsOf as coreKindsOf, mapKinds } from '../../messages/message-kind.ts';
import { ORDER_TYPE } from '../orders/message.ts';
import { orderSourcePlugin, ordersPlugin, shopPlugin } from '../orders/plugin.ts';
import { queuesPlugin } from '../queues/plugin.ts';
import { isWebhook } from '../webhooks/hook.ts';
import { webhooksPlugin } from '../webhooks/plugin.ts';
import { checkArguments } from '../../runtime/arguments.ts';

const BY_OPTION = [queuesPlugin, ordersPlugin, orderSourcePlugin, shopPlugin, webhooksPlugin];

/** Caches adapted kinds, because a config may list the same kind several times and kinds are compared by identity. */
const adapted = new WeakMap<AnyKind, AnyKind>();

/** Translates a kind's options into a sink and plugins. Returns the same object if nothing needs to change. */
export function adaptKind(kind: AnyKind): AnyKind {
  const { hasProducts, isCopy, http, plugins: given = [] } = kind;
  const hasShop = http?.isShop ?? http?.offer ?? http?.document ?? http?.cancel;
  const plugins = [
    ...(kind.reads ? [queuesPlugin] : []),
    ...given.filter(({ name }) => !BY_OPTION.some((own) => own.name === name)),
    ...(hasProducts ? [ordersPlugin] : []),
    ...(kind.name === ORDER_TYPE ? [orderSourcePlugin] : []),
    ...(hasShop ? [shopPlugin] : []),
    ...(isWebhook(http) ? [webhooksPlugin] : []),
  ];
  const hasPlugins = plugins.length === given.length && plugins.every((plugin) => given.includes(plugin));
  if (hasPlugins && (!isCopy || kind.sink === 'copy')) return kind;
  // Preserve the prototype, because the kind may be a class instance.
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

/** A program may have replaced the kinds that `defineConfig` has adapted. */
export const adaptConfig = (config: Config): Config => ({ ...config, kinds: adaptKinds(config.kinds) });

/**
 * Builds a map of kinds, which {@link runConsumer} accepts instead of a config. Throws a `TypeError` if a name is reserved or used twice.
 *
 * @example
 * ```ts
 * import { kindsOf, runConsumer } from 'order-ingestion';
 *
 * await runConsumer(process.env, kindsOf(welcome));
 * ```
 */
export function kindsOf(...kinds: readonly AnyKind[]): Kinds {
  for (const [n, kind] of kinds.entries()) checkArguments('kindsOf', { [`kinds[${n}]`]: [kind, KIND] });
  return coreKindsOf(...kinds.map(adaptKind));
}
