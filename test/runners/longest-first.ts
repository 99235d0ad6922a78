import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** The files that take longest, as the end of `.ci/run` lists them. */
export const LONGEST = [
  'test/package/projects.',
  'plugins/queues/dead-letters/random/take-all.',
  'test/e2e/verify.',
  'test/differential/',
  'local/launcher.',
  'test/surroundings/recovery.',
  'test/status/readiness.',
  'test/tables/stale-rows.',
  'test/browser/desk/letter.',
  'test/package/init.',
  'consumer/scheduler/jobs.e2e.',
  'test/privacy/erasure.',
  'plugins/queues/dead-letters/sending/hazards.',
  'test/releases/upgrade.',
  'tables/schema/keys.',
  'consumer/quarantine/leases.',
  'test/tables/formats.',
  'local/services/rabbitmq.',
  'test/browser/desk/accessibility.',
  'test/browser/storefront/system-outages.',
];

/** Starts the longest files first, so that none of them runs alone at the end. In a fresh clone, Vitest could only go by their sizes. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const longest = LONGEST.flatMap((part) => sorted.filter(({ moduleId }) => moduleId.includes(part)));
    return [...new Set([...longest, ...sorted])];
  }
}
