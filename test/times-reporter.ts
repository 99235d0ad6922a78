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

/** Prints the times of each file that has taken at least a second, slowest first, and the total of each project. */
export default class TimesReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const lines = ['\n elapsed     CPU  (seconds)'];
    for (const name of new Set(modules.map(({ project }) => project.name))) {
      const files = modules
        .filter(({ project }) => project.name === name)
        .map((module) => ({ title: `  ${module.relativeModuleId}`, elapsed: 0, cpu: 0, ...module.meta().times }))
        .sort((a, b) => b.elapsed - a.elapsed);
      const sum = (time: keyof FileTimes) => files.reduce((total, file) => total + file[time], 0);
      const total = { title: `all ${files.length} files of ${name}`, elapsed: sum('elapsed'), cpu: sum('cpu') };
      for (const { title, elapsed, cpu } of [total, ...files.filter((file) => file.elapsed >= 1)])
        lines.push(`${elapsed.toFixed(1).padStart(8)}${cpu.toFixed(1).padStart(8)}  ${title}`);
    }
    process.stdout.write(`${lines.join('\n')}\n`);
  }
}
