// Stops reading a dead-letter queue while we hold too many of its letters, so that a flood cannot fill the database.
import type { DeskContext } from '../context.ts';
import { readFloods } from '../store/floods.ts';
import { MAX_HELD_LETTERS } from '../../messages/foreign-death.ts';
import { type AnyKind, namesOf } from '../../messages/message-kind.ts';
import { describeHazard, hazard } from '../../rabbitmq/hazards/hazard.ts';
import { inTime, shareReading } from '../../runtime/abort.ts';
import type { HazardMonitor } from '../../rabbitmq/foreign/hazard-monitor.ts';

/** How long we reuse a count, in milliseconds. Within these bounds, we wait `SLOWDOWN` times as long as the count took. */
const INTERVAL = { shortest: 1_000, longest: 30_000 };
const SLOWDOWN = 20;
/** How long a reader waits for the first count, in milliseconds. */
const FIRST_WAIT = 5_000;

const FLOODED = hazard(
  'wait',
  `we have reached the limit of ${MAX_HELD_LETTERS.toLocaleString('en-US')} letters from this queue, so the rest stays in RabbitMQ`,
  'Redrive or discard letters, and reading continues',
);

/**
 * Returns a function that adds the limit to the obstacles of a source's hazard monitor. All queues of a kind share one count. We only
 * refresh it when a reader inspects its queue, and the reader of a pattern only inspects queues that have letters.
 */
export function createFloodLimit(kind: AnyKind, { pool, logger }: Pick<DeskContext, 'pool' | 'logger'>) {
  let floods = new Map<string, number>();
  async function count(): Promise<void> {
    // The reader reports an outage of the database itself.
    const found = await readFloods(pool, namesOf(kind)).catch((err: unknown) => {
      logger.debug({ err }, 'could not count the letters that we hold');
      return floods;
    });
    // The reader of a pattern logs the obstacles of its queues itself.
    if (!kind.reads?.queue.patterns)
      for (const source of found.keys()) if (!floods.has(source)) logger.warn({ source }, describeHazard(FLOODED));
    floods = found;
  }
  const refresh = shareReading(count, (took) =>
    Math.min(INTERVAL.longest, Math.max(INTERVAL.shortest, took * SLOWDOWN)),
  );
  let first: Promise<unknown> | undefined;

  return (source: string, hazardMonitor: HazardMonitor): HazardMonitor => {
    const look: HazardMonitor['look'] = async (connection, reader) => {
      // Later counts run in the background, so that a slow one delays no queue.
      const counting = refresh();
      await (first ??= inTime(counting, FIRST_WAIT));
      const outlook = await hazardMonitor.look(connection, reader);
      return floods.has(source) ? { ...outlook, obstacle: outlook.obstacle ?? FLOODED } : outlook;
    };
    return { ...hazardMonitor, look };
  };
}
