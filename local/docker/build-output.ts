/**
 * Returns what the failed step of a Docker build has printed. It reads the progress lines, such as `#6 0.185 text`, because the summary at
 * the end of a build loses and reorders lines that a command has written in several parts.
 */
export function failedStepOutput(lines: readonly string[]): string {
  const steps = new Map<string, string[]>();
  let failed: string[] = [];
  for (const line of lines) {
    const [, step, text] = /^#(\d+) (?:ERROR\b|\d+\.\d+ (.*))/.exec(line) ?? [];
    if (step === undefined) continue;
    const output = steps.get(step) ?? [];
    steps.set(step, output);
    if (text === undefined) failed = output;
    else output.push(text);
  }
  return failed.join('\n');
}
