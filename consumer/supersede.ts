import { beginVersions, raiseVersions } from '../db/destination/messages/versions.ts';
import type { Pool } from '../db/pool.ts';
import { contentOf } from '../messages/content.ts';
import type { Lanes } from '../messages/lanes.ts';
import { groupOfContent } from '../messages/placement.ts';
import type { KeptMessage } from '../messages/message.ts';
import { recordLastAttempts } from '../messages/record.ts';
import { recordInQueue } from '../rabbitmq/attempt-records.ts';
import type { PublishContext } from './after-settling.ts';
import type { Extension } from './extension.ts';
import type { Named } from './in-flight.ts';
import { isSameVersion, type NewerVersion } from './judge.ts';
import type { OutageHold } from './outage/hold.ts';

/** Milliseconds that the record of an attempt may take to reach the attempt log, even if its consumer crashed. */
const MAX_RECORD_DELAY = 10 * 60_000;

type CycleContext = Pick<PublishContext, 'kinds' | 'maxAttemptsOf' | 'publish'> & { ttl: number };

/**
 * Supersedes messages with newer versions of their source rows. If the content has changed, the message starts a new cycle and waits for its first attempt, and
 * otherwise only the number of its version rises. Resolves with the messages that have to be judged again: all of them, because another
 * consumer may have been faster.
 */
export async function supersede(
  newer: readonly NewerVersion[],
  context: CycleContext & { pool: Pool; hold: OutageHold; lanes: Lanes },
): Promise<Named[]> {
  const { pool, hold, kinds, lanes } = context;
  /** A message stays in the scheduler, but its new content may belong to another group. Other messages enter it when they are judged again. */
  const withPlacement = ({ row, arrived }: NewerVersion) => {
    if (!row.placement) return { row, arrived };
    // The deletion of a discarded row does not run, so it must not keep a key that came from the deleted data.
    const group = groupOfContent(
      contentOf(arrived, kinds),
      row.state === 'discarded' ? undefined : row.placement.group,
    );
    return { row, arrived: { ...arrived, placement: { lane: lanes.of(arrived.kind), group } } };
  };
  const changed = newer.filter(({ row, arrived }) => !isSameVersion(row, arrived));
  const same = newer.filter(({ row, arrived }) => isSameVersion(row, arrived));
  await recordBeforeNewCycle(
    changed.map(({ row }) => row),
    context,
  );
  if (same.length > 0) await hold(() => raiseVersions(pool, same));
  if (changed.length > 0) await hold(() => beginVersions(pool, changed.map(withPlacement)));
  return newer.map(({ named, row, arrived }) => {
    if (isSameVersion(row, arrived)) return named;
    // The delivery goes on from the beginning of the new cycle.
    const { messageId } = row;
    const members = [...named.members, { messageId, cycle: row.cycle + 1, attempt: 0 }];
    return { ...named, members, redelivered: true };
  });
}

/** The records go through the queue of the attempt log, so that listeners are not notified of the same attempts again. */
export const recordBeforeNewCycle = (messages: readonly KeptMessage[], context: CycleContext): Promise<void> =>
  recordLastAttempts(
    messages,
    { ...context, record: recordInQueue(context.publish, context.ttl) },
    Math.min(context.ttl, MAX_RECORD_DELAY),
  );

/** Settling a newer version overwrites the row of the previous one, whose last attempt may not be on record yet. */
export const recordReplacedVersions = (context: Parameters<typeof recordBeforeNewCycle>[1]): Extension => ({
  beforeSettling(attempts) {
    const replaced: KeptMessage[] = [];
    for (const { message } of attempts) if (message.replaces) replaced.push(message.replaces);
    return replaced.length > 0 ? recordBeforeNewCycle(replaced, context) : undefined;
  },
});
