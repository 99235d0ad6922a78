import { foldUnattended, pluginTotalsOf } from '../../db/destination/totals.ts';
import type { Pool } from '../../db/pool.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import type { Task } from '../../runtime/tasks.ts';

/** Folds recent changes into the core and plugin totals, so that changes do not pile up when no web process is running. */
export const totalsTask = ({ pool, kinds }: { pool: Pool; kinds: Kinds }, interval: number): Task => ({
  name: 'fold totals',
  interval,
  waitsFirst: true,
  warning: 'adding the latest changes to the totals failed and will be repeated',
  runOnce: async () => ((await foldUnattended(pool, await pluginTotalsOf(kinds))) ? { nextIn: 0 } : undefined),
});
