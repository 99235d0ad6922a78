import { onTestFinished, vi } from 'vitest';
import { MIN_TIMEOUT_VARIABLE } from '../../runtime/response-timeout.ts';

/** Lets response timeouts expire as they do in production, until the end of this test. Call it if a server is silent on purpose. */
export function useRealTimeouts(): void {
  vi.stubEnv(MIN_TIMEOUT_VARIABLE, undefined);
  onTestFinished(() => void vi.unstubAllEnvs());
}
