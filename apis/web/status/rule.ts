// Types and shared helpers for the rules in problems.ts.
import { identityOf } from '../../../messages/table-names.ts';
import type { SourceAnswer } from '../balance/source-apis.ts';
import type { Facts } from './facts.ts';
import type { KindFacts, LaneFacts } from './kinds.ts';
import type { Problem } from './schema.ts';

/** The overview's problem codes, plus three used only in notifications. Omits `not_watched`, since running a source without an API is valid. */
export type ProblemType =
  Exclude<Problem['code'], 'not_watched'> | 'destination_unavailable' | 'groups_blocked' | 'schema_added';

/** These problems stall an entire lane. */
export const STANDSTILL: ProblemType[] = [
  'broker_unavailable',
  'broker_blocked',
  'no_consumer',
  'lane_held',
  'lane_paused',
];

/** The fields that identify a problem. Don't reorder them: stored notification keys depend on this order. */
export const SUBJECTS = [
  'lane',
  'source',
  'queue',
  'table',
  'column',
  'kind',
  'process',
  'operation',
  'known_cause',
] as const;

/** Only `detail` may include message or row content, because notifications store and send every other field. */
export type Fields = Partial<Record<(typeof SUBJECTS)[number], string>> &
  Partial<Pick<Problem, 'count' | 'since' | 'detail' | 'severity'>> & {
    /** The affected kinds. If the list is empty, the problem may affect any kind. */
    kinds: string[];
    /** All queues that an `operation` touches, unless it also has jobs, or in which a `known_cause` has letters. */
    queues?: readonly string[];
    /** An affected message. Links open it instead of the rule's section. */
    message_id?: string;
  };
export type Finding = Fields & { type: ProblemType };

/**
 * Why a problem is no longer detected: it is resolved (`over`), we can't tell (`unknown`), its subject was removed from the config
 * (`unwatched`), or its occasional check did not run this time (`unchecked`). In the last case, the previous check's result still applies.
 */
export type Absence = 'over' | 'unknown' | 'unwatched' | 'unchecked';

interface Notifying<Stored> {
  absence(stored: Stored, facts: Facts): Absence;
  /** Returns the text to send when the problem is resolved. */
  over(stored: Stored): string;
  /** Titles used when several such problems open or resolve at once. `#` is replaced with the count. The default title describes the first problem. */
  many?: [open: string, over: string];
  /** Possible root causes. While a root cause affects the same kinds, this problem counts as a symptom and is neither announced nor resolved. */
  causes?: ProblemType[];
}

export type Rule<Found = Fields> = {
  /** Null hides the problem from the overview. Individual findings may override the severity. */
  severity: Problem['severity'] | null;
  section?: Problem['section'];
  find(facts: Facts): Found[];
  summary(stored: Omit<Found, 'detail'>): string;
  /** The text shown in the overview. Defaults to the summary followed by the detail. */
  text?(found: Found): string;
} & (Notifying<Omit<Found, 'detail'>> | { notifiedAs: ProblemType });

/** Type-checks a rule's callbacks against the fields returned by its `find`. */
export const rule = <Found extends Fields>(typed: Rule<Found>) => typed as unknown as Rule;

export const overIf = (isKnown: unknown): Absence => (isKnown ? 'over' : 'unknown');

// These helpers run `check` on each lane, kind or source, and tag each finding with that subject.
export const eachLane = <T>({ lanes }: Facts, check: (lane: LaneFacts) => T | false) =>
  lanes.flatMap((lane) => about({ kinds: lane.kinds, lane: lane.name }, check(lane)));
export const eachKind = <T>({ kinds }: Facts, check: (kind: KindFacts) => T | false) =>
  kinds.flatMap((one) => about({ kinds: [one.kind], kind: one.kind }, check(one)));
export const eachSource = <T extends Partial<Fields>>(facts: Facts, check: (answer?: SourceAnswer) => T[]) =>
  [...facts.answers].flatMap(([source, answer]) =>
    check(answer).map((found) => ({ kinds: kindsOf(facts, source, found.table), source, ...found })),
  );
const about = <S, T>(subject: S, found: T | false) => (found ? [{ ...subject, ...found }] : []);

/** Returns the kinds configured for a source or one of its tables. If they depend on a table pattern, returns [], which means "any kind". */
export function kindsOf({ sources }: Facts, source: string, table?: string): string[] {
  const { tables = [], patterns = [] } = sources?.[source]?.attached ?? {};
  const own = tables.filter((one) => (table ? identityOf(one.table) === identityOf(table) : patterns.length === 0));
  return [...new Set(own.map(({ kind }) => kind.name))];
}

export function overInLane({ lane }: Fields, { lanes }: Facts, isKnown: (state: LaneFacts) => unknown): Absence {
  const state = lanes.find(({ name }) => name === lane);
  return state ? overIf(isKnown(state)) : 'unwatched';
}

/** Decides whether a table's problem is resolved once it is no longer reported. An unreachable source or a stopped table may just hide it. */
export function overInSource({ source = '', table }: Fields, { answers }: Facts): Absence {
  const answer = answers.get(source);
  return answers.has(source) ? overIf(answer && !answer.stopped.some((one) => one.table === table)) : 'unwatched';
}

export const ifAny = (count = 0, minimum = 1) => count >= minimum && { count };
