import type { Registry } from 'prom-client';
import { createMeters } from '../../../runtime/meters.ts';

export function createOrderMetrics(registry: Registry) {
  const { counter } = createMeters(registry);
  const inserted = counter('source_rows_inserted_total', 'Rows inserted into the source, by endpoint.', 'by');
  // Initialize each series to zero, or rate() would miss its first increment.
  for (const by of ['import', 'insert-data']) inserted.inc({ by }, 0);
  return { inserted, rejected: counter('source_import_rows_rejected_total', 'Rows that imports rejected.') };
}
export type OrderMetrics = ReturnType<typeof createOrderMetrics>;
