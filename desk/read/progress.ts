// Notices when the database has lost commits, as after a restore. A reader commits a checkpoint with each batch, and compares it with the
// one in its memory. It also copies the checkpoint into a mark in the broker, so that the next reader notices a loss, too.
import { randomUUID } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { verifyCheckpoints, writeCheckpoint } from '../../db/destination/recovery/checkpoints.ts';
import { inTransaction, type Pool, type PoolClient } from '../../db/pool.ts';
import type { BrokerConnection } from '../../rabbitmq/connection.ts';
import { fitQueues, type Mark, marksIn, replaceMarks } from '../../rabbitmq/progress-marks.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import type { Logger } from '../../runtime/logger.ts';

/** The shortest time between two marks, and between two checks of our own checkpoint while we are idle. In milliseconds. */
const MARK_INTERVAL = 2_000;
const VERIFY_INTERVAL = 10_000;

const sendersByOwner = new WeakMap<object, Set<string>>();

/** Returns the kinds that have sent letters since their last checkpoint. `owner` is an object that all parts of the process share. */
export function sendersOf(owner: object): Set<string> {
  const senders = sendersByOwner.get(owner) ?? new Set();
  sendersByOwner.set(owner, senders);
  return senders;
}

/**
 * Marks are bindings of the exchange `marker`, which is null if we may not change it. We also write none without a survey, because we could
 * neither read them nor remove old ones.
 */
export interface MarkingPlace {
  connection: BrokerConnection;
  marker: string | null;
  survey: Survey | undefined;
}

export type ProgressKeeper = ReturnType<typeof createProgressKeeper>;

export function createProgressKeeper(pool: Pool, logger: Logger) {
  let own: Mark = { reader: randomUUID(), at: 0, queues: [] };
  let marked: Mark | undefined;
  let verified: Survey | undefined;
  let [markedAt, verifiedAt] = [-Infinity, -Infinity];

  /** Call the result once the transaction has committed. A checkpoint that is rolled back must not look like a lost one. */
  async function checkpoint(client: PoolClient, queues: readonly string[]): Promise<() => void> {
    const at = await writeCheckpoint(client, own, logger);
    const added = [...new Set(queues)].map((name): [string, number] => [name, at]);
    return () => {
      own = { ...own, at: Math.max(own.at, at), queues: fitQueues([...added, ...own.queues]) };
    };
  }

  return {
    checkpoint,
    /** Writes a checkpoint in a transaction of its own. */
    async advance(queues: readonly string[]): Promise<void> {
      const remember = await inTransaction(pool, (client) => checkpoint(client, queues));
      remember();
    },

    /** Reports a loss, and updates our mark. Both have a minimum interval, but with `isLast`, the mark is updated at once. */
    async compare({ connection, marker, survey }: MarkingPlace, isLast = false): Promise<void> {
      const [now, current] = [performance.now(), own];
      const isBehind = current.at > (marked?.at ?? 0) && (isLast || now - markedAt >= MARK_INTERVAL);
      const isMarking = isBehind && marker !== null && survey !== undefined;
      if (!isMarking && survey === verified && now - verifiedAt < VERIFY_INTERVAL) return;
      const found = marker !== null && survey ? marksIn(survey, marker) : [];
      const ours = found.filter(({ reader }) => reader === current.reader);
      const others = found.filter(({ reader }) => reader !== current.reader);
      if (isMarking) {
        // Our own mark comes first, because it must also reach the broker if the database has just failed.
        markedAt = now;
        await replaceMarks(connection, marker, current, olderThan(current, marked ? [marked, ...ours] : ours));
        marked = current;
      }
      await verifyCheckpoints(pool, current.at > 0 ? [current, ...others] : others, logger);
      [verified, verifiedAt] = [survey, now];

      // A database that loses an older checkpoint also loses ours, so our mark can replace the older marks that we have just verified.
      const adopted = olderThan(current, others);
      if (!isMarking || adopted.length === 0) return;
      own = withQueuesOf(own, adopted);
      const merged = withQueuesOf(current, adopted);
      await replaceMarks(
        connection,
        marker,
        merged,
        isDeepStrictEqual(merged, current) ? adopted : [current, ...adopted],
      );
      marked = merged;
    },
  };
}

const withQueuesOf = (mark: Mark, others: readonly Mark[]): Mark => ({
  ...mark,
  queues: fitQueues([mark, ...others].flatMap(({ queues }) => queues)),
});

const olderThan = ({ at }: Mark, marks: readonly Mark[]): Mark[] => marks.filter((mark) => mark.at < at);
