import { type KeptMessage, type Message, newVersion } from '../../messages/message.ts';
import type { Member } from './feed.ts';
import type { Named } from './in-flight.ts';

/** A delivered message that is newer than the version in the destination. */
export interface NewerVersion {
  named: Named;
  row: KeptMessage;
  arrived: Message;
}

export interface Verdicts {
  /** Messages that are ready for their next attempt. */
  run: Message[];
  /** Messages to judge again later, because their next attempt is already running or another process has just created their row. */
  claimed: Named[];
  /** Redelivered messages whose attempt is already settled. The previous consumer may have crashed before publishing the record, ticket or dead letter. */
  finish: KeptMessage[];
  /** Messages that were postponed without an attempt, or forwarded to consumers that support their kind. */
  passedOn: Message[];
  /** Messages whose ticket came too early. */
  early: KeptMessage[];
  /** Messages whose new version must supersede the stored version before they can run. */
  newer: NewerVersion[];
  /** Messages that would run now, but belong in the scheduler. */
  accept: Message[];
  /** Messages that are already in the scheduler. Their deliveries only trigger a poll. */
  wakeUps: KeptMessage[];
  /** IDs of duplicate messages, which need no action. */
  stale: string[];
  /** Message IDs that appear in a ticket but no longer have a row in the destination. */
  unknown: string[];
  /**
   * Messages that came from an untrusted ticket or an expired lease, so their last attempt may be missing from the attempt log. Each is
   * also in one of the other lists.
   */
  unrecorded: KeptMessage[];
}

/** Tolerated clock skew in milliseconds. */
const CLOCK_SKEW = 50;

/**
 * Decides what to do with each message, considering all of its deliveries together. A newer version of a source row must first supersede the stored
 * version, and older versions are ignored. A waiting message at exactly the expected position runs if it is due, or gets a new ticket if not. At any
 * other position, a first delivery is a no-op, and a redelivery republishes the last record, ticket or dead letter. Broker delivery counts are never
 * used. Messages in the scheduler only run under a lease. `isForScheduler` selects the messages to move there.
 */
export function judge(
  messages: readonly Named[],
  rows: ReadonlyMap<string, KeptMessage>,
  isForScheduler: (message: Message) => boolean = () => false,
  isClaimed?: (message: Message) => boolean,
): Verdicts {
  const verdicts: Verdicts = {
    run: [],
    claimed: [],
    finish: [],
    passedOn: [],
    early: [],
    newer: [],
    accept: [],
    wakeUps: [],
    stale: [],
    unknown: [],
    unrecorded: [],
  };
  const runOrAccept = (message: Message, named: Named) =>
    isClaimed?.(message)
      ? verdicts.claimed.push(named)
      : (isForScheduler(message) ? verdicts.accept : verdicts.run).push(message);
  for (const named of messages) {
    const { messageId, redelivered } = named;
    const row = rows.get(messageId);
    let arrived = newestOf(named.members);
    if (!row) {
      if (arrived) runOrAccept(arrived, named);
      else verdicts.unknown.push(messageId);
      continue;
    }
    // A letter never runs, but the broker may still hold a ticket or a wake-up for one.
    if (row.isLetter) {
      verdicts.stale.push(messageId);
      continue;
    }
    let { members } = named;
    if (arrived?.version) {
      if (!row.version || arrived.version.number > row.version.number) {
        if (!redelivered && replacesAtOnce(row, arrived) && !row.placement && !isForScheduler(arrived))
          verdicts.run.push(newVersion(arrived, row));
        else verdicts.newer.push({ named, row, arrived });
        continue;
      }
      if (!isSameVersion(row, arrived)) {
        arrived = undefined;
        members = members.filter(({ message }) => !message);
      }
    }
    const isDue = row.state === 'waiting' && row.dueAt.getTime() <= Date.now() + CLOCK_SKEW;
    if (row.placement) {
      if (isDue && members.some(({ hasLease }) => hasLease)) {
        verdicts.run.push(row);
        if (redelivered && row.attempt > 0) verdicts.unrecorded.push(row);
      } else if (redelivered && members.length > 0) verdicts.finish.push(row);
      // The delivery is a duplicate only if it carries the message body. Otherwise, it's a wake-up, which often arrives after the message has finished.
      else if (named.members.some(({ message }) => message)) verdicts.stale.push(messageId);
      else verdicts.wakeUps.push(row);
      continue;
    }
    const continued = members.find(({ cycle, attempt }) => cycle === row.cycle && attempt === row.attempt);
    if (row.state === 'waiting' && continued && (isDue || !redelivered)) {
      if (isDue) runOrAccept(row, named);
      else if (row.attempt === 0 && isForScheduler(row)) verdicts.accept.push(row);
      else verdicts.early.push(row);
      if (continued.isForeign && row.attempt > 0) verdicts.unrecorded.push(row);
    } else if (redelivered && members.length > 0) verdicts.finish.push(withBody(row, arrived));
    else verdicts.stale.push(messageId);
  }
  return verdicts;
}

/**
 * Whether a copied row's new version can run without first being stored as waiting, which saves a transaction, a stored body and a read. If
 * another consumer updates the message in the meantime, it is judged again as a redelivery. Redeliveries never take this shortcut, because
 * the quarantine needs the new version stored in order to count crashes against it.
 */
const replacesAtOnce = (row: KeptMessage, arrived: Message): boolean =>
  (row.state === 'stored' || row.state === 'deleted') && isOfCopy(arrived) && !isSameVersion(row, arrived);

/** Whether the message belongs to a `copyOf` kind. False if it is unreadable or has not been parsed yet. */
const isOfCopy = ({ content }: Message): boolean =>
  content !== undefined && 'kind' in content && content.kind.sink === 'copy';

function newestOf(members: readonly Member[]): Message | undefined {
  let newest: Message | undefined;
  for (const { message } of members)
    if (message && (!newest || (message.version?.number ?? 0) > (newest.version?.number ?? 0))) newest = message;
  return newest;
}

/**
 * Whether two versions have the same content. A message that was stored without a version counts as the same until its
 * source row changes. A version that predates a requested rerun always counts as different.
 */
export const isSameVersion = ({ version, kind }: KeptMessage, arrived: Message): boolean =>
  (version?.number ?? 0) >= (arrived.version?.rerun ?? 0) &&
  (kind === arrived.kind || !mayHaveNewTable(arrived, version?.number ?? 0)) &&
  (version
    ? arrived.version !== undefined && version.digest === arrived.version.digest
    : arrived.version?.isWalk !== false);

/**
 * Whether the message is a newer version of a row, and its kind is a copy that creates its own destination table. If the row has moved to
 * this kind (say, after a rename in the source), the destination table starts out empty, so even an unchanged row must be written.
 */
const mayHaveNewTable = ({ content, version }: Message, known: number): boolean =>
  content !== undefined && 'kind' in content && content.description !== undefined && (version?.number ?? 0) > known;

/** Fills in a missing body from the delivery, for the attempt record. The destination keeps no body if a message succeeds on its first attempt. */
const withBody = (row: KeptMessage, arrived: Message | undefined): KeptMessage =>
  arrived && row.body() === undefined && isSameVersion(row, arrived)
    ? { ...row, body: arrived.body, content: arrived.content }
    : row;

/** Guesses whether the message already has a row in the destination. That holds for tickets, and for most non-snapshot changes to copied rows. */
export function probablyHasRow({ members }: Named): boolean {
  const message = members[0]?.message;
  return message === undefined || (message.version?.isWalk === false && isOfCopy(message));
}
