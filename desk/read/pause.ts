import { readPausedLanes } from '../../db/destination/lanes.ts';
import type { AnyKind } from '../../messages/message-kind.ts';
import { CHECK_INTERVAL } from '../../rabbitmq/foreign/named-reader.ts';
import { shareReading } from '../../runtime/abort.ts';
import type { DeskContext } from '../context.ts';

/** Resolves with true while the kind's lane is paused, or the consumer waits for a server. Rejects if the database is unavailable. */
export type PauseCheck = () => Promise<boolean>;

export function createPauseCheck(kind: AnyKind, { lanes, pool, isConsuming }: DeskContext): PauseCheck {
  const lane = lanes.of(kind.name);
  return shareReading(
    async () => !isConsuming() || (await readPausedLanes(pool)).has(lane),
    () => CHECK_INTERVAL,
  );
}
