/** `npm run reliability-table`: writes the results of `make faults` to bench/README.md. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readClusterMeasurements } from './cluster-results.ts';
import { MATRIX } from './matrix.ts';
import { withClusterMeasurements, withMeasurements } from './reliability-table.ts';
import { readResults } from './results.ts';

const document = join(import.meta.dirname, '..', '..', 'bench', 'README.md');
const measured = withMeasurements(readFileSync(document, 'utf8'), readResults(), MATRIX);
writeFileSync(document, withClusterMeasurements(measured, readClusterMeasurements()));
