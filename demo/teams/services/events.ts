// The events that `make sample-desk` publishes. Apart from their IDs, they are the same each time.
import { randomUUID } from 'node:crypto';
import { CURRENCIES, type Event, type Order } from './services.ts';

const EVENTS = 120;
const TENANTS = ['acme', 'globex', 'initech'];

/** Hong Kong and Dubai have no postal codes. */
const ADDRESSES: readonly Order['address'][] = [
  { city: 'Lisbon', country: 'PT', postal_code: '1100-148' },
  { city: 'New York', country: 'US', postal_code: '10001' },
  { city: 'London', country: 'GB', postal_code: 'EC1A 1BB' },
  { city: 'Hong Kong', country: 'HK' },
  { city: 'Zurich', country: 'CH', postal_code: '8001' },
  { city: 'São Paulo', country: 'BR', postal_code: '01310-100' },
  { city: 'Dubai', country: 'AE' },
];

/** Steps through a list in turn. The lengths of the lists have no common divisor, so the fields vary independently. */
const inTurn = <Item>(items: readonly Item[], n: number): Item => items[n % items.length] as Item;

function eventOf(n: number): Event {
  const isRefund = n % 11 < 3;
  return {
    key: isRefund ? 'order.refunded' : 'order.paid',
    tenant: inTurn(TENANTS, n),
    order: {
      order_id: randomUUID(),
      customer: `customer-${100 + ((n * 37) % 89)}`,
      amount: (500 + ((n * 7_919) % 20_000)) / 100,
      // The producer writes SFR for some payments in Swiss francs.
      currency: inTurn([...CURRENCIES, isRefund ? 'CHF' : 'SFR'], n),
      address: inTurn(ADDRESSES, n),
    },
  };
}

export const sampleEvents = (): Event[] => Array.from({ length: EVENTS }, (_, n) => eventOf(n));
