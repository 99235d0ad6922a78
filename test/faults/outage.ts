import { retry } from '../../runtime/keep-running.ts';
import { LONGEST_WAIT } from '../harness/eventually.ts';

/** Repeats a request until it succeeds, as the manual asks of clients during an outage. Use it only where the test itself causes the outage. */
export const despiteOutage = <T>(request: () => Promise<T>): Promise<T> =>
  retry(request, {
    stop: AbortSignal.timeout(LONGEST_WAIT),
    backoff: { shortest: 50, longest: 300 },
    onFailure: () => undefined,
  });
