import { defineConfig } from 'vitest/config';
import { AT_ONCE } from './test/harness/at-once.ts';

const ANYWHERE =
  '{runtime,messages,config,orders,queues,webhooks,demo,released,testing,rabbitmq,db,consumer,apis,kafka-relay,doctor,cli,local,build,bench,examples,test}/**/*';
const CHECKER = 'test/faults/checker/**';
const SERVERS = { globalSetup: ['test/harness/global-setup.ts'] };

const project = (name: string, include: string, more: object = SERVERS) => ({
  test: {
    name,
    include: [include],
    // Tests wait for events and have no time limits. These timeouts only end tests that hang, even on the slowest machine.
    ...{ testTimeout: 600_000, hookTimeout: 600_000, maxWorkers: AT_ONCE },
    // The files of a worker share its modules: loading them again for each file would take longer than many tests.
    isolate: false,
    setupFiles: ['test/harness/seed.ts'],
    ...more,
  },
});

/** A test file belongs to one project. `test/run-tests.ts` says which of them `make test` runs, and which `make test-more`. */
export default defineConfig({
  test: {
    projects: [
      project('unit', `${ANYWHERE}.unit.test.ts`, { exclude: [CHECKER] }),
      project('integration', `${ANYWHERE}.integration.test.ts`, { ...SERVERS, exclude: [CHECKER, 'local/**'] }),
      project('e2e', 'test/{e2e,package}/*.e2e.test.ts'),
      // The same files on the installed broker, and on the others.
      project('broker', `${ANYWHERE}.broker.test.ts`),
      project('other-brokers', `${ANYWHERE}.broker.test.ts`, { ...SERVERS, provide: { onOtherBrokers: true } }),
      project('launcher', 'local/**/*.integration.test.ts'),
      project('checker', `${CHECKER}/*.test.ts`),
      // Most of them run against a fake system.
      project('browser', 'test/browser/**/*.browser.test.ts', {
        ...SERVERS,
        // One page keeps a core busy, and pages give up on a server that is silent for too long.
        maxWorkers: AT_ONCE - 2,
        sequence: { groupOrder: 1 },
      }),
      project('faults', 'test/faults/*.faults.test.ts', {
        ...SERVERS,
        // One of the faults lasts ten minutes.
        testTimeout: 1_800_000,
        // Each file runs several servers. The complete run also measures times, so each test has the machine to itself.
        maxWorkers: process.env.FAULTS === 'whole' ? 1 : AT_ONCE - 1,
        sequence: { groupOrder: 2 },
      }),
      project('docker', 'test/docker/*.docker.test.ts', {}),
    ],
  },
});
