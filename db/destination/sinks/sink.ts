import type pg from 'pg';
import { refuseError } from '../../../messages/failure.ts';
import type { AnyKind, Kinds } from '../../../messages/message-kind.ts';
import type { Attempt, Outcome } from '../../../messages/message.ts';
import type { Statement } from '../../together.ts';

/** The way in which a statement changes the table of a kind. */
export type How = 'insert' | 'replace' | 'delete';

/** Decides what a successful attempt writes to the destination, in the transaction that settles its message. */
export interface Sink<Kind extends AnyKind = AnyKind> {
  /** Checks the result of a handler. Throws an `InvalidResultError` if it cannot be written. */
  accept(kind: Kind, result: unknown): Outcome;
  /** The statements that a kind needs. Every message needs the first one, and changed or deleted source rows need the others. */
  statements(kind: Kind, source: { changes: boolean; deletes: boolean }): How[];
  /** The statement that an attempt of one of its kinds needs, if any. */
  statementOf(attempt: Attempt): How | undefined;
  /** Runs a statement without rows, so that PostgreSQL checks its table, its columns and the permissions. */
  probe(client: pg.ClientBase, kind: Kind, how: How): Promise<void>;
  /** Plans the writes of attempts of its kinds. They are in the order in which their handlers ended. */
  plan(attempts: readonly Attempt[], options: PlanOptions): Plan;
}

export interface PlanOptions {
  /** All kinds of the consumer. A write must not cascade through a foreign key into the table of a copy. */
  kinds: Kinds;
  /** If true, the writes may fail with a unique violation for a row that exists. The caller then repeats them without this option. */
  mayCopy?: boolean;
  /** If set, all copies are written in one statement, so that their foreign keys are checked only at its end. */
  together?: { parked: readonly { attempt: Attempt; column: string; mayBeNull: boolean }[] } | undefined;
}

export interface Plan {
  /** Statements that share a round trip with the changes of the messages. They may take locks, but change nothing. */
  checks: Statement[];
  /** `found` are the row counts of `checks`, or empty if those have not run. */
  write: (client: pg.PoolClient, found: readonly number[]) => Promise<void>;
}

/** Stores only the state of a message, and ignores the result of its handler. */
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
