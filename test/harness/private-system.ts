import { privatePostgres } from './private-services.ts';
import { createSharedSystem, createSystem } from './system.ts';

/** Creates a system whose destination and attempt log have their own servers, for tests in which these fail. */
export async function createPrivateSystem(env: Record<string, string> = {}) {
  const [shared, endput, attemptLog] = await Promise.all([
    createSharedSystem({ sources: 2 }),
    privatePostgres(['endput']),
    privatePostgres(['attempt_log']),
  ]);
  const urls = { ...shared.urls, endput: endput.url('endput'), attemptLog: attemptLog.url('attempt_log') };
  const system = createSystem(urls, { RUN_LEASE: '1m', ...env });
  return {
    ...system,
    servers: { endput, attemptLog },
    async stop(): Promise<void> {
      await system.stop();
      await Promise.all([shared.stop(), endput.remove(), attemptLog.remove()]);
    },
  };
}
export type PrivateSystem = Awaited<ReturnType<typeof createPrivateSystem>>;
