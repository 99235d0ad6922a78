import type { Report } from './finding.ts';

/** The tolerated clock skew, in milliseconds. */
const MAX_SKEW = 5_000;

/**
 * Warns if a server's clock differs from this machine's. Skew makes attempt records expire at the wrong time, because our processes timestamp them and the
 * attempt log expires them. Due times are unaffected, since they use only the destination's clock. Both numeric arguments are in milliseconds.
 */
export function checkClock(report: Report, address: string, ahead: number, uncertainty: number): void {
  if (Math.abs(ahead) - uncertainty <= MAX_SKEW) {
    report.ok('clock', 'the clock agrees with that of this machine');
    return;
  }
  const difference = `${Math.round(Math.abs(ahead) / 1_000)} s ${ahead > 0 ? 'ahead of' : 'behind'}`;
  report.warning(
    'clock',
    `the clock of ${address} is ${difference} that of this machine, so times at the desk are wrong and attempts expire at the wrong ` +
      'time: synchronize both with NTP (timedatectl shows whether a machine is synchronized)',
  );
}
