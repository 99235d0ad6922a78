import type { TProperties } from 'typebox';
import { ConfigurationError } from '../runtime/configuration.ts';
import type { AnyKind, HttpRoute, Kinds } from './message-kind.ts';

declare module './message-kind.ts' {
  interface KindOptions {
    /** @internal The features that come with the kind. */
    plugins?: readonly Plugin[];
  }
}

/**
 * A feature that is not part of the core. A kind brings its plugins, so a copy such as `{ ...kind, handle }` keeps them. Each process adds
 * its members with `declare module`, and loads only its own part. The package does not export this type yet.
 */
export interface Plugin {
  name: string;
  /** The schemas of its settings, which `start` and `doctor` check. */
  settings?: TProperties;
  /** The options that the plugin adds to `http` of its kinds. */
  routeOptions?: readonly string[];
  /** Set if the plugin serves `http` of its kinds itself. These routes are public, and are also served on the intake port. */
  servesRoutes?: true;
  /** Set if the plugin needs the messages of its kinds for as long as their rows exist, so retention deletes only their history. */
  keepsMessages?: true;
  /** Finds mistakes that only keep the web process from starting, such as a missing secret that no other process needs. */
  webFaults?: (kinds: Kinds) => string[];
  /** Finds names in a config that collide with ours. They prevent startup, because we would otherwise use another program's queues or exchanges. */
  brokerFaults?: (kinds: Kinds, rabbitmq: OwnBroker) => string[];
  /** Finds mistakes in a config that concern several of its kinds. */
  faults?: (kinds: Kinds) => string[];
  /** @internal Prepares the private broker of `startForTest` for one of its kinds. Resolves with a kind that uses no other server. */
  forTest?: (kind: AnyKind, rabbitmqUrl: string) => Promise<AnyKind>;
  /** Implements the sources that have no `tables` in the config. It publishes the kind that declares the plugin. */
  source?: PluginSource;
}

/** The settings that say which exchanges and queues are ours. */
export interface OwnBroker {
  url: string;
  prefix: string;
}

/** A source with its own database, at `SOURCE_DATABASE_URL`. */
export interface PluginSource {
  /** The names of its tables, with their schema. */
  tables: readonly string[];
}

/** The plugins of all kinds, each of them once. */
export const pluginsOf = (kinds: Kinds): Plugin[] => [
  ...new Map([...kinds.values()].flatMap(({ plugins = [] }) => plugins.map((one) => [one.name, one]))).values(),
];

export const pluginSourceOf = (kinds: Kinds): PluginSource | undefined =>
  pluginsOf(kinds).find(({ source }) => source)?.source;

export const settingsOfPlugins = (kinds: Kinds): TProperties =>
  Object.fromEntries(pluginsOf(kinds).flatMap(({ settings = {} }) => Object.entries(settings)));

/** The route of a kind, unless a plugin serves it. */
export const ordinaryRouteOf = ({ http, plugins = [] }: AnyKind): HttpRoute | undefined =>
  plugins.some(({ servesRoutes }) => servesRoutes) ? undefined : http;

export const webFaultsOf = (kinds: Kinds): string[] =>
  pluginsOf(kinds).flatMap(({ webFaults }) => webFaults?.(kinds) ?? []);

function refuse(faults: readonly string[]): void {
  if (faults.length > 0) throw new ConfigurationError(faults.join('\n'));
}

/** Throws a `ConfigurationError` if a web process cannot start with these kinds. */
export const checkForWeb = (kinds: Kinds): void => refuse(webFaultsOf(kinds));

/** Throws a `ConfigurationError` if our exchanges and queues must not be declared. Call it before connecting to any server. */
export const checkForBroker = (kinds: Kinds, rabbitmq: OwnBroker): void =>
  refuse(pluginsOf(kinds).flatMap(({ brokerFaults }) => brokerFaults?.(kinds, rabbitmq) ?? []));
