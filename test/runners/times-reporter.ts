import { appendFileSync } from 'node:fs';
import type { Reporter, TestModule } from 'vitest/node';

/** The seconds that a test file has taken, including its imports and hooks. `harness/each-file.ts` measures them. */
export interface FileTimes {
  elapsed: number;
  /** On Linux, this includes the processes that the file has started. It never includes the shared servers. */
  cpu: number;
}

declare module 'vitest' {
  interface TaskMeta {
    times?: FileTimes;
  }
}

const lineOf = ({ title, elapsed, cpu }: FileTimes & { title: string }) =>
  `${elapsed.toFixed(1).padStart(8)}${cpu.toFixed(1).padStart(8)}  ${title}\n`;

/** Prints the total of each project, and the twenty files that took longest. If TEST_TIMES_FILE is set, appends all files to it. */
export default class TimesReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const files = modules
      .map((module) => ({
        project: module.project.name,
        title: module.relativeModuleId,
        elapsed: 0,
        cpu: 0,
        ...module.meta().times,
      }))
      .sort((a, b) => b.elapsed - a.elapsed);
    const totals = [...new Set(files.map(({ project }) => project))].map((name) => {
      const own = files.filter(({ project }) => project === name);
      const sum = (time: keyof FileTimes) => own.reduce((total, file) => total + file[time], 0);
      return { title: `all ${own.length} files of ${name}`, elapsed: sum('elapsed'), cpu: sum('cpu') };
    });
    const lines = [...totals, ...files.slice(0, 20)].map(lineOf);
    process.stdout.write(`\n elapsed     CPU  (seconds, without the shared servers)\n${lines.join('')}`);
    if (process.env.TEST_TIMES_FILE) appendFileSync(process.env.TEST_TIMES_FILE, files.map(lineOf).join(''));
  }
}
