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
 * A feature outside the core. Plugins are attached to kinds, so they survive a spread such as `{ ...kind, handle }`. Each process augments
 * this interface with `declare module` and loads only its own part. Not yet exported from the package.
 */
export interface Plugin {
  name: string;
  /** Schemas for the plugin's settings, which `start` and `doctor` validate. */
  settings?: TProperties;
  /** Extra `http` options that the plugin's kinds accept. */
  routeOptions?: readonly string[];
  /** Set if the plugin serves its kinds' `http` routes itself. These routes are public and also available on the intake port. */
  servesRoutes?: true;
  /** Set if retention must not delete stored messages, for example because the plugin joins its rows with them. Their history still expires. */
  keepsMessages?: true;
  /** Returns errors that are fatal only to the web process, such as a missing secret that no other process needs. */
  webFaults?: (kinds: Kinds) => string[];
  /** Reports other programs' queues and exchanges in the config whose names collide with ours. Startup then fails, so we never take them over. */
  brokerFaults?: (kinds: Kinds, rabbitmq: OwnBroker) => string[];
  /** Returns config errors that involve more than one kind. */
  faults?: (kinds: Kinds) => string[];
  /** @internal Sets up the `startForTest` broker for a kind. Resolves with a version of the kind that uses only that broker. */
  forTest?: (kind: AnyKind, rabbitmqUrl: string) => Promise<AnyKind>;
  /** Implements sources configured without `tables`. Their messages belong to the kind that declares this plugin. */
  source?: PluginSource;
}

/** The settings that identify our own exchanges and queues. */
export interface OwnBroker {
  url: string;
  prefix: string;
}

/** A source with its own database, at `SOURCE_DATABASE_URL`. */
export interface PluginSource {
  /** Schema-qualified table names. */
  tables: readonly string[];
}

/** Returns the plugins from all kinds, deduplicated by name. */
export const pluginsOf = (kinds: Kinds): Plugin[] => [
  ...new Map([...kinds.values()].flatMap(({ plugins = [] }) => plugins.map((one) => [one.name, one]))).values(),
];

export const pluginSourceOf = (kinds: Kinds): PluginSource | undefined =>
  pluginsOf(kinds).find(({ source }) => source)?.source;

export const settingsOfPlugins = (kinds: Kinds): TProperties =>
  Object.fromEntries(pluginsOf(kinds).flatMap(({ settings = {} }) => Object.entries(settings)));

/** Returns the kind's HTTP route, or undefined if a plugin serves it. */
export const ordinaryRouteOf = ({ http, plugins = [] }: AnyKind): HttpRoute | undefined =>
  plugins.some(({ servesRoutes }) => servesRoutes) ? undefined : http;

export const webFaultsOf = (kinds: Kinds): string[] =>
  pluginsOf(kinds).flatMap(({ webFaults }) => webFaults?.(kinds) ?? []);

function refuse(faults: readonly string[]): void {
  if (faults.length > 0) throw new ConfigurationError(faults.join('\n'));
}

/** Throws a `ConfigurationError` if a web process cannot start with these kinds. */
export const checkForWeb = (kinds: Kinds): void => refuse(webFaultsOf(kinds));

/** Throws a `ConfigurationError` if it is unsafe to declare our exchanges and queues. Call this before connecting to any server. */
export const checkForBroker = (kinds: Kinds, rabbitmq: OwnBroker): void =>
  refuse(pluginsOf(kinds).flatMap(({ brokerFaults }) => brokerFaults?.(kinds, rabbitmq) ?? []));
