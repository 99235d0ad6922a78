import { difference } from './content.ts';
import { ofMessage, type Deviation, type DeviationKind } from './deviation.ts';
import type { AttemptRecord, Evidence, Message, Position } from './evidence.ts';

/** The circumstances of a check. */
export interface Look {
  /** True if all messages should have been processed. */
  settled: boolean;
  maxAttempts: number;
  /** Milliseconds since 1970. Records of attempts that ended before this time may have expired. */
  logExpiredBefore: number;
  /** True if queue `attempt_log` contains records, so that missing ones may still arrive. */
  recordsUnderWay: boolean;
  /** True if the messages of `dlq_queue` were read, false if they were only counted. */
  lettersSeen: boolean;
}

/** The state of a source row. */
export type Place = 'unpublished' | 'in_flight' | 'stored' | 'waiting' | 'dead' | 'discarded' | 'deleted' | 'lost';

export interface Verdict {
  /** For a message without a source row, its state in the destination. */
  place: Place;
  deviations: Deviation[];
  /** Attempts whose records may have expired. */
  expired: number;
  /** Attempts whose records may still arrive. */
  notYetRecorded: number;
  /** Obsolete messages in `dlq_queue`: duplicates, and dead letters that were redriven or discarded. */
  copies: number;
}

type Find = (kind: DeviationKind, detail: string) => void;

/** Checks the evidence about one message. */
export function judge(evidence: Evidence, look: Look): Verdict {
  const deviations: Deviation[] = [];
  const find: Find = (kind, detail) => deviations.push(ofMessage(kind, evidence.messageId, detail));
  const place = judgePlace(evidence, look, find);
  judgeOutcome(evidence, look, find);
  judgeContent(evidence, find);
  return {
    place,
    ...judgeAttempts(evidence, look, find),
    copies: look.lettersSeen ? judgeLetters(evidence, find) : 0,
    deviations,
  };
}

/** Determines the state of a message and finds contradictions between the stores. */
function judgePlace(evidence: Evidence, look: Look, find: Find): Place {
  const { row, message, letters, records } = evidence;
  const hasRow = evidence.order !== undefined || evidence.hasOtherRow;
  const lost = (why: string): Place => {
    find('lost', row ? `row ${row.content.id} of ${row.content.system}: ${why}` : why);
    return 'lost';
  };
  if (message) {
    const { state, isTableRead, deaths } = message;
    if (state === 'deleted') {
      // Its order may stay in the destination.
      if (!row) return state;
      return row.published ? lost('the destination has its deletion') : 'unpublished';
    }
    if (state === 'stored' && isTableRead && !hasRow) return lost('the message is stored, but its row is missing');
    if (state !== 'stored' && hasRow && !isOutdated(message))
      find('doubled', `the row exists, but the message is ${state}`);
    if (state === 'waiting' && look.settled && !message.waitsFor) find('under_way', `waiting after ${nameOf(message)}`);
    if (state !== 'waiting' && deaths > 0)
      find('deaths_left', `the crash count is ${deaths}, but the message is ${state}`);
    return state;
  }
  if (hasRow) return lost('the row exists, but its message is missing from endput');
  // Without any trace, the message may still be in `primary_queue`.
  const traces = [...(records.length > 0 ? ['the log'] : []), ...(letters.length > 0 ? ['dlq_queue'] : [])];
  if (row && traces.length > 0) return lost(`the message is in ${traces.join(' and ')}, but not in endput`);
  if (row?.published && look.settled) return lost('published, but missing from all stores');
  if (!row && records.length > 0) find('attempt_of_nothing', `the log has ${records.length} attempts`);
  return row?.published === false ? 'unpublished' : 'in_flight';
}

/** True if an operator edited the message before this cycle. Then it no longer has to match its source row. */
const wasEdited = ({ redrives }: Evidence, before: number): boolean =>
  redrives.some(({ edited, cycle }) => edited && cycle < before);

/** Compares the state of a message with the expectation for its source row. */
function judgeOutcome(evidence: Evidence, { maxAttempts }: Look, find: Find): void {
  const { row, message, order } = evidence;
  if (message?.state === 'deleted') return;
  if (!row) {
    // Dead letters do not need a row, because any client of the broker can publish invalid messages.
    if (order) find('no_source', `the order claims to be row ${order.id} of ${order.system}`);
    else if (message?.state === 'waiting' && message.kind === 'order') {
      find('no_source', `the waiting message claims to come from ${message.source}`);
    }
    return;
  }
  // Crashes of consumers cannot be predicted from the row.
  if (!message || message.reason === 'consumer_crashed') return;
  const expected = wasEdited(evidence, message.cycle) ? undefined : row.expected;
  const end = message.state === 'stored' ? 'stored' : message.reason;
  const demanded = expected?.attempts ?? (end === 'attempts_exhausted' ? maxAttempts : undefined);
  if (message.state === 'waiting') {
    const last = expected?.attempts ?? maxAttempts;
    if (message.attempt >= last)
      find('wrong_attempt', `waiting after ${nameOf(message)}, expected at most ${last} attempts`);
  } else if (expected && expected.end !== end) {
    find('wrong_outcome', `${end ?? message.state}, expected ${expected.end}`);
  } else if (demanded !== undefined && message.attempt !== demanded) {
    find('wrong_attempt', `${message.state} at ${nameOf(message)}, expected attempt ${demanded}`);
  }
}

/** Compares order and body with the source row. */
function judgeContent(evidence: Evidence, find: Find): void {
  const { row, message, order } = evidence;
  if (message?.state === 'deleted') return;
  const isKept = message !== undefined && message.state !== 'stored';
  if (isKept && message.body === undefined) find('wrong_content', 'the body is missing');
  if (!row || wasEdited(evidence, message?.cycle ?? 0)) return;
  const check = (what: string, fault: string | undefined) => {
    if (fault !== undefined) find('wrong_content', `${what}: ${fault}`);
  };
  if (order && !(isKept && isOutdated(message))) check('order', difference(order, row.content));
  if (message && message.source !== row.content.system)
    check('source', `${message.source} instead of ${row.content.system}`);
  if (!isKept || message.body === undefined) return;
  check('body', typeof message.body === 'string' ? message.body : difference(message.body, row.content));
}

const OUTCOMES = { stored: 'succeeded', deleted: 'succeeded', dead: 'dead', discarded: 'dead' } as const;

/** The last attempt of a cycle, with the earliest possible times of the first and the last attempt. */
interface Cycle extends Position {
  outcome: 'succeeded' | 'dead' | 'retrying' | 'advanced' | 'canceled';
  begunAt: number;
  settledAt: number;
}

/** The current cycle of a message and all previous ones that ended with a redrive. A newer version may have ended the others. */
function cyclesOf(evidence: Evidence, find: Find): Cycle[] {
  const { message, redrives } = evidence;
  if (!message) return [];
  const cycles: Cycle[] = [];
  let begunAt = message.firstSeenAt;
  for (let cycle = 0; cycle < message.cycle; cycle += 1) {
    const redrive = redrives.find((one) => one.cycle === cycle);
    if (redrive) {
      cycles.push({ cycle, attempt: redrive.attempt, outcome: 'dead', begunAt, settledAt: redrive.diedAt });
      begunAt = redrive.at;
    } else if (!isReplaced({ cycle, attempt: 0 }, evidence))
      find(
        'wrong_attempt',
        `the message is in cycle ${message.cycle}, but the redrive after cycle ${cycle} is missing`,
      );
  }
  const { cycle, attempt, state, hasFailed, settledAt } = message;
  const outcome = state === 'waiting' ? (hasFailed ? 'retrying' : 'advanced') : OUTCOMES[state];
  // An erasure leaves no trace of the previous state, but a step that has finished cannot have been a death.
  const last = evidence.records.find((record) => nameOf(record) === nameOf(message));
  const isErasedBetweenSteps = message.reason === 'erased' && last?.step !== undefined && !last.hasFailed;
  const wasWaiting = isErasedBetweenSteps || (isCanceled(message) && !message.wasAborted);
  return [...cycles, { cycle, attempt, outcome: wasWaiting ? 'canceled' : outcome, begunAt, settledAt }];
}

/** Compares the log with the message. It must contain each attempt of each cycle exactly once, with the correct outcome. */
function judgeAttempts(evidence: Evidence, look: Look, find: Find): Pick<Verdict, 'expired' | 'notYetRecorded'> {
  const { row, message, records } = evidence;
  const onRecord = new Map<string, AttemptRecord>();
  for (const record of records) {
    const name = nameOf(record);
    if (onRecord.has(name)) find('attempt_doubled', `the log has another record of ${name}`);
    onRecord.set(name, record);
    if (!record.isConsistent) find('attempt_differs', `the record of ${name} contradicts its key`);
  }
  const cycles = cyclesOf(evidence, find);
  for (const [name, record] of message ? onRecord : []) {
    const cycle = cycles.find((one) => one.cycle === record.cycle);
    if (!cycle && isReplaced(record, evidence)) continue;
    const isUnedited = !wasEdited(evidence, record.cycle);
    // The log is read after the destination, so a waiting message may have continued. Each of its steps has further attempts.
    const expected = (isUnedited ? row?.expected?.attempts : undefined) ?? look.maxAttempts;
    const isOpen = message?.state === 'waiting' && record.cycle === message.cycle;
    const last = isOpen ? (record.step === undefined ? expected : Infinity) : cycle?.attempt;
    if (last === undefined || record.attempt > last) {
      const limit = last === undefined ? 'the cycle does not exist' : `the last attempt was ${last}`;
      find('attempt_too_high', `the log has ${name}, but ${limit}`);
      continue;
    }
    const outcome = cycle && outcomeAt(record, cycle);
    if (outcome !== undefined && record.outcome !== outcome) {
      find('attempt_differs', `the log has ${name} as ${record.outcome}, expected ${outcome}`);
    }
    const times = isUnedited ? row?.content.processingTimes : undefined;
    if (times !== undefined && record.processingTimes !== times) {
      find('attempt_differs', `${name} has processing_times ${String(record.processingTimes)}, expected ${times}`);
    }
  }
  for (const fault of findWrongSteps(records)) find('attempt_differs', fault);
  const missing = cycles.flatMap((cycle) => findMissing(cycle, onRecord));
  const young = missing.filter(({ notBefore }) => notBefore > look.logExpiredBefore);
  if (!look.recordsUnderWay) for (const { name } of young) find('attempt_missing', `the log has no record of ${name}`);
  return { expired: missing.length - young.length, notYetRecorded: look.recordsUnderWay ? young.length : 0 };
}

/** Undefined for attempts after the last one in the destination. */
function outcomeAt({ attempt, step, hasFailed }: AttemptRecord, last: Cycle): string | undefined {
  if (attempt > last.attempt) return undefined;
  if (attempt === last.attempt && last.outcome !== 'canceled') return last.outcome;
  return step !== undefined && !hasFailed ? 'advanced' : 'retrying';
}

/** Describes attempts at the wrong step. A failed step has to run again, and a finished one must not. */
function findWrongSteps(records: readonly AttemptRecord[]): string[] {
  const steps = records
    .filter(({ step }) => step !== undefined)
    .sort((a, b) => a.cycle - b.cycle || a.attempt - b.attempt);
  const left = new Set<string | undefined>();
  return steps.flatMap((record, index) => {
    const before = steps[index - 1];
    if (!before || before.step === record.step) return [];
    left.add(before.step);
    const name = `${nameOf(record)} at step ${record.step}`;
    if (left.has(record.step)) return [`the log has ${name}, which had already finished`];
    const isNext =
      before.cycle === record.cycle
        ? before.attempt + 1 === record.attempt
        : before.outcome === 'dead' && record.attempt === 1;
    return isNext && before.hasFailed ? [`the log has ${name}, but step ${before.step} had failed`] : [];
  });
}

/**
 * The attempts of a cycle that are missing from the log, with their earliest possible times. Only the time of the last attempt is
 * known exactly. An earlier one cannot have ended before the start of its cycle or before a previous attempt.
 */
function findMissing(
  cycle: Cycle,
  onRecord: ReadonlyMap<string, AttemptRecord>,
): { name: string; notBefore: number }[] {
  const missing: { name: string; notBefore: number }[] = [];
  let notBefore = cycle.begunAt;
  for (let attempt = 1; attempt <= cycle.attempt; attempt += 1) {
    const name = nameOf({ cycle: cycle.cycle, attempt });
    const record = onRecord.get(name);
    notBefore = Math.max(notBefore, record?.processedAt ?? (attempt === cycle.attempt ? cycle.settledAt : 0));
    if (!record) missing.push({ name, notBefore });
  }
  return missing;
}

/**
 * Compares `dlq_queue` with the destination. Each dead letter must be in the queue, and each message in the queue must belong to a
 * known death. Returns the number of obsolete messages: those of redriven or discarded dead letters, and duplicates caused by a
 * crash between publishing and acknowledging.
 */
function judgeLetters(evidence: Evidence, find: Find): number {
  const { message, redrives, letters } = evidence;
  const isDead = message?.state === 'dead';
  const wasDead = message?.state === 'discarded' && !isCanceled(message);
  const deaths = [...redrives, ...(isDead || wasDead ? [message] : [])];
  let needed = 0;
  for (const letter of letters) {
    const name = `${letter.reason} at ${nameOf(letter)}`;
    if (!deaths.some((death) => nameOf(death) === nameOf(letter)) && !isReplaced(letter, evidence))
      find('dead_letter_of_nothing', name);
    if (!isDead || nameOf(message) !== nameOf(letter)) continue;
    needed = 1;
    if (letter.reason !== message.reason)
      find('dead_letter_differs', `${name}, but endput has ${String(message.reason)}`);
    else if (letter.bodyHash !== message.bodyHash) find('dead_letter_differs', `${name}, but the bodies differ`);
  }
  if (isDead && needed === 0) find('dead_letter_not_in_queue', `${String(message.reason)} at ${nameOf(message)}`);
  return letters.length - needed;
}

/** A canceled message is discarded without having been a dead letter. */
const isCanceled = ({ state, reason }: Message): boolean => state === 'discarded' && reason === 'canceled';

/** Until a newer version has been stored, the destination keeps the order of an earlier one. */
const isOutdated = ({ isVersioned, cycle }: Message): boolean => isVersioned && cycle > 0;

/** Dead letters that a newer version has replaced are noted like redrives, but only the latest ones of a message. */
const UPDATES_KEPT = 10;

/** Whether a newer version of the row or a cancellation has ended the cycle, without a note. */
function isReplaced({ cycle }: Position, { message, records }: Evidence): boolean {
  if (!message || cycle >= message.cycle) return false;
  const hasDied = records.some((one) => one.cycle === cycle && one.outcome === 'dead');
  return message.isVersioned ? cycle + UPDATES_KEPT < message.cycle || !hasDied : message.isInLine === true && !hasDied;
}

const nameOf = ({ cycle, attempt }: Position): string =>
  cycle === 0 ? `attempt ${attempt}` : `attempt ${attempt} in cycle ${cycle}`;
