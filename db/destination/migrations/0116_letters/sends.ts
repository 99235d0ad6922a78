// Gives a letter its sends. Release 1.8.0 has a record of each send that has started, and earlier releases only have traces of the last one.
import type { SendState } from '../../../../messages/letter-facts.ts';
import { type FormerLetter, isRetry, refusalIn, type Send } from './former.ts';

export const encodeQueue = (name = ''): string => encodeURIComponent(name.toWellFormed());

/** Returns the queue to which the letter would probably go, if we can tell. */
export const likelyQueueOf = ({ envelope, lastSend }: FormerLetter): string | undefined =>
  envelope?.death.queue ?? envelope?.death.inferredQueue ?? lastSend?.queue;

export const deadLetterQueueOf = ({ envelope, source }: FormerLetter): string =>
  envelope?.queue ?? source.replace(/^queue:/, '');

function newSend(letter: FormerLetter, cycle: number, state: SendState, queue: string | undefined): Send {
  const act = letter.acts.findLast((one) => one.cycle === cycle - 1);
  const isRedrive = !isRetry(letter, cycle);
  const operation = cycle === letter.cycle && letter.state === 'waiting' ? letter.operation : act?.operation;
  return {
    cycle,
    state,
    kind: letter.kind,
    origin: isRedrive ? 'redrive' : 'retry',
    operation: (isRedrive && operation) || undefined,
    queue: encodeQueue(queue),
    deadLetterQueue: state === 'due' || state === 'not_sent' ? '' : encodeQueue(deadLetterQueueOf(letter)),
  };
}

/** Only a confirmed send settles an attempt without an error. */
const isConfirmed = ({ attempt, error, saved, cycle, lastSend }: FormerLetter): boolean =>
  (attempt > 0 && error === null) || (saved !== undefined && (saved.cycle ?? lastSend?.cycle) === cycle);

/** Returns the one unended send of a waiting letter. */
function currentSendOf(letter: FormerLetter, recorded: Send | undefined): Send {
  const { cycle, changedAt, saved, lastSend, envelope } = letter;
  const dueAt = letter.dueAt ?? changedAt;
  if (recorded && recorded.endedAt === undefined) {
    const isLate = recorded.state === 'sending' && isConfirmed(letter);
    return { ...recorded, dueAt: recorded.startedAt, ...(isLate && { state: 'queued', sentAt: changedAt }) };
  }
  const started = { dueAt: changedAt, startedAt: changedAt, canaryDetour: letter.isCanary ? 0 : undefined };
  if (isConfirmed(letter)) {
    const queue = saved?.queue ?? lastSend?.queue;
    const sent = { ...started, sentAt: changedAt };
    const dropsAt = saved?.following?.dropsAt;
    if (saved?.following)
      return { ...newSend(letter, cycle, 'queued', queue), ...sent, expiresAt: dropsAt && Math.round(dropsAt) };
    // The letter's timer was the end of its watch.
    return { ...newSend(letter, cycle, 'watching', queue), ...sent, deliveredAt: changedAt, watchUntil: dueAt };
  }
  if (lastSend?.cycle === cycle) return { ...newSend(letter, cycle, 'sending', lastSend.queue), ...started };
  return { ...newSend(letter, cycle, 'due', envelope?.sendTo ?? likelyQueueOf(letter)), dueAt };
}

/** Says how a send has ended, from what has happened to its letter since. */
function endOf({ state, cycle, reason, acts }: FormerLetter, sentIn: number): SendState {
  if (acts.some((act) => act.again && act.cycle === sentIn)) return 'not_seen_again';
  if (cycle > sentIn || reason === 'attempts_exhausted') return 'died_again';
  return state === 'stored' ? 'not_seen_again' : 'abandoned';
}

/** Describes a send that has ended without a record. Returns undefined if the letter was not sent or refused in this cycle. */
function unrecordedSendOf(letter: FormerLetter, cycle: number): Send | undefined {
  const { lastSend, failures, changedAt } = letter;
  const last = failures.findLast((one) => one.cycle === cycle && !one.isRetried);
  const endedAt = last?.endedAt ?? changedAt;
  const times = { startedAt: endedAt, endedAt };
  const errors = [letter, ...letter.acts, ...failures].filter((one) => one.cycle === cycle);
  const why = errors.map(({ error }) => refusalIn(error)).find((one) => one !== undefined);
  if (why !== undefined) return { ...newSend(letter, cycle, 'not_sent', undefined), ...times, why };
  if (!lastSend || (lastSend.cycle !== cycle && !lastSend.repeated.includes(cycle))) return undefined;
  // Release 1.7.0 has failed the attempt if the queue may have dropped the letter.
  if (last?.isOurs) return { ...newSend(letter, cycle, 'unknown', lastSend.queue), ...times, why: last.error };
  return { ...newSend(letter, cycle, endOf(letter, cycle), lastSend.queue), ...times, sentAt: endedAt };
}

export function sendsOf(letter: FormerLetter): Send[] {
  const { lastSend, changedAt } = letter;
  const isReturn = ({ origin }: Send) => origin === 'return';
  const recorded = new Map(letter.sends.flatMap((send) => (isReturn(send) ? [] : [[send.cycle, send]])));
  const traces = [letter, ...letter.acts, ...letter.failures, ...letter.sends, ...(lastSend ? [lastSend] : [])];
  const cycles = new Set([...traces.map(({ cycle }) => cycle), ...(lastSend?.repeated ?? [])]);
  cycles.delete(0);
  const isGivenBack = letter.sends.some(
    (send) => isReturn(send) && send.cycle === letter.cycle && send.state === 'given_back',
  );
  function sendOf(cycle: number): Send | undefined {
    const send = recorded.get(cycle);
    if (letter.state === 'waiting' && cycle === letter.cycle) return currentSendOf(letter, send);
    // A letter that was given back after an interrupted send gets a new send for this cycle if we read it again.
    if (cycle === letter.cycle && isGivenBack && send?.state === 'sending') return undefined;
    if (!send) return unrecordedSendOf(letter, cycle);
    return send.endedAt === undefined ? { ...send, state: endOf(letter, cycle), endedAt: changedAt } : send;
  }
  const sends = [...cycles].flatMap((cycle): Send | [] => {
    const send = sendOf(cycle);
    if (!send) return [];
    const repeats = lastSend?.repeated.filter((one) => one === cycle).length ?? 0;
    if (letter.isErased) return { ...send, repeats, why: undefined };
    return { ...send, repeats, route: lastSend?.cycle === cycle ? lastSend.route : undefined };
  });
  return [...sends, ...letter.sends.filter(isReturn)];
}

/** A redrive to a chosen queue has stored that choice at once. It now only counts once the letter has gone there. */
export function chosenQueueOf({ envelope }: FormerLetter, sends: readonly Send[]): string | undefined {
  const redirect = envelope?.redirect;
  if (!redirect) return envelope?.sendTo;
  const send = sends.find(({ cycle, origin }) => cycle === redirect.cycle && origin !== 'return');
  return send && !['due', 'sending', 'not_sent'].includes(send.state) ? envelope.sendTo : redirect.before;
}
