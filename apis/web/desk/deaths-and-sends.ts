// Merges the deaths and the sends of another program's letter. The functions are pure.
import Type, { type Static } from 'typebox';
import { SEND_STATES } from '../../../messages/letter-facts.ts';
import { TimelineAttempt } from '../messages/timeline.ts';
import { named, nullable, Time } from '../schemas.ts';
import { type LetterSend, meaningsOf } from './sends.ts';

const { died_again: _, ...STATES } = SEND_STATES;
const EVENTS = { died: 'it was dead-lettered', sent: 'we sent it back', ...STATES };

export const DeathOrSend = named('DeathOrSend', {
  event: Type.Enum(Object.keys(EVENTS) as (keyof typeof EVENTS)[], { description: meaningsOf(EVENTS) }),
  at: nullable(
    Time(
      'When it happened. For `due`, when the send may start, and for `watching`, when the watch ends at the earliest',
    ),
    'Null if unknown.',
  ),
  delivery: TimelineAttempt.properties.delivery,
  detail: Type.Optional(
    Type.String({
      description: 'The error of a death, why the letter is still due or was not sent, or why its fate is unknown.',
    }),
  ),
  repeated: TimelineAttempt.properties.repeated,
});
export type DeathOrSend = Static<typeof DeathOrSend>;

/** Both lists are sorted, oldest first. A death has the cycle of the send that has led to it, and the first one has cycle 0. */
export interface DeathsAndSends {
  deaths: readonly { cycle: number; died_at: string; error: string }[];
  sends: readonly LetterSend[];
}

interface Cycle {
  cycle: number;
  /** The retry or redrive that has begun the cycle. */
  send: LetterSend | undefined;
  death: DeathsAndSends['deaths'][number] | undefined;
  /** The retry to which the death has led. */
  retry: LetterSend | undefined;
  /** A return precedes the send if the letter was given back while it waited for a retry, and was taken back in time. */
  returnsBefore: LetterSend[];
  returnsAfter: LetterSend[];
}

function cyclesOf({ deaths, sends }: DeathsAndSends): Cycle[] {
  const numbers = new Set([...deaths, ...sends].map(({ cycle }) => cycle));
  return [...numbers]
    .sort((a, b) => a - b)
    .map((cycle) => {
      const own = sends.filter((one) => one.cycle === cycle);
      const send = own.find(({ origin }) => origin !== 'return');
      const returnsBefore = send ? own.slice(0, own.indexOf(send)) : [];
      return {
        cycle,
        send,
        death: deaths.find((one) => one.cycle === cycle),
        retry: sends.find((one) => one.cycle === cycle + 1 && one.origin === 'retry'),
        returnsBefore,
        returnsAfter: own.filter((one) => one !== send && !returnsBefore.includes(one)),
      };
    });
}

/** Only automatic retries are numbered. The service's first delivery is that of cycle 0. */
const deliveryOf = ({ cycle, send, retry }: Cycle) => (send?.origin === 'retry' || retry) && { delivery: cycle + 1 };

const hasLeft = ({ state }: LetterSend): boolean => state !== 'due' && state !== 'sending' && state !== 'not_sent';

/** Lists the events oldest first. A send that has not ended yet ends the list with its state. */
export const eventsOf = (letter: DeathsAndSends): DeathOrSend[] =>
  cyclesOf(letter).flatMap((cycle) => [
    ...cycle.returnsBefore.flatMap(eventsOfReturn),
    ...eventsOfSend(cycle),
    ...eventsOfDeath(cycle),
    ...cycle.returnsAfter.flatMap(eventsOfReturn),
  ]);

function eventsOfSend(cycle: Cycle): DeathOrSend[] {
  if (!cycle.send) return [];
  const { state, why, repeated, due_at, started_at, sent_at, watch_until, ended_at } = cycle.send;
  const sent: DeathOrSend[] = hasLeft(cycle.send)
    ? [{ event: 'sent', at: sent_at ?? started_at, ...deliveryOf(cycle), ...(repeated && { repeated }) }]
    : [];
  if (state === 'died_again') return sent;
  const detail = why && { detail: why };
  if (state === 'due') return [{ event: state, at: due_at, ...deliveryOf(cycle), ...detail }];
  return [...sent, { event: state, at: ended_at ?? watch_until, ...detail }];
}

function eventsOfDeath(cycle: Cycle): DeathOrSend[] {
  const { death, send } = cycle;
  if (death) return [{ event: 'died', at: death.died_at, detail: death.error, ...deliveryOf(cycle) }];
  // Erasure deletes the deaths, and a migrated letter may lack some.
  return send?.state === 'died_again' ? [{ event: 'died', at: send.ended_at, ...deliveryOf(cycle) }] : [];
}

function eventsOfReturn({ state, sent_at: sent, started_at: started, ended_at: ended }: LetterSend): DeathOrSend[] {
  if (state !== 'given_back' && state !== 'taken_back') return [];
  const given = { event: 'given_back', at: sent ?? started } as const;
  return state === 'taken_back' ? [given, { event: state, at: ended }] : [given];
}

/**
 * Lists the same history as attempts, for the clients that also show jobs. They have the positions of the letter's row: a death that leads
 * to a retry is the first attempt of the retry's cycle, and a send is one attempt together with its outcome.
 */
export const attemptsOf = (letter: DeathsAndSends): TimelineAttempt[] => cyclesOf(letter).flatMap(attemptsIn);

const BLANK = {
  record: 'recorded',
  duration_ms: null,
  info: null,
  consumer: null,
  error: null,
  next_attempt_at: null,
} as const;

function attemptsIn(cycle: Cycle): TimelineAttempt[] {
  const { send, death, retry } = cycle;
  const common = { ...BLANK, ...deliveryOf(cycle) };
  const own = {
    ...common,
    cycle: cycle.cycle,
    attempt: (send?.attempt ?? 0) + 1,
    ...(send?.repeated && { repeated: send.repeated }),
  };
  const failure = death && { at: death.died_at, error: { kind: 'transient', message: death.error } };
  if (failure && !retry) return [{ ...own, ...failure, outcome: 'dead' }];
  const attempts: TimelineAttempt[] = [];
  if (send?.state === 'not_seen_again') attempts.push({ ...own, outcome: 'succeeded', at: send.ended_at });
  else if (send && hasLeft(send)) attempts.push({ ...own, outcome: 'advanced', at: send.sent_at ?? send.started_at });
  if (failure && retry)
    attempts.push({
      ...common,
      ...failure,
      cycle: retry.cycle,
      attempt: 1,
      outcome: 'retrying',
      next_attempt_at: retry.due_at,
    });
  return attempts;
}
