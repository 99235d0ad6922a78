import { OBJECT, optional, rule } from '../runtime/arguments.ts';

/**
 * The application's services, which handlers get as `context.services`. Declare yours once:
 * `declare module 'order-ingestion/client' { interface Services { mailer: Mailer } }`.
 */
// oxlint-disable-next-line typescript/no-empty-object-type -- Applications add the members.
export interface Services {}

/** `services` is optional until the application declares any, so that a context that a test builds by hand does not need it. */
export type WithServices = keyof Services extends never ? { services?: Services } : { services: Services };

export interface ServicesContext {
  /** Registers a function that runs when the consumer stops, after its handlers, or when the start fails. The last one runs first. */
  onStop: (close: () => unknown) => void;
}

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
