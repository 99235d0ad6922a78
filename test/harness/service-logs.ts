import { tellsSecret } from './secret.ts';

/** The last lines of all services of this worker. */
const recent: string[] = [];

/** Returns the last lines that services have logged since the previous call. */
export const takeRecentLogs = (): string => recent.splice(0).join('\n');

/** Collects the log of a service. If a test fails, its error ends with the last lines. */
export function createServiceLog(name: string) {
  const lines: string[] = [];
  const leaks: string[] = [];
  return {
    lines,
    write: (text: string): void => {
      const line = text.trimEnd();
      if (lines.push(line) > 5_000) lines.shift();
      if (recent.push(`${name} | ${line.slice(0, 400)}`) > 30) recent.shift();
      if (tellsSecret(line)) leaks.push(line);
    },
    expectNoSecrets: (): void => {
      if (leaks.length > 0) throw new Error(`${name} logged a password:\n${leaks.join('\n')}`);
    },
  };
}
