/** The consumer and the source that the benchmarks of groups and of sizing measure. The group of an order is its `system`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { copyOf, defineConfig, defineKind, runConsumer, runSource, type Static, Type } from '../../index.ts';

const { env } = process;

const Order = Type.Object({
  system: Type.String(),
  id: Type.Integer(),
  product: Type.String(),
  price: Type.Number(),
  security_check: Type.Boolean(),
  created_at: Type.String(),
  succeeds_at: Type.Integer(),
});
type Order = Static<typeof Order>;

const stored = {
  data: Order,
  handle: (order: Order) => order,
  table: 'orders',
  columns: ['system', 'id', 'product', 'price', 'security_check', 'created_at', 'succeeds_at'] as const,
  hasNoMessageId: true as const,
};
const group = ({ system }: Order) => system;
/** At most 1,000 messages per second, so that a backlog lasts. */
const slow = { ...stored, group, handle: (order: Order) => sleep(10, order), lane: { concurrency: 10 } };

const KINDS = [
  defineKind({ ...stored, name: 'plain' }),
  defineKind({ ...stored, name: 'ordered', group, ordered: true }),
  defineKind({ ...stored, name: 'titled', title: ({ product, system }) => `${product} for ${system}` }),
  defineKind({
    name: 'failing',
    data: Order,
    handle: ({ id }) => Promise.reject(new Error(`the provider has answered request ${id} with status 503`)),
  }),
  defineKind({ ...slow, name: 'slow' }),
  defineKind({ ...slow, name: 'slow_ordered', ordered: true }),
  defineKind({
    name: 'call',
    data: Order,
    handle: async (_, { signal }) => (await fetch(env.PROVIDER_URL ?? '', { signal })).text(),
    lane: { total: { rate: '10/s' } },
  }),
];

const [role, ...names] = process.argv.slice(2);
const kinds = KINDS.filter(({ name }) => names.includes(name));
const tables = names.includes('orders') ? { 'public.orders': { kind: copyOf(), deletes: 'keep' as const } } : {};
const config = defineConfig({ kinds, sources: { shop: { url: env.SOURCE_DATABASE_URL, tables } } });
await (role === 'source' ? runSource : runConsumer)(env, config);
