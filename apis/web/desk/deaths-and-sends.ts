// Merges the attempts of another program's letter with the records of its sends.
import { isOpenSend, type SendState } from '../../../messages/letter-facts.ts';
import type { TimelineAttempt } from '../messages/timeline.ts';
import type { LetterSend } from '../messages/sends.ts';

export interface DeathOrSend {
  event: 'died' | 'sent' | Exclude<SendState, 'died_again'>;
  at: string | null;
  delivery?: number;
  /** The error of a death, or why a send has failed. */
  detail?: string;
  repeated?: true;
}

interface Letter {
  state: string;
  cycle: number;
  first_seen_at: string;
  died_at: string | null;
  error_message: string | null;
  history: readonly { before: { cycle: number; error_message: string } }[];
  timeline: readonly TimelineAttempt[];
  sends?: readonly LetterSend[];
}

/** The attempt log cannot be migrated, and may have a refusal as a failed attempt with this prefix. */
const REFUSAL = 'it was not sent back: ';

/** Lists the events oldest first. A send that is still open ends the list with its state. */
export function deathsAndSendsOf(letter: Letter): DeathOrSend[] {
  const cycles = new Set([...letter.timeline, ...(letter.sends ?? [])].map(({ cycle }) => cycle));
  return [...arrivalOf(letter), ...[...cycles].sort((a, b) => a - b).flatMap((cycle) => eventsIn(cycle, letter))];
}

/** A letter that was not retried arrived dead, so no attempt has its first death. */
function arrivalOf({ cycle, history: [first], ...letter }: Letter): DeathOrSend[] {
  if (cycle > 0 && first?.before.cycle !== 0) return [];
  const detail = first?.before.error_message ?? letter.error_message;
  // A later death has replaced the time of the first.
  const isFirst = letter.died_at !== null && (cycle === 0 || letter.died_at < letter.first_seen_at);
  return [{ event: 'died', at: isFirst ? letter.died_at : letter.first_seen_at, ...(detail && { detail }) }];
}

function eventsIn(cycle: number, letter: Letter): DeathOrSend[] {
  const attempts = letter.timeline.filter((one) => one.cycle === cycle);
  const sends = (letter.sends ?? []).filter((one) => one.cycle === cycle);
  const send = sends.find(({ origin }) => origin !== 'return');
  // The death that has led to a retry is the first attempt of the retry's cycle.
  const before = attempts.filter(({ outcome }) => outcome === 'retrying').flatMap(deathOf);
  const after = attempts.filter(({ outcome }) => outcome !== 'retrying');
  const returns = sends.filter((one) => one !== send);
  // A letter can be given back while it waits for its retry, and be taken back in time for it.
  const isEarly = (one: LetterSend) => send !== undefined && one.started_at < send.started_at;
  return [
    ...before,
    ...returns.filter(isEarly).flatMap(eventsOfReturn),
    ...sentIn(after, send, attempts),
    ...outcomeOf(after, send, letter),
    ...returns.filter((one) => !isEarly(one)).flatMap(eventsOfReturn),
  ];
}

function deathOf({ at, error, delivery }: TimelineAttempt): DeathOrSend[] {
  if (!error) return [];
  if (error.message.startsWith(REFUSAL))
    return [{ event: 'not_sent', at, detail: error.message.slice(REFUSAL.length) }];
  return [{ event: 'died', at, detail: error.message, ...(delivery && { delivery }) }];
}

/** A cycle has one send, however often its step was recorded. */
function sentIn(after: TimelineAttempt[], send: LetterSend | undefined, all: TimelineAttempt[]): DeathOrSend[] {
  const step = after.find(({ outcome }) => outcome === 'advanced');
  if (send ? send.state === 'not_sent' || send.state === 'sending' : !step) return [];
  // The log may lack the step, but the death before it has the number of the previous delivery.
  const previous = all.find(({ outcome }) => outcome === 'retrying')?.delivery;
  const delivery = step?.delivery ?? (previous && previous + 1);
  return [
    {
      event: 'sent',
      at: send ? (send.sent_at ?? send.started_at) : (step?.at ?? null),
      ...(delivery && { delivery }),
      ...(all.some(({ repeated }) => repeated) && { repeated: true }),
    },
  ];
}

function outcomeOf(after: TimelineAttempt[], send: LetterSend | undefined, letter: Letter): DeathOrSend[] {
  if (send && send.state !== 'died_again' && !isOpenSend(send.state))
    return [{ event: send.state, at: send.ended_at, ...(send.why && { detail: send.why }) }];
  // A cycle that has no record of its send ends with an attempt.
  const ends = after.flatMap((one): DeathOrSend[] =>
    one.outcome === 'succeeded' ? [{ event: 'not_seen_again', at: one.at }] : deathOf(one),
  );
  if (ends.length > 0 || !send) return ends;
  if (send.state !== 'died_again')
    return letter.state === 'waiting' && letter.cycle === send.cycle
      ? [{ event: send.state, at: send.watch_until }]
      : [];
  // The next cycle lists a death that has led to a retry. Otherwise, the log no longer has this death.
  const isListed = letter.timeline.some(({ cycle, outcome }) => cycle === send.cycle + 1 && outcome === 'retrying');
  return isListed ? [] : [{ event: 'died', at: send.ended_at }];
}

function eventsOfReturn({ state, sent_at: sent, ended_at: ended }: LetterSend): DeathOrSend[] {
  if (state !== 'given_back' && state !== 'taken_back') return [];
  const given = { event: 'given_back', at: sent ?? ended } as const;
  return state === 'taken_back' ? [given, { event: state, at: ended }] : [given];
}
