/**
 * Returns the output of a Docker build's failed step. Parses progress lines such as `#6 0.185 text`, because the final build summary drops
 * or reorders lines that were written in several chunks.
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
