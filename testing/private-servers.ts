import { mkdtemp, realpath, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BROKER_PROGRAMS, missingRequirements, planInstallation, thisMachine } from '../local/install.ts';
import { freePort } from '../local/services/ports.ts';
import { startPostgres } from '../local/services/postgres.ts';
import { findRabbitmq, startRabbitmq } from '../local/services/servers.ts';
import { startWatchdog } from '../local/services/watchdog.ts';
import { newPassword } from '../local/settings.ts';
import { withUnpacked } from '../local/unpack.ts';
import { UserError } from '../local/user-error.ts';
import { dataFolder } from '../runtime/data-folder.ts';

const DATABASE = 'destination';

/** Starts PostgreSQL, and optionally RabbitMQ, in a temporary folder. Cleans up if startup fails, or if this process ends first. */
export async function startPrivateServers(withBroker: boolean) {
  // For non-root users, the `start` command may have unpacked RabbitMQ into the project's data folder. Reuse only those binaries.
  const env = await withUnpacked(process.env, dataFolder(process.env));
  const missing = missingRequirements(withBroker ? BROKER_PROGRAMS : [], env.PATH);
  // A test never installs anything, even as root.
  if (missing.length > 0)
    throw new UserError(planInstallation(missing, { ...thisMachine(), isRoot: false }).advice ?? '');

  const [databasePort, port, managementPort] = await Promise.all([freePort(), freePort(), freePort()]);
  const folder = await realpath(await mkdtemp(join(tmpdir(), 'order-ingestion-test-')));
  const stopWatchdog = startWatchdog(folder);
  const shared = { password: newPassword(), env };
  const starting = [
    startPostgres({
      ...{ ...shared, name: 'destination', folder: join(folder, 'destination'), port: databasePort },
      ...{ databases: [DATABASE], fsync: false },
    }),
    withBroker
      ? startRabbitmq({
          ...shared,
          folder: join(folder, 'rabbitmq'),
          port,
          managementPort,
          serverDir: findRabbitmq(env.PATH),
        })
      : Promise.resolve(undefined),
  ] as const;
  const stop = async () => {
    const started = (await Promise.allSettled(starting)).flatMap((one) =>
      one.status === 'fulfilled' ? (one.value ?? []) : [],
    );
    // Kill RabbitMQ, which would spend seconds saving throwaway data. PostgreSQL needs a clean shutdown to release its shared memory.
    await Promise.all(started.map((server) => (server.name === 'rabbitmq' ? server.kill() : server.stop())));
    await rm(folder, { recursive: true, force: true, maxRetries: 3 });
    stopWatchdog();
  };
  try {
    const [postgres, rabbitmq] = await Promise.all(starting);
    const urls = {
      DESTINATION_DATABASE_URL: postgres.url(DATABASE),
      ATTEMPT_LOG_URL: postgres.url(DATABASE),
      // An empty URL keeps the application under test from falling back to a real broker.
      RABBITMQ_URL: rabbitmq?.url ?? '',
      RABBITMQ_MANAGEMENT_URL: rabbitmq?.managementUrl ?? '',
    };
    return { urls, folder, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}
