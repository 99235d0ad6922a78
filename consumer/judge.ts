import { type KeptMessage, type Message, newVersion } from '../messages/message.ts';
import type { Member } from './deliveries.ts';
import type { Named } from './in-flight.ts';

/** A message whose delivery brings a newer version than the destination has. */
export interface NewerVersion {
  named: Named;
  row: KeptMessage;
  arrived: Message;
}

export interface Verdicts {
  /** Messages whose next attempt has to run. */
  run: Message[];
  /** Messages whose next attempt is already running, or that another process has just inserted. They have to be judged again later. */
  claimed: Named[];
  /** Messages that are past the redelivered attempt. Their consumer may have crashed before it published the record, ticket or dead letter. */
  finish: KeptMessage[];
  /** Messages that have been passed on to consumers that have their kinds. */
  passedOn?: Message[];
  /** Messages whose ticket came too early. */
  early: KeptMessage[];
  /** Messages with a newer version, which has to supersede the known one first. */
  newer: NewerVersion[];
  /** Messages that would run now, but belong in the scheduler. */
  accept: Message[];
  /** Messages that are already in the scheduler. Their deliveries only trigger a poll. */
  wakeUps: KeptMessage[];
  /** IDs of messages whose deliveries are duplicates and need no action. */
  stale: string[];
  /** IDs from tickets whose rows have been deleted from the destination database. */
  unknown: string[];
  /** Messages in `run` and `early` that arrived through an untrusted ticket or an expired lease. Their last attempt has to be recorded first. */
  unrecorded: KeptMessage[];
}

/** Tolerated clock skew in milliseconds. */
const CLOCK_SKEW = 50;

/**
 * Decides what to do with each message, once for all deliveries that name it. A newer version of a source row supersedes the known one first, and an
 * older one is ignored. A message runs if it is due and waits at exactly the position that a delivery expects. If it is not due yet, it gets another
 * ticket. Otherwise, a redelivery finishes it: its last record, ticket or dead letter is published again. A first delivery changes nothing. The result
 * does not depend on a counter of the broker. A message in the scheduler runs only under a lease, and `isForScheduler` says which of the others belong
 * there.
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
      const isLeased = members.some(({ lease }) => lease !== undefined);
      if (isLeased && isDue) {
        verdicts.run.push(row);
        if (redelivered && row.attempt > 0) verdicts.unrecorded.push(row);
      } else if (redelivered && members.length > 0) verdicts.finish.push(row);
      // A lease often finishes a message before its wake-up arrives, so only a copy of the message counts as a duplicate.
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
 * A changed row of a copy runs at once if its older version is done, and one transaction settles both. If that transaction finds that the row has
 * changed, the message is judged again as a redelivery, which supersedes the older version first. This saves the transaction, the stored body and the
 * second read that superseding takes. Redeliveries are always superseded, so that the quarantine counts consecutive crashes against the right version.
 */
const replacesAtOnce = (row: KeptMessage, arrived: Message): boolean =>
  (row.state === 'stored' || row.state === 'deleted') && isOfCopy(arrived) && !isSameVersion(row, arrived);

/** False if the message is unreadable, or has not been parsed yet. */
const isOfCopy = ({ content }: Message): boolean =>
  content !== undefined && 'kind' in content && content.kind.sink === 'copy';

function newestOf(members: readonly Member[]): Message | undefined {
  let newest: Message | undefined;
  for (const { message } of members)
    if (message && (!newest || (message.version?.number ?? 0) > (newest.version?.number ?? 0))) newest = message;
  return newest;
}

/**
 * Whether two versions have the same content. Messages that were published by releases before 1.2.0 have no version. They stay as they are until
 * their row changes. A version from before a requested rerun never counts as the same.
 */
export const isSameVersion = ({ version, kind }: KeptMessage, arrived: Message): boolean =>
  (version?.number ?? 0) >= (arrived.version?.rerun ?? 0) &&
  (kind === arrived.kind || !mayHaveNewTable(arrived, version?.number ?? 0)) &&
  (version
    ? arrived.version !== undefined && version.digest === arrived.version.digest
    : arrived.version?.isWalk !== false);

/** A copy with `create` that takes over the messages of another kind, for example after its table was renamed, starts with an empty table. */
const mayHaveNewTable = ({ content, version }: Message, known: number): boolean =>
  content !== undefined && 'kind' in content && content.description !== undefined && (version?.number ?? 0) > known;

/** The destination keeps no body of a message that was stored at once, but its record needs one. */
const withBody = (row: KeptMessage, arrived: Message | undefined): KeptMessage =>
  arrived && row.body() === undefined && isSameVersion(row, arrived)
    ? { ...row, body: arrived.body, content: arrived.content }
    : row;

/** Guesses whether the destination has the message. That is true for tickets, and for most changes of copied rows outside a snapshot. */
export function probablyHasRow({ members }: Named): boolean {
  const message = members[0]?.message;
  return message === undefined || (message.version?.isWalk === false && isOfCopy(message));
}
