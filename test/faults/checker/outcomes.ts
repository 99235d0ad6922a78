/** Compares what `outcome` or the view says about messages with their plans, the runs of their handlers, and their effects. */
import { groupBy, type Run } from './history.ts';
import type { SentMessage } from './stored.ts';
import type { Violation } from './violation.ts';

export interface Shown {
  name: string;
  state: string;
  error: string | null;
  result?: { run?: string; content?: string } | null;
}

export interface Outcomes {
  sent: readonly SentMessage[];
  shown: readonly Shown[];
  /** The run that has produced each effect, by the name of its message. They are read in the same snapshot as `shown`. */
  effects: ReadonlyMap<string, string>;
  /** They have to be read after `shown`. */
  runs: readonly (Run & { id: string })[];
}

/** These rules hold at every moment. */
export function* judgeOutcomes({ sent, shown, effects, runs }: Outcomes): Generator<Violation> {
  const planned = new Map(sent.map((message) => [message.name, message]));
  const runsOf = groupBy(runs, ({ name }) => name);
  for (const { name: about, state, error, result } of shown) {
    const message = planned.get(about);
    if (!message || message.mayRepeat) continue;
    const { end, keepsResult, isHidden, isErased, discardedAt } = message;
    const [effect, own = []] = [effects.get(about), runsOf.get(about)];
    const mayDie = !['stored', 'canceled', 'scheduled'].includes(end);
    const faults = {
      'its effect says otherwise': (state === 'stored') !== (effect !== undefined),
      'no attempt has failed': state === 'retrying' && (own.length === 0 || error === null),
      'it was not meant to die': state === 'dead' && !mayDie,
      'nobody has given it up': state === 'discarded' && discardedAt === undefined && message.notBefore === undefined,
      'it has run, or shares no key':
        state === 'replaced' && (own.length > 0 || !(message.debounceKey ?? message.uniqueKey)),
      'it must have no result': result && !(state === 'stored' && keepsResult),
      'its result is missing':
        !result && state === 'stored' && keepsResult && message.keep === Infinity && !(isErased && discardedAt),
      // A `store` that sends follow-ups gives its effect a run of its own.
      'its result is of another run': result && result.run !== effect && own.some(({ id }) => id === effect),
      'its result has other content': result && !isHidden && result.content !== message.content,
      'it shows a hidden value': isHidden && JSON.stringify([error, result]).includes(message.secret),
    };
    for (const [fault, applies] of Object.entries(faults))
      if (applies) yield { kind: 'wrong_outcome', about, detail: `it is ${state}, but ${fault}` };
  }
}
