import { refuseError } from '../../../messages/failure.ts';
import { type AnyKind, type SinkName, sinkNameOf } from '../../../messages/message-kind.ts';
import type { Attempt } from '../../../messages/message.ts';
import { blamingValues, ignoreTableError, isTableError } from '../../errors.ts';
import { inTransaction, type Pool } from '../../pool.ts';
import { rowSink } from './rows.ts';
import { type How, noSink, type Plan, type PlanOptions, type Sink } from './sink.ts';

/** The sink for kinds with `store` or `storeMany`. It writes nothing itself: it keeps the result, which `store/transaction.ts` passes on. */
const storeSink: Sink = {
  ...noSink,
  accept(kind, result) {
    refuseError(result, 'the handler');
    return { state: 'stored', kind, row: {}, result };
  },
};

/** Combines the sinks in this folder with the copy sink provided by `tables/`. */
export function createSinks(copySink?: Sink) {
  /** Listed in write order. Copies come first because rows returned by handlers may reference them. */
  const all: Record<SinkName, Sink | undefined> = { copy: copySink, row: rowSink, store: storeSink, none: noSink };

  function of(kind: AnyKind): Sink {
    const sink = all[sinkNameOf(kind)];
    if (!sink) throw new TypeError(`kind "${kind.name}" needs the sink for copies`);
    return sink;
  }
  const ofAttempt = ({ outcome }: Attempt): Sink => ('kind' in outcome ? of(outcome.kind) : noSink);

  return {
    of,
    /** Returns the statement type for this attempt, or undefined if the attempt writes nothing to its kind's table. */
    statementOf: (attempt: Attempt): How | undefined => ofAttempt(attempt).statementOf(attempt),
    /** Rethrows the error of a write. If it only looks like a table error, and a value is its cause, throws a refusal of the row instead. */
    async blame(pool: Pool, attempts: readonly Attempt[], error: unknown): Promise<never> {
      for (const sink of isTableError(error) ? new Set(attempts.map(ofAttempt)) : []) {
        const own = attempts.filter((attempt) => ofAttempt(attempt) === sink);
        await blamingValues((withValues) =>
          inTransaction(pool, async (client) => sink.parse?.(client, own, withValues)),
        ).catch(ignoreTableError);
      }
      throw error;
    },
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
