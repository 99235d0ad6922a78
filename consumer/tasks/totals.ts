import { foldUnattended, pluginTotalsOf } from '../../db/destination/totals.ts';
import { pluginsOf } from '../../messages/plugin.ts';
import type { Task } from '../../runtime/tasks.ts';
import type { Needs } from '../context.ts';

/** Folds recent changes into the core and plugin totals, so that changes do not pile up when no web process is running. */
export const totalsTask = ({ pool, kinds }: Needs<'pool' | 'kinds'>, interval: number): Task => ({
  name: 'fold totals',
  interval,
  waitsFirst: true,
  // The changes of plugins cause no wake-up.
  isIdle: () => pluginsOf(kinds).every(({ totals }) => !totals),
  warning: 'adding the latest changes to the totals failed and will be repeated',
  runOnce: async () => ((await foldUnattended(pool, await pluginTotalsOf(kinds))) ? { nextIn: 0 } : undefined),
});
