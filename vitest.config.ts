import { defineConfig } from 'vitest/config';
import { MIN_TIMEOUT_VARIABLE } from './runtime/response-timeout.ts';
import { AT_ONCE } from './test/harness/at-once.ts';

const ANYWHERE =
  '{runtime,messages,config,tables,plugins,demo,testing,rabbitmq,db,consumer,apis,kafka-relay,doctor,cli,local,build,bench,examples,test}/**/*';
const CHECKER = 'test/faults/checker/**';
/** These integration tests run with the end-to-end tests, because they would take most of the time of `make test`. */
const SLOW = [
  // They start their own processes or servers.
  '{test/releases,examples/checkout,examples/contacts}/*.integration.test.ts',
  '{test/e2e,local/services}/*.broker.test.ts',
  // They mostly wait for periodic work or for a timeout.
  'test/{budgets,erasure,large-rows,old-snapshots,overview,prefix,problems,retention,stale-rows,without-broker}.integration.test.ts',
  'apis/web/{balance/balance,dead-letters/worker,totals/totals}.integration.test.ts',
  '{consumer/broker/connections,consumer/tables/descriptions,consumer/scheduler/pump,consumer/other-kinds,db/attempt-log/attempt-log,doctor/published}.integration.test.ts',
  'tables/{read/problems,schema/keys,schema/types}.integration.test.ts',
  // They try long random sequences.
  '{apis/web/any-request,tables/capture/attached,test/search-index}.integration.test.ts',
];

const SERVERS = { globalSetup: ['test/harness/global-setup.ts'], env: { [MIN_TIMEOUT_VARIABLE]: '30000' } };
/** Here, a wait can include several starts of a process, with a backoff between them. */
const PROCESSES = { ...SERVERS, env: { ...SERVERS.env, TEST_LONGEST_WAIT: '120000' } };
/** These tests kill servers and have the timeouts of production, so each file has the machine to itself. */
const FAULTS = {
  ...SERVERS,
  env: { TEST_LONGEST_WAIT: '300000' },
  // One of the faults lasts ten minutes.
  testTimeout: 1_800_000,
  maxWorkers: 1,
  sequence: { groupOrder: 2 },
};
const RANDOM_FAULTS = 'test/faults/features.faults.test.ts';

const project = (name: string, include: string[], more: object) => ({
  test: {
    name,
    include,
    // Tests wait for events and have no time limits. These timeouts only end tests that hang, even on the slowest machine.
    ...{ testTimeout: 600_000, hookTimeout: 600_000, maxWorkers: AT_ONCE },
    // The files of a worker share its modules: loading them again for each file would take longer than many tests.
    isolate: false,
    // Node loads the built package itself, as it does for users.
    server: { deps: { external: [/\/dist\/.*\.js$/] } },
    // The summary of CI quotes an assertion's message but not its diff. By default, the message shows only 40 characters of a value.
    chaiConfig: { truncateThreshold: 500 },
    setupFiles: ['test/harness/each-file.ts'],
    ...more,
  },
});

/** A test file belongs to one project. `test/run-tests.ts` says which command runs which projects. */
export default defineConfig({
  test: {
    projects: [
      project('unit', [`${ANYWHERE}.unit.test.ts`], { exclude: [CHECKER] }),
      project('integration', [`${ANYWHERE}.{integration,broker}.test.ts`], { ...SERVERS, exclude: [CHECKER, ...SLOW] }),
      project('e2e', [`${ANYWHERE}.e2e.test.ts`, ...SLOW, `${CHECKER}/*.test.ts`], PROCESSES),
      project('other-brokers', [`${ANYWHERE}.broker.test.ts`], { ...PROCESSES, provide: { onOtherBrokers: true } }),
      // Most of them run against a fake system.
      project('browser', ['test/browser/**/*.browser.test.ts'], { ...PROCESSES, sequence: { groupOrder: 1 } }),
      project('random-faults', [RANDOM_FAULTS], FAULTS),
      project('faults', ['test/faults/*.faults.test.ts'], { ...FAULTS, exclude: [RANDOM_FAULTS] }),
      // The first run downloads and builds all images.
      project('docker', ['test/docker/*.docker.test.ts'], {
        env: { TEST_LONGEST_WAIT: PROCESSES.env.TEST_LONGEST_WAIT },
        testTimeout: 1_800_000,
        hookTimeout: 1_800_000,
      }),
    ],
  },
});
