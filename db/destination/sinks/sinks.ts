import { refuseError } from '../../../messages/failure.ts';
import { type AnyKind, type SinkName, sinkNameOf } from '../../../messages/message-kind.ts';
import type { Attempt } from '../../../messages/message.ts';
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

/** Combines the sinks of this folder with the one for copies, which `tables/` brings. */
export function createSinks(copySink?: Sink) {
  /** In the order in which they write, because the rows of handlers may refer to copies. */
  const all: Record<SinkName, Sink | undefined> = { copy: copySink, row: rowSink, store: storeSink, none: noSink };

  function of(kind: AnyKind): Sink {
    const sink = all[sinkNameOf(kind)];
    if (!sink) throw new TypeError(`kind "${kind.name}" needs the sink for copies`);
    return sink;
  }
  const ofAttempt = ({ outcome }: Attempt): Sink => ('kind' in outcome ? of(outcome.kind) : noSink);

  return {
    of,
    /** The statement that an attempt needs in the table of its kind. Undefined if it writes nothing there. */
    statementOf: (attempt: Attempt): How | undefined => ofAttempt(attempt).statementOf(attempt),
    /** Combines the plans of all sinks that the attempts write to. */
    plan(attempts: readonly Attempt[], options: PlanOptions): Plan {
      const sinks = attempts.map(ofAttempt);
      const plans = Object.values(all).flatMap((sink) => {
        const own = attempts.filter((_, n) => sinks[n] === sink);
        return sink && own.length > 0 ? sink.plan(own, options) : [];
      });
      return {
        checks: plans.flatMap(({ checks }) => checks),
        async write(client, found) {
          const counts = [...found];
          for (const { checks, write } of plans) await write(client, counts.splice(0, checks.length));
        },
      };
    },
  };
}
export type Sinks = ReturnType<typeof createSinks>;
