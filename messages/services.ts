import { OBJECT, optional, rule } from '../runtime/arguments.ts';

/**
 * The objects of your application that handlers, steps and `store` get as `services`, such as a mailer. Provide them with the config's
 * function `services`, or with the option `services` of `startConsumer`, `tryKind` or `startForTest`.
 *
 * Declare their types once, next to your kinds: `declare module 'order-ingestion/client' { interface Services { mailer: Mailer } }`. You
 * can also use the module `'order-ingestion'`, but use the same one everywhere, because TypeScript does not merge the two.
 */
// oxlint-disable-next-line typescript/no-empty-object-type -- Applications add the members.
export interface Services {}

// `services` is optional until the application declares any, so that a context that a test builds by hand does not need it.
export type WithServices = keyof Services extends never
  ? {
      /** The objects of your application, such as a mailer. See {@link Services}. */
      services?: Services;
    }
  : {
      /** The objects of your application, such as a mailer. See {@link Services}. */
      services: Services;
    };

/** The argument of the config's function `services`. */
export interface ServicesContext {
  /**
   * Registers a function that closes a service. It runs when the consumer stops, after the handlers have ended, and also if the start
   * fails. The function that was registered last runs first. They all count toward `STOP_TIMEOUT`.
   */
  onStop: (close: () => unknown) => void;
}

/** The config's function `services`. It starts your application, and returns what handlers get as `context.services`. */
export type StartServices = (context: ServicesContext) => Services | Promise<Services>;

/** Names that `await`, loggers and test runners look up on any object. */
const PROBED = /^([^a-z]|(then|toJSON|length|asymmetricMatch|nodeType|tagName|hasAttribute)$)/i;

/** @internal Stands in if no services were provided, and throws when one is read. */
export const NO_SERVICES = new Proxy(Object.freeze({}), {
  get(target, name): unknown {
    if (typeof name === 'symbol' || name in target || PROBED.test(name)) return Reflect.get(target, name);
    throw new Error(
      `services.${name} is missing, because no services were provided. Add the function services to the config, or pass the option services to startConsumer, startForTest or tryKind`,
    );
  },
}) as Services;

/** @internal */
export const SERVICES = optional(rule('an object, such as { mailer }', OBJECT.accepts));
