export const print = (text: string): void => void process.stdout.write(`${text}\n`);

export function warn(warnings: readonly string[]): void {
  for (const warning of warnings) process.stderr.write(`Warning: ${warning}\n`);
}
