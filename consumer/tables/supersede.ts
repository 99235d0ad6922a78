import { beginVersions, raiseVersions } from '../../db/destination/messages/versions.ts';
import { contentOf } from '../../messages/content.ts';
import type { KeptMessage, Message } from '../../messages/message.ts';
import { groupOfContent, placeInScheduler } from '../../messages/placement.ts';
import { recordLastAttempts } from '../../messages/record.ts';
import type { Needs } from '../context.ts';
import { dueOf, type PublishContext } from '../pipeline/after-settling.ts';
import type { Extension } from '../pipeline/extension.ts';
import type { Named } from '../pipeline/in-flight.ts';
import { isSameVersion, type NewerVersion } from '../pipeline/judge.ts';

/** Upper bound on how long a record takes to reach the attempt log, even after a consumer crash, in milliseconds. */
const MAX_RECORD_DELAY = 10 * 60_000;

type CycleContext = Pick<PublishContext, 'kinds' | 'maxAttemptsOf' | 'recordAgain'> & { ttl: number };

/**
 * Supersedes messages with newer versions of their source rows. If the content changed, the message starts a new cycle and waits for its first attempt.
 * Otherwise only the version number is bumped. Resolves with all the messages, which must be judged again because another consumer may have won the race.
 */
export async function supersede(
  newer: readonly NewerVersion[],
  context: CycleContext & Needs<'pool' | 'hold' | 'lanes'>,
): Promise<Named[]> {
  const { pool, hold, kinds, lanes } = context;
  /** For a message in the scheduler, recomputes its lane and group from the new content. Other messages get theirs when they are judged again. */
  const withPlacement = ({ row, arrived }: NewerVersion) => {
    if (!row.placement) return { row, arrived };
    // A discarded row's deletion never runs, so it must not retain a group key derived from the deleted data.
    const content = contentOf(arrived, kinds);
    const group = groupOfContent(content, row.state === 'discarded' ? undefined : row.placement.group);
    return { row, arrived: { ...arrived, placement: { ...placeInScheduler(arrived.kind, content, lanes), group } } };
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
    // Add the new cycle's position to the delivery, so that it is not ignored as stale when it is judged again.
    const { messageId } = row;
    const members = [...named.members, { messageId, cycle: row.cycle + 1, attempt: 0 }];
    return { ...named, members, redelivered: true };
  });
}

/** Records each message's last attempt before a new cycle overwrites it. */
export const recordBeforeNewCycle = (messages: readonly KeptMessage[], context: CycleContext): Promise<void> =>
  recordLastAttempts(messages, { ...context, record: context.recordAgain }, Math.min(context.ttl, MAX_RECORD_DELAY));

/** Sends the tickets for messages that have begun a new cycle since they were read. The sweeper replaces any that get lost. */
export const announceNewCycles = (begun: readonly Message[], context: Pick<PublishContext, 'lanes' | 'announce'>) =>
  context.announce(begun.map((one) => ({ ...dueOf(one, context.lanes), cycle: one.cycle + 1, attempt: 0 })));

/** Records the previous version's last attempt, which may not be logged yet, before settling overwrites its row. */
export const recordReplacedVersions = (context: Parameters<typeof recordBeforeNewCycle>[1]): Extension => ({
  beforeSettling(attempts) {
    const replaced: KeptMessage[] = [];
    for (const { message } of attempts) if (message.replaces) replaced.push(message.replaces);
    return replaced.length > 0 ? recordBeforeNewCycle(replaced, context) : undefined;
  },
});
