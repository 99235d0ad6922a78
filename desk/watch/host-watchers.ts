// Runs a watcher of sent letters for each further virtual host of a kind. It outlives the reader, because operators can redrive the
// letters of a virtual host that we no longer read.
import type { DeskContext } from '../context.ts';
import { readOpenWatches } from '../store/watches.ts';
import { type AnyKind, listKind, namesOfForeign } from '../../messages/message-kind.ts';
import { shareReading } from '../../runtime/abort.ts';
import { createTasks, type Task } from '../../runtime/tasks.ts';
import { readQueueOf } from '../../rabbitmq/foreign/queue.ts';
import { createTallies, type TalliedQueue } from '../../rabbitmq/foreign/tally.ts';
import { watcherOf } from './watcher.ts';

/** How long the watchers reuse one query for open sends, in milliseconds. */
const WATCHES_LAST = 1_000;

/** `base` is the kind's queue in the virtual host of its URL. The caller has already started the watcher for that one. */
export function createHostWatchers(base: TalliedQueue, context: DeskContext) {
  const { kinds, pool } = context;
  const tasks = createTasks(context.logger.child({ kind: base.kind.name }));
  const watched = new Map([[base.kind.name, base]]);
  const readWatches = shareReading(
    () => readOpenWatches(pool, namesOfForeign(kinds)),
    () => WATCHES_LAST,
  );

  /** An idle watcher would cost a query each second. Its last run has to see that its sends have ended. */
  function onlyWhileBusy(watcher: Task, kind: AnyKind): Task {
    let isBusy = false;
    return {
      ...watcher,
      async runOnce(signal) {
        const wasBusy = isBusy;
        isBusy =
          context.isConsuming() && (await readWatches()).watches.some((one) => kinds.get(one.kind)?.name === kind.name);
        return isBusy || wasBusy ? watcher.runOnce(signal) : { nextIn: WATCHES_LAST };
      },
    };
  }

  return {
    /** Starts the watcher unless it is running. The reader has to use the resulting tallies. */
    watch(kind: AnyKind): TalliedQueue {
      const known = watched.get(kind.name);
      if (known) return known;
      const read = { ...readQueueOf(kinds, kind, context.configuration.rabbitmq), tallies: createTallies() };
      watched.set(kind.name, read);
      listKind(kinds, kind.name);
      tasks.start(onlyWhileBusy(watcherOf(read, read.tallies, context), kind));
      return read;
    },
    stop: () => tasks.stop(),
  };
}
