/** A kind that keeps a table and a simulated search index equal to the source table `items`. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  defineKind,
  type HandlerContext,
  InvalidMessageError,
  type Static,
  type StoreContext,
  Type,
  Unavailable,
} from 'order-ingestion';
import type { RowWrite } from '../checker/stored.ts';
import { limitOf, RETRIES } from './kinds.ts';
import { isAllowed, reporting, writeToIndex } from './reports.ts';

export const MIRROR_RULES = { total: { concurrency: 4, perSecond: 10 } };
/** The index of this tenant is unavailable until the test allows it. */
export const OFFLINE = 'offline';

const Item = Type.Object({
  tenant: Type.String(),
  name: Type.String(),
  revision: Type.Integer(),
  behavior: Type.Enum(['succeeds', 'is slow', 'fails once', 'is invalid']),
});
export type Item = Static<typeof Item>;

const index = (
  tenant: string,
  write: RowWrite,
  behavior: Item['behavior'],
  { messageId, attempt, signal }: HandlerContext,
) =>
  reporting({ name: write.name, lane: 'mirror', group: tenant, messageId }, async () => {
    if (tenant === OFFLINE && !isAllowed(OFFLINE))
      throw new Unavailable(write.revision === null ? 'deleting' : 'indexing', { scope: 'group' });
    if (behavior === 'is slow') await sleep(500, undefined, { signal });
    if (behavior === 'fails once' && attempt === 1) throw new Error('a planned failure');
    if (behavior === 'is invalid') throw new InvalidMessageError('a planned dead letter');
    writeToIndex(write);
    return write;
  });

const store = ({ name, revision }: RowWrite, { client }: StoreContext) =>
  client.query('insert into row_writes (name, revision) values ($1, $2)', [name, revision]);

export const mirror = defineKind({
  name: 'mirror',
  data: Item,
  group: ({ tenant }) => tenant,
  lane: { total: limitOf(MIRROR_RULES.total) },
  retries: RETRIES,
  handle: ({ tenant, name, revision, behavior }, context) => index(tenant, { name, revision }, behavior, context),
  onDelete: ({ tenant, name }, context) => index(tenant, { name, revision: null }, 'succeeds', context),
  store,
  storeDeletion: ({ name }, context) => store({ name, revision: null }, context),
});
