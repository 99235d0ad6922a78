import { rmSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { TestProject } from 'vitest/node';
import { buildPrograms } from '../../build/build.ts';
import { endProcesses, findLeftovers } from '../../local/services/process.ts';
import type { TestBroker, TestServices } from './context.ts';
import './end-with-worker.ts';
import { borrowKeptServers } from './kept-servers.ts';
import { allOrFirstError, createServersFolder, type Started, startOtherBrokers, startServers } from './servers.ts';
import type { RunningBroker } from './vhosts.ts';

/** The RabbitMQ series that broker tests should cover. */
const WANTED = ['3.10', '4.0', '4.3'];

/** Shared by all projects of a run. Each project loads this module again, so module state is not enough. */
const shared = globalThis as { orderIngestionTests?: { started: ReturnType<typeof startServices>; users: number } };

/** Starts servers once for all projects and stops them after the last one. It reuses those of `make servers` if they are running. */
export default async function setup(project: TestProject): Promise<() => Promise<void>> {
  const run = (shared.orderIngestionTests ??= { started: startServices(), users: 0 });
  run.users += 1;
  const { services, end } = await run.started;
  project.provide('services', services);
  return async () => {
    run.users -= 1;
    if (run.users > 0) return;
    delete shared.orderIngestionTests;
    await end(project.vitest.state.getCountOfFailedTests() > 0 || Boolean(process.env.KEEP));
  };
}

async function startServices() {
  const kept = await borrowKeptServers();
  const folder = kept?.folder ?? (await createServersFolder());
  const started: Started = [];
  const removeFolder = () => {
    if (!process.env.KEEP) rmSync(folder, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 });
  };
  // If the run is interrupted, for example by Ctrl-C, `end` is not called and the servers stop with this process.
  process.once('exit', removeFolder);
  const end = async (keep: boolean) => {
    process.off('exit', removeFolder);
    // Their data is not needed, and a clean stop of RabbitMQ 3.10 takes 6 s.
    await Promise.allSettled(started.map((server) => server.kill()));
    // Processes whose test worker was killed.
    await endProcesses(await findLeftovers(folder));
    if (keep) process.stderr.write(`The servers' data and logs are kept in ${kept ? dirname(folder) : folder}\n`);
    else await rm(folder, { recursive: true, force: true });
    kept?.giveBack();
  };
  try {
    const [{ postgresUrls, redisUrl, broker }, otherBrokers] = await allOrFirstError([
      kept ? Promise.resolve(kept.servers) : startServers(folder, started),
      startOtherBrokers(folder, started),
      // Tests start the commands of the package, as users do.
      buildPrograms(),
    ]);
    const services: TestServices = {
      folder,
      postgresUrls,
      redisUrl,
      brokers: withMissing([broker, ...otherBrokers]),
      mongoUrl: process.env.MONGO_URL || undefined,
      kafkaUrl: process.env.KAFKA_URL || undefined,
    };
    return { services, end };
  } catch (error) {
    await end(true);
    throw error;
  }
}

function withMissing(running: readonly RunningBroker[]): TestBroker[] {
  const missing = WANTED.filter((series) => !running.some((broker) => broker.series === series));
  return [
    ...running,
    ...missing.map((series): TestBroker => ({
      available: false,
      series,
      why: `no RabbitMQ ${series} in TEST_RABBITMQ_DIRS`,
    })),
  ];
}
