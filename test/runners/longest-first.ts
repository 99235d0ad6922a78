import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** The files that take longest, as the end of `.ci/run` lists them. */
export const LONGEST = [
  'test/package/projects.',
  'test/e2e/verify.',
  'desk/random/',
  'desk/watch/watcher.',
  'desk/send/hazards.',
  'desk/send/retries.broker.',
  'cli/desk/ownership.',
  'cli/desk/desk.e2e.',
  'test/differential/',
  'test/package/init.',
  'test/package/light.',
  'test/surroundings/recovery.',
  'test/releases/upgrade.',
  'test/browser/explanation.',
  'test/browser/queues.',
  'test/browser/desk/login.',
  'local/launcher.',
  'test/tables/stale-rows.',
  'consumer/quarantine/reading.',
  'test/frameworks/recorded.',
  'tables/schema/keys.',
];

/** Starts the longest files first, so that none of them runs alone at the end. In a fresh clone, Vitest could only go by their sizes. */
export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const longest = LONGEST.flatMap((part) => sorted.filter(({ moduleId }) => moduleId.includes(part)));
    return [...new Set([...longest, ...sorted])];
  }
}
