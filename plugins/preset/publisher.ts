import { order } from '../orders/kind.ts';
import {
  createPublisher as create,
  type Publisher as CompletePublisher,
  type PublisherOptions,
} from '../../rabbitmq/app-publisher.ts';

/**
 * Methods that an object may leave out, but that callers need not check for. TypeScript does not add `undefined` to a member of a mapped
 * type that inherits its `?` and mentions `void`. The programs in `test/releases` fail if that changes.
 */
// eslint-disable-next-line @typescript-eslint/no-invalid-void-type -- see above
type Omissible<Methods> = { [Name in keyof Partial<Methods>]: Methods[Name] | (Methods[Name] & void) };

/** The result of `createPublisher`, or a stand-in for it. A stand-in only needs `cancel` and `runNow` if the code under test calls them. */
export interface Publisher
  extends Pick<CompletePublisher, 'send' | 'close'>, Omissible<Pick<CompletePublisher, 'cancel' | 'runNow'>> {}

/** Publishes messages of your application. Connects when the first one is sent. `url` can list the nodes of a cluster, separated by commas. */
export function createPublisher(url: string, { ...options }: PublisherOptions = {}): CompletePublisher {
  const publisher = create(url, options);
  return {
    ...publisher,
    async send(kind, data, sending) {
      // Consumers of orders would dead-letter the usual envelope.
      if (typeof kind === 'string' ? kind === order.name : (kind.read as unknown) === order.read)
        throw new TypeError('orders have a format of their own: see docs/orders/kind.md');
      return publisher.send(kind, data, sending);
    },
  };
}
