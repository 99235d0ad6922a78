// The shape of a rule in problems.ts, and the parts that several rules share.
import { identityOf } from '../../../messages/table-names.ts';
import type { SourceAnswer } from '../balance/source-apis.ts';
import type { Facts } from './facts.ts';
import type { KindFacts, LaneFacts } from './kinds.ts';
import type { Problem } from './schema.ts';

/** The last three are only notified. `not_watched` describes a choice of the operator, so it has no rule. */
export type ProblemType =
  Exclude<Problem['code'], 'not_watched'> | 'destination_unavailable' | 'groups_blocked' | 'schema_added';

/** The fields that identify a problem. Their order is part of the keys that notifications store. */
export const SUBJECTS = ['lane', 'source', 'queue', 'table', 'column', 'kind'] as const;

/** Notifications store and send all fields except `detail`, so no other field may quote a message or a row. */
export type Fields = Partial<Record<(typeof SUBJECTS)[number], string>> &
  Partial<Pick<Problem, 'count' | 'since' | 'detail' | 'severity'>> & {
    /** The affected kinds. If the list is empty, the problem may affect any kind. */
    kinds: string[];
  };
export type Finding = Fields & { type: ProblemType };

/** Why a problem is no longer found: it is over, the facts cannot tell, or its subject has left the config. */
export type Absence = 'over' | 'unknown' | 'unwatched';

interface Notifying<Stored> {
  absence(stored: Stored, facts: Facts): Absence;
  /** Announces the end of the problem. */
  over(stored: Stored): string;
  /** The titles for the beginning and the end of several such problems, where `#` is their number. By default, the title describes the first. */
  many?: [open: string, over: string];
  /** While one of these problems affects the same kinds, this one is only a symptom, and is neither announced nor resolved. */
  causes?: ProblemType[];
}

export type Rule<Found = Fields> = {
  /** Null if the overview does not list the problem. A finding may override it. */
  severity: Problem['severity'] | null;
  section?: Problem['section'];
  find(facts: Facts): Found[];
  summary(stored: Omit<Found, 'detail'>): string;
  /** The text in the overview, by default the summary followed by the detail. */
  text?(found: Found): string;
} & (Notifying<Omit<Found, 'detail'>> | { notifiedAs: ProblemType });

/** Checks the texts of a rule against the fields that it finds. */
export const rule = <Found extends Fields>(typed: Rule<Found>) => typed as unknown as Rule;

export const overIf = (isKnown: unknown): Absence => (isKnown ? 'over' : 'unknown');

// These functions run a check on each lane, kind or source, and add the subject to the fields that it returns.
export const eachLane = <T>({ lanes }: Facts, check: (lane: LaneFacts) => T | false) =>
  lanes.flatMap((lane) => about({ kinds: lane.kinds, lane: lane.name }, check(lane)));
export const eachKind = <T>({ kinds }: Facts, check: (kind: KindFacts) => T | false) =>
  kinds.flatMap((one) => about({ kinds: [one.kind], kind: one.kind }, check(one)));
export const eachSource = <T extends Partial<Fields>>(facts: Facts, check: (answer?: SourceAnswer) => T[]) =>
  [...facts.answers].flatMap(([source, answer]) =>
    check(answer).map((found) => ({ kinds: kindsOf(facts, source, found.table), source, ...found })),
  );
const about = <S, T>(subject: S, found: T | false) => (found ? [{ ...subject, ...found }] : []);

/** Returns the kinds that the config names for a source, or for one of its tables. The kinds of a pattern are not known in advance. */
export function kindsOf({ sources }: Facts, source: string, table?: string): string[] {
  const { tables = [], patterns = [] } = sources?.[source]?.attached ?? {};
  const own = tables.filter((one) => (table ? identityOf(one.table) === identityOf(table) : patterns.length === 0));
  return [...new Set(own.map(({ kind }) => kind.name))];
}

export function overInLane({ lane }: Fields, { lanes }: Facts, isKnown: (state: LaneFacts) => unknown): Absence {
  const state = lanes.find(({ name }) => name === lane);
  return state ? overIf(isKnown(state)) : 'unwatched';
}

/** A source says nothing else about a table while that table is stopped. */
export function overInSource({ source = '', table }: Fields, { answers }: Facts): Absence {
  const answer = answers.get(source);
  return answers.has(source) ? overIf(answer && !answer.stopped?.some((one) => one.table === table)) : 'unwatched';
}

export const ifAny = (count = 0, minimum = 1) => count >= minimum && { count };
