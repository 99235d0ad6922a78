// Runs the config's function `services`, which starts the application whose services the handlers use.
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Around } from '../messages/around.ts';
import type { Kinds } from '../messages/message-kind.ts';
import { NO_SERVICES, type Services, type StartServices } from '../messages/services.ts';
import { unlessAborted } from '../runtime/abort.ts';
import { sharedByCopies } from '../runtime/copies.ts';
import type { ConsumerHandle } from '../runtime/embedded.ts';
import { reasonOf } from '../runtime/errors.ts';
import { createClosers, type Host } from '../runtime/lifecycle.ts';

/** The options that connect a consumer to an application. */
export interface Application {
  services?: Services | StartServices | undefined;
  around?: Around | undefined;
}

/** A consumer that has started an application. */
interface Owner {
  kinds: Kinds;
  handle: ConsumerHandle;
}

/** The set is global, because the application may load another copy of this package. */
const owners = sharedByCopies('owners of services', new Set<AsyncLocalStorage<Owner>>());

/** Resolves with the services, or with undefined if `stop` is aborted first. Registers its closer before it returns. */
export async function openServices(
  given: Application['services'],
  { closers, logger, stop, ...owner }: Owner & Pick<Host, 'closers' | 'logger'> & { stop: AbortSignal },
): Promise<Services | undefined> {
  if (typeof given !== 'function') return given ?? NO_SERVICES;
  const own = createClosers(logger);
  const scope = new AsyncLocalStorage<Owner>();
  owners.add(scope);
  let isClosed = false;
  const onStop = (close: unknown) => {
    if (typeof close !== 'function') throw new TypeError('onStop takes a function, such as () => app.close()');
    own.push('a service', close as () => unknown);
    // An aborted start continues in the background. The closers log their errors.
    if (isClosed) own.closeAll().catch(() => undefined);
  };
  const starting = scope.run(owner, async () => {
    const services: unknown = await (given as StartServices)({ onStop });
    if (typeof services === 'object' && services !== null) return services;
    throw new TypeError('it must return an object, such as { mailer }');
  });
  closers.push('services', () => {
    isClosed = true;
    const forget = () => {
      owners.delete(scope);
      scope.disable();
    };
    starting.then(forget, forget);
    return own.closeAll();
  });
  try {
    return await unlessAborted(starting, stop);
  } catch (cause) {
    if (stop.aborted) return undefined;
    throw new Error(`the config's function services failed: ${reasonOf(cause)}`, { cause });
  }
}

/** If a consumer of these kinds has started the calling code through `services`, returns that consumer. */
export const findOwner = (kinds: Kinds): ConsumerHandle | undefined =>
  [...owners]
    .map((scope) => scope.getStore())
    .find((owner) => owner && [...kinds.keys()].every((name) => owner.kinds.has(name)))?.handle;
