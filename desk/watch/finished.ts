// Records the time up to which a service has finished with our letters. An outage after that cannot hide their deaths, so they keep their watch.
import type { Pool } from '../../db/pool.ts';
import type { Watch } from '../store/watches.ts';
import { saveFinished } from '../store/watermarks.ts';
import type { Reading, Round } from './dead-letter-queue.ts';
import { failsDirectly } from './exposure.ts';
import type { ServiceProgress } from './service.ts';

/** The queue was idle at some moment between these two times. */
type Idleness = Record<'idleAt' | 'seenAt', number> & { isSaved: boolean };

export function createFinishedRecorder(pool: Pool) {
  let idleness = new Map<number, Idleness>();

  return async (
    watches: readonly Watch[],
    services: ReadonlyMap<string, ServiceProgress>,
    readings: ReadonlyMap<string | undefined, Reading>,
    { survey, timeOf }: Round,
  ): Promise<void> => {
    const before = idleness;
    idleness = new Map();
    if (!survey) return;
    for (const { queue, ids } of watches) {
      const [id] = ids;
      const idleAt = services.get(queue)?.idleAt ?? -Infinity;
      if (idleAt === -Infinity || idleness.has(id)) continue;
      const known = before.get(id);
      const isNew = !known || (known.isSaved && idleAt > known.idleAt);
      const current = isNew ? { idleAt, seenAt: timeOf(performance.now()), isSaved: false } : known;
      idleness.set(id, current);

      // A letter may have left its queue by dying, so we first have to read the dead-letter queues up to that moment.
      const names = current.isSaved ? [] : watches.flatMap((one) => (one.ids[0] === id ? [one.deadLetterQueue] : []));
      if (current.isSaved || names.some((name) => Number(readings.get(name)?.readUntil) < current.seenAt)) continue;
      if (names.every((name) => name !== undefined && failsDirectly(survey, queue, name)))
        await saveFinished(pool, id, current.idleAt);
      current.isSaved = true;
    }
  };
}
