// Written for release 1.1.0. Never adapt it to a later one.
import assert from 'node:assert/strict';
import {
  defineConfig,
  defineKind,
  Ended,
  InvalidMessageError,
  kindsOf,
  notYet,
  order,
  orderRow,
  runConsumer,
  runStorefront,
  Type,
} from 'order-ingestion';
import type { AttemptContext, Config, Handler, Kind, OrderMessage, Static, Step } from 'order-ingestion';

const Reading = Type.Object({ sensor: Type.String(), celsius: Type.Number() });
const measure: Step<Static<typeof Reading>> = (data, { attempt }) => (attempt > 1 ? notYet : new Ended(data));
const reading = defineKind({
  name: 'reading',
  data: Reading,
  title: ({ sensor }) => sensor,
  table: 'readings',
  columns: ['sensor', 'celsius'],
  check: ({ celsius }) => {
    if (celsius < -273.15) throw new InvalidMessageError('too cold');
  },
  steps: { measure },
  http: { path: '/readings', role: 'anyone', answer: 'Thank you' },
});
const handle: Handler<OrderMessage> = (message) => ({ ...orderRow(message), security_check: true });
const config = defineConfig({
  kinds: [{ ...order, handle }, reading],
  settings: { MAX_ATTEMPTS: 3, STOREFRONT_MAX_CLIENTS: 10 },
});
const kinds: Kind<unknown>[] = [...config.kinds.values()];
assert.deepEqual(
  kinds.map(({ name }) => name),
  ['order', 'reading'],
);
assert.equal(kindsOf(order, reading).get('reading')?.columns.join(), 'sensor,celsius');

const messageId = '0190a5b4-6a0e-5c3e-9d1f-2b7c3f1e4a55';
const context: AttemptContext = {
  messageId,
  attempt: 1,
  results: {},
  query: async () => [],
  signal: new AbortController().signal,
};
const data = { sensor: 'cellar', celsius: 11.5 };
assert.deepEqual(await reading.handle(reading.read({ message_id: messageId, data }), context), data);

export const run = (given: Config = config) =>
  Promise.all([runConsumer(process.env, given.kinds), runStorefront(process.env, given)]);
