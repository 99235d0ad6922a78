import type { Task } from '../../runtime/tasks.ts';
import type { DeskContext } from '../context.ts';
import { deleteEndedCauses } from '../store/known-causes.ts';

/** Deletes the known causes that ended a while ago, because their conditions may name a person. */
export const endedCausesTask = ({ pool, isConsuming }: Pick<DeskContext, 'pool' | 'isConsuming'>): Task => ({
  name: 'ended known causes',
  interval: 3_600_000,
  warning: 'deleting the known causes that have ended failed and will be repeated',
  async runOnce() {
    if (!isConsuming()) return { nextIn: 1_000 };
    await deleteEndedCauses(pool);
    return undefined;
  },
});
