import type pg from 'pg';
import { refuseError } from '../../../messages/failure.ts';
import type { AnyKind, Kinds } from '../../../messages/message-kind.ts';
import type { Attempt, Outcome } from '../../../messages/message.ts';
import type { Statement } from '../../together.ts';

/** The type of write to perform on a kind's table. */
export type How = 'insert' | 'replace' | 'delete';

/** Decides what a successful attempt writes to the destination, in the transaction that settles its message. */
export interface Sink<Kind extends AnyKind = AnyKind> {
  /** Validates a handler's result. Throws an `InvalidResultError` if the result cannot be written. */
  accept(kind: Kind, result: unknown): Outcome;
  /** Lists the statement types a kind uses. The first is always required. The rest apply only to updated or deleted source rows. */
  statements(kind: Kind, source: { changes: boolean; deletes: boolean }): How[];
  /** Returns the statement type for this attempt, or undefined if there is nothing to write. */
  statementOf(attempt: Attempt): How | undefined;
  /** Runs a statement with zero rows, so that PostgreSQL validates the table, columns and privileges. */
  probe(client: pg.ClientBase, kind: Kind, how: How): Promise<void>;
  /** Has PostgreSQL convert the attempts' values to their column types, and writes nothing. Without `withValues`, the statements get no rows. */
  parse?(client: pg.ClientBase, attempts: readonly Attempt[], withValues: boolean): Promise<void>;
  /** Plans the writes for `attempts`, which are passed in the order their handlers finished. */
  plan(attempts: readonly Attempt[], options: PlanOptions): Plan;
}

export interface PlanOptions {
  /** All of the consumer's kinds. Used to stop a write from cascading through a foreign key into a copied table. */
  kinds: Kinds;
  /** Allows COPY, which may fail with a unique violation if a row already exists. The caller then retries without this option. */
  mayCopy?: boolean;
  /** If set, all copied rows are written in one statement, so foreign keys are not checked until every row is in place. */
  together?: { parked: readonly { attempt: Attempt; column: string; mayBeNull: boolean }[] } | undefined;
}

export interface Plan {
  /** Statements sent in the same round trip as the message state updates. They may take locks, but must not modify data. */
  checks: Statement[];
  /** `found` holds the row count of each statement in `checks`. It is empty if the checks were skipped. */
  write: (client: pg.PoolClient, found: readonly number[]) => Promise<void>;
}

/** Ignores the handler's result, so only the message state is stored. */
export const noSink: Sink = {
  accept(kind, result) {
    refuseError(result, 'the handler');
    return { state: 'stored', kind, row: {} };
  },
  statements: () => [],
  statementOf: () => undefined,
  probe: () => Promise.resolve(),
  plan: () => ({ checks: [], write: () => Promise.resolve() }),
};
