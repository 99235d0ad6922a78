import type { DestinationRow } from './verifications.ts';
import type { SourceRow, SourceTable } from './protocol.ts';

/**
 * The data that is compared besides the version of a row:
 * - `copy`: the row that a copy has stored under the same key.
 * - `shared copy`: the same, but in a table that also holds the rows of other copies.
 * - `message`: the row that a plugin's kind has stored under the message ID.
 * - `version`: nothing, because only the handler knows what it has stored.
 */
export type Evidence = 'copy' | 'shared copy' | 'message' | 'version';

export interface Fault {
  type: 'missing' | 'different' | 'surplus';
  /** The columns that differ, or empty if unknown. */
  columns: string[];
  /** The current version is a dead letter, so the balance already accounts for it. */
  isDead: boolean;
  /** The row has changed since its message was discarded, so a repair has to restore the message. */
  isDiscarded: boolean;
  /** The destination has processed the current version, so no message in flight can explain the fault. */
  isCertain: boolean;
}

/** 'kept' means that the source row was deleted, but deletes are not copied. 'overruled' means that an operator edited or discarded the current version. */
type Verdict = Fault | 'equal' | 'in_flight' | 'kept' | 'overruled';

/** Compares a source row with its state in the destination. `source` is null if the source cannot read a row with this key. */
export function judgeRow(
  source: SourceRow | null,
  destination: DestinationRow,
  { evidence, table }: { evidence: Evidence; table: Pick<SourceTable, 'deletes' | 'columns'> },
): Verdict {
  const { message } = destination;
  if (message?.state === 'waiting') return 'in_flight';
  const exists = source !== null && source.stamp !== null;
  const contents = [source?.content ?? null, ...(source?.earlier ?? [])];
  const isCurrent = message !== null && message.version !== null && contents.includes(message.content);
  // A message without a version may have any state of the row.
  const mayBeCurrent = isCurrent || (exists && message?.version === null);
  const type = typeOf(source, destination, { evidence, exists, mayBeCurrent });
  if (type === undefined) return 'equal';
  const isDiscarded = message?.state === 'discarded';
  const hasDecision = isDiscarded ? !message.isIgnored : message?.isEdited && message.state !== 'dead';
  if (hasDecision && mayBeCurrent) return 'overruled';
  if (type === 'surplus' && table.deletes === 'keep' && isCurrent) return 'kept';
  if (source?.is_pending && !isCurrent) return 'in_flight';
  const differs = (n: number) => source?.columns && destination.columns && source.columns[n] !== destination.columns[n];
  return {
    type,
    columns: table.columns.filter((_, n) => type === 'different' && differs(n)).map(({ name }) => name),
    isDead: isCurrent && message.state === 'dead',
    isDiscarded,
    isCertain: isCurrent || source === null,
  };
}

function typeOf(
  source: SourceRow | null,
  { message, digest }: DestinationRow,
  { evidence, exists, mayBeCurrent }: { evidence: Evidence; exists: boolean; mayBeCurrent: boolean },
): Fault['type'] | undefined {
  const isCounted = message !== null && message.state !== 'deleted';
  if (!exists) {
    // For a handler, we have no row to compare. It has missed the deletion if that arrived after the message was discarded.
    const isProcessed = mayBeCurrent && !(evidence === 'version' && message?.isIgnored);
    return (isCounted && !isProcessed) || (evidence === 'copy' && digest !== null) ? 'surplus' : undefined;
  }
  const comparesValues = evidence === 'copy' || evidence === 'shared copy';
  if (comparesValues || (evidence === 'message' && message?.state === 'stored')) {
    if (digest === null) return 'missing';
    return digest === source?.digest ? undefined : 'different';
  }
  if (mayBeCurrent && !message?.isIgnored) return undefined;
  return isCounted ? 'different' : 'missing';
}
