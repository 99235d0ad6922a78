// Shared objects that releases 1.2.0 and 1.3.0 created, and that nothing uses today. A database may still have them, so `detach` has to
// recognize them. The values are proofs, as in own-objects.ts.
export const RETIRED_TABLES = { hidden_tables: 'source id name pattern columns' };

export const RETIRED_FUNCTIONS = {
  'key_columns(oid, text, integer)': 'attrelid = of_table',
  'merge_entries(regclass, tid)': 'indrelid = list',
};
