import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { readClusterMeasurements } from './cluster-results.ts';
import { MATRIX } from './matrix.ts';
import { withClusterMeasurements, withMeasurements } from './reliability-table.ts';
import { readResults } from './results.ts';

const document = readFileSync('bench/README.md', 'utf8');
const results = readResults();
const names = MATRIX.map(({ name }) => name);

describe('bench/README.md', () => {
  it('contains the results of make faults; update it with npm run reliability-table', () => {
    expect(document).toBe(withMeasurements(document, results, MATRIX));
  });

  it('shows the worst times of a fault, and no recovery if no order was left', () => {
    const tableFor = (...times: object[]) => {
      const runs = times.flatMap((time) => results.slice(0, 1).map((one) => ({ ...one, ...time })));
      return withMeasurements('<!-- measured --><!-- /measured -->', runs, MATRIX);
    };
    const drained = { standstillSeconds: 12, recoverySeconds: undefined };
    const recovered = [0.5, 0].map((recoverySeconds) => ({ standstillSeconds: 3, recoverySeconds }));
    expect(tableFor(...recovered, drained)).toContain('| 12 | 0.5 |');
    expect(tableFor(drained)).toContain('| 12 |  |');
  });

  it('contains the measurements of a cluster', () => {
    const measured = readClusterMeasurements();
    expect(document).toBe(withClusterMeasurements(document, measured));
    for (const { fault, heldSeconds } of measured) {
      expect(document).toMatch(new RegExp(`^\\| ${fault} \\|.* ${heldSeconds} s \\|$`, 'm'));
    }
  });

  it('names every fault of the suite, measured or not, and no others', () => {
    expect(results.filter(({ fault }) => !names.includes(fault))).toEqual([]);
    for (const name of names) expect(document).toContain(name);
  });

  it('describes each fault with the current texts and settings of the suite', () => {
    const wiped = document.split('\n').find((line) => line.startsWith("| RabbitMQ's data directory is deleted"));
    expect(wiped).toMatch(/^\| [^|]+ \(with `RETRY_DELAYS` 30s\) \| Clear and run each source: /);
    for (const { name, sees, settings, sourceSettings } of MATRIX) {
      const row = document.split('\n').find((line) => line.startsWith(`| ${name} `));
      if (!row) continue;
      expect(row).toContain(`| ${sees} |`);
      for (const setting of Object.keys({ ...settings, ...sourceSettings })) expect(row).toContain(`\`${setting}\` `);
    }
  });

  it('cannot be updated without markers', () => {
    expect(() => withMeasurements('# nothing', results, MATRIX)).toThrow(RangeError);
    expect(() => withClusterMeasurements('# nothing', readClusterMeasurements())).toThrow(RangeError);
  });
});

it('no two faults have the same name', () => {
  expect(new Set(names).size).toBe(names.length);
});
