// Lets lanes survive a broker reconnect. If any connection is lost, all connections are replaced. In the meantime, handlers still finish
// and their attempts are settled. Only fetching and publishing are paused.
import { EventEmitter, once } from 'node:events';
import type { ConsumeMessage } from 'amqplib';
import { BrokerUnavailableError } from '../../rabbitmq/connection.ts';
import type { Subscription } from '../../rabbitmq/subscription.ts';
import { follow, pause } from '../../runtime/abort.ts';
import { type Claims, TIME_TO_CLAIM } from '../claims.ts';
import type { Broker } from './broker.ts';

/** A set of connections that are opened and closed together. */
export interface Connections {
  broker: Broker;
  /** Maps lane names to subscriptions. */
  subscriptions: ReadonlyMap<string, Subscription>;
  /** Aborted on the first error. After that, deliveries from these connections are no longer acknowledged. */
  lost: AbortController;
}

export type LaneSubscription = Pick<Subscription, 'next' | 'acknowledge' | 'fail' | 'cancel' | 'held'>;

/** Aborting `stop` cancels any wait for a reconnect. */
export function createLink(first: Connections, claims: Claims, stop: AbortSignal) {
  let current = first;
  const events = new EventEmitter().setMaxListeners(0);
  const returned = new WeakSet<object>();
  const isLost = (connections = current) => connections.lost.signal.aborted;

  function use(connections: Connections): void {
    const { subscriptions, lost } = connections;
    const onLost = () => {
      for (const subscription of subscriptions.values()) {
        for (const delivery of subscription.held()) returned.add(delivery);
        subscription.fail(lost.signal.reason as Error);
      }
      claims.onDisconnect(subscriptions.keys());
      events.emit('lost');
    };
    lost.signal.throwIfAborted();
    lost.signal.addEventListener('abort', onLost);
    current = connections;
    claims.onConnect();
    events.emit('connected');
  }
  use(first);

  /** Waits until the broker is connected again. Resolves with false if either abort signal fires first. */
  async function reconnected(cutOff: AbortSignal): Promise<boolean> {
    const { signal, release } = follow(stop, cutOff);
    while (isLost() && !signal.aborted) await once(events, 'connected', { signal }).catch(() => undefined);
    release();
    return !isLost();
  }

  const broker: Broker = {
    get url() {
      return current.broker.url;
    },
    get publishing() {
      return current.broker.publishing;
    },
    transport: first.broker.transport,
    publisherFor: (cutOff) => async (publications) => {
      while (publications.length > 0) {
        if (isLost() && !(await reconnected(cutOff)))
          throw new BrokerUnavailableError('stopped while the broker was unavailable');
        const used = current;
        try {
          await used.broker.publisherFor(cutOff)(publications);
          return;
        } catch (error) {
          if (!isLost(used)) throw error;
        }
      }
    },
  };

  function subscriptionOf(lane: string, onProgress: () => void): LaneSubscription {
    const failed = new AbortController();
    const open = () => (isLost() ? undefined : current.subscriptions.get(lane));
    const held = () => open()?.held() ?? [];
    let delayed = new WeakSet<ConsumeMessage>();

    /**
     * Pauses before processing redeliveries. Their previous consumer may only have lost its connection, and needs time to claim the
     * attempts that it is still running. One pause covers all redeliveries received so far. Newer deliveries wait too, to keep their order.
     */
    async function waitForClaims(deliveries: readonly ConsumeMessage[]): Promise<void> {
      const redeliveries = deliveries.filter(({ fields }) => fields.redelivered);
      if (redeliveries.length === 0) claims.onFirstDelivery(lane);
      if (redeliveries.every((delivery) => delayed.has(delivery))) return;
      delayed = new WeakSet(held());
      await pause(TIME_TO_CLAIM, stop);
    }

    return {
      async next(...wanted) {
        for (;;) {
          if (isLost()) await reconnected(failed.signal);
          failed.signal.throwIfAborted();
          if (stop.aborted) return [];
          const used = current;
          try {
            const deliveries = (await open()?.next(...wanted)) ?? [];
            await waitForClaims(deliveries);
            if (![used.lost.signal, failed.signal, stop].some(({ aborted }) => aborted)) return deliveries;
          } catch (error) {
            if (!failed.signal.aborted) used.lost.abort(error);
          }
        }
      },
      acknowledge(deliveries) {
        if (deliveries.length > 0) onProgress();
        try {
          // The subscription ignores deliveries that came from an earlier connection.
          open()?.acknowledge(deliveries);
        } catch (error) {
          current.lost.abort(error);
        }
      },
      fail(error) {
        failed.abort(error);
        open()?.fail(error);
      },
      cancel: () => open()?.cancel() ?? [],
      held,
    };
  }

  return {
    broker,
    subscriptionOf,
    /** Switches to new connections. Throws if they have already been lost. */
    use,
    isLost: () => isLost(),
    /** Whether a delivery was requeued because its connection was lost. */
    isReturned: (delivery: object): boolean => returned.has(delivery),
    onLost: (listener: () => void): void => void events.on('lost', listener),
  };
}
export type Link = ReturnType<typeof createLink>;
