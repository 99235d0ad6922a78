import { refuseError } from '../../../messages/failure.ts';
import { type AnyKind, type SinkName, sinkNameOf } from '../../../messages/kind.ts';
import type { Attempt } from '../../../messages/message.ts';
import { copySink } from '../../../tables/copy/write.ts';
import { rowSink } from './rows.ts';
import { type How, noSink, type Plan, type PlanOptions, type Sink } from './sink.ts';

/** The `store` of a kind may fail, so it runs before its attempt is settled, in `store/transaction.ts`. */
const storeSink: Sink = {
  ...noSink,
  accept(kind, result) {
    refuseError(result, 'the handler');
    return { state: 'stored', kind, row: {}, result };
  },
};

/** In the order in which they write, because the rows of handlers may refer to copies. */
const SINKS: Record<SinkName, Sink> = { copy: copySink, row: rowSink, store: storeSink, none: noSink };

export const sinkOf = (kind: AnyKind): Sink => SINKS[sinkNameOf(kind)];

const sinkOfAttempt = ({ outcome }: Attempt): Sink => ('kind' in outcome ? sinkOf(outcome.kind) : noSink);

/** The statement that an attempt needs in the table of its kind. Undefined if it writes nothing there. */
export const statementOf = (attempt: Attempt): How | undefined => sinkOfAttempt(attempt).statementOf(attempt);

/** Combines the plans of all sinks that the attempts write to. */
export function planWrites(attempts: readonly Attempt[], options: PlanOptions): Plan {
  const sinks = attempts.map(sinkOfAttempt);
  const plans = Object.values(SINKS)
    .filter((sink) => sinks.includes(sink))
    .map((sink) =>
      sink.plan(
        attempts.filter((_, n) => sinks[n] === sink),
        options,
      ),
    );
  return {
    checks: plans.flatMap(({ checks }) => checks),
    async write(client, found) {
      const counts = [...found];
      for (const { checks, write } of plans) await write(client, counts.splice(0, checks.length));
    },
  };
}
