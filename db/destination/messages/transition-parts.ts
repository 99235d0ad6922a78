// The inputs and conditions that several transitions share.
import type { Message } from '../../../messages/message.ts';
import type { Columns } from '../../bulk.ts';

export const ANY_STATE = ['waiting', 'stored', 'deleted', 'dead', 'discarded'] as const;

export const CYCLE_AND_ATTEMPT: Columns<Pick<Message, 'cycle' | 'attempt'>> = {
  cycle: ['int4', ({ cycle }) => cycle],
  attempt: ['int4', ({ attempt }) => attempt],
};

/** The state and position that the message's row must still have. A message in the state `new` has since been inserted as `waiting`. */
export const POSITION: Columns<Message> = {
  was: ['text', ({ state }) => (state === 'new' ? 'waiting' : state)],
  ...CYCLE_AND_ATTEMPT,
};
export const AT_POSITION = 'm.state = i.was and m.cycle = i.cycle and m.attempt = i.attempt';

/** An item with no placement keeps its current lane and group. An empty group key is encoded as null, hence the `coalesce`. */
export const TAKES_PLACEMENT = {
  lane: 'coalesce(i.lane, m.lane)',
  group_key: `case when i.lane is null then m.group_key else coalesce(i.group_key, '') end`,
  priority: 'case when i.lane is null then m.priority else i.priority end',
  debounce: 'case when i.lane is null then m.debounce else i.debounce end',
};

/** The columns of a message that may quote its data. */
export type QuotingTexts = Record<'title' | 'error_message' | 'error_stack' | 'failures' | 'died_in', string | null>;

export const QUOTING: Columns<QuotingTexts> = {
  title: ['text', ({ title }) => title ?? undefined],
  error_message: ['text', ({ error_message: message }) => message ?? undefined],
  error_stack: ['text', ({ error_stack: stack }) => stack ?? undefined],
  failures: ['text', ({ failures }) => failures ?? undefined],
  died_in: ['text', ({ died_in: queue }) => queue ?? undefined],
};
/** An erasure clears these texts without a new revision, so the revision alone cannot tell whether they have changed. */
export const DIGEST_OF_TEXTS = `hashtextextended(row(m.revision, m.${Object.keys(QUOTING).join(', m.')})::text, 0)::text`;
