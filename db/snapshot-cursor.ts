// Finds the rows that were committed since the last read. A timestamp would miss some, because a slow writer commits old rows after
// newer ones. So the cursor is a snapshot, and a row is new if that snapshot could not see its transaction.

/** `at` is the time of the snapshot. Use it to bound the scan, because no index can find the new rows. */
export type SnapshotCursor = Record<'snapshot' | 'at', string>;

/** Selects the cursor for the next read. It must be part of the statement that reads the rows. */
export const CURSOR = `json_build_object('snapshot', pg_current_snapshot()::text, 'at', now()) as cursor`;

/** An SQL condition that holds for a row that was inserted or updated after `snapshot`, which is a parameter such as `$1`. */
export const isWrittenAfter = (snapshot: string): string => `(
  age(xmin) <= (select age(pg_snapshot_xmax(${snapshot})::xid)) or xmin = any (array(select pg_snapshot_xip(${snapshot})::xid)))`;
