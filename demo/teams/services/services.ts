// Three services of other teams. They only use RabbitMQ, and know nothing about the desk.

export interface Order {
  order_id: string;
  customer: string;
  amount: number;
  currency: string;
  address: { city: string; country: string; postal_code?: string };
}

export interface Event {
  key: string;
  tenant: string;
  order: Order;
}

export interface Service {
  /** The service consumes this queue, and its failures go to `QUEUE.dlq`. */
  queue: string;
  routingKeys: string[];
  /** Whether the service publishes a failed message with its error. Otherwise, it only rejects the message. */
  reportsErrors: boolean;
  /** The error with which every fourth message fails once, so that a retry succeeds. */
  outage: string;
  /** Throws if the event cannot be processed. `hasBugs` is true until the fix is deployed. */
  handle: (event: Event, hasBugs: boolean) => void;
}

export const CURRENCIES = ['EUR', 'USD', 'GBP', 'CHF'];

export const SERVICES: readonly Service[] = [
  {
    queue: 'billing',
    routingKeys: ['order.paid', 'order.refunded'],
    reportsErrors: false,
    outage: 'the ledger did not answer',
    handle({ key, tenant, order }, hasBugs) {
      // The producer is at fault here, so no fix of this service helps. The messages have to be corrected.
      if (!CURRENCIES.includes(order.currency)) throw new Error(`unknown currency ${order.currency}`);
      if (hasBugs && key === 'order.refunded' && tenant === 'acme') throw new Error('acme has no account for refunds');
    },
  },
  {
    queue: 'shipping',
    routingKeys: ['order.paid'],
    reportsErrors: true,
    outage: 'the carrier did not answer',
    handle({ order }, hasBugs) {
      if (hasBugs && order.address.postal_code === undefined) throw new TypeError('a label needs a postal code');
    },
  },
  {
    queue: 'mail',
    routingKeys: ['order.*'],
    reportsErrors: false,
    outage: 'the mail server did not answer',
    handle: () => undefined,
  },
];
