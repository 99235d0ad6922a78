/**
 * The functions that we have dropped or changed on purpose, each under the last release that had them. Add a line only if neither a user nor a
 * process of that release can call the function, and say why.
 */
export const SQL_CHANGES: Record<'destination' | 'source', Record<string, string[]>> = {
  // Only other SQL functions of the scheduler called these, and an upgrade replaces all of them together.
  destination: {
    '1.5.0': [
      'ingestion.behind(uuid, integer) is gone',
      'ingestion.end_holds(cursors, uuid[], bigint[]) is gone',
      'ingestion.give_back_leases(lanes, timestamp with time zone, uuid[], bigint[]) is gone',
      'ingestion.take_back_leases(lanes, cursors, timestamp with time zone, boolean) is gone',
    ],
    '1.4.0': [
      'ingestion.admit_arrivals(lanes, timestamp with time zone) takes other arguments',
      'ingestion.debounce(lanes, timestamp with time zone, uuid[]) takes other arguments',
      'ingestion.end_holds(lanes, uuid[], bigint[]) is gone',
      'ingestion.expect_intake_lag(lanes, timestamp with time zone) takes other arguments',
      'ingestion.free_debounce_keys(uuid[]) takes other arguments',
      'ingestion.free_slots(lanes) takes other arguments',
      'ingestion.grant_leases(lanes, timestamp with time zone, integer, timestamp with time zone) takes other arguments',
      'ingestion.hold_groups(lanes, timestamp with time zone, uuid[], bigint[], text[], bigint[]) takes other arguments',
      'ingestion.merge_pending(lanes, timestamp with time zone, integer) takes other arguments',
      'ingestion.next_turn_at(lanes, boolean) takes other arguments',
      'ingestion.take_back_leases(lanes, timestamp with time zone, boolean) is gone',
    ],
  },
  // Only the triggers of those releases called these, and today's triggers replace them.
  source: {
    '1.3.0': ['ingestion.merge_entries(regclass, tid) is gone'],
    '1.2.0': ['ingestion.key_columns(oid, text, integer) is gone'],
  },
};
