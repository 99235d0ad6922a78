import { defineConfig } from 'vitest/config';
import { MIN_TIMEOUT_VARIABLE } from './runtime/response-timeout.ts';
import { AT_ONCE, QUICK_AT_ONCE } from './test/harness/at-once.ts';
import { LongestFirst } from './test/runners/longest-first.ts';

const ANYWHERE =
  '{runtime,messages,config,desk,tables,plugins,demo,testing,rabbitmq,db,consumer,apis,kafka-relay,doctor,cli,local,build,bench,examples,site,test}/**/*';
/** The integration tests of `make test`: a message's way from its sender to its result or the desk, and the main job. */
const CORE = [
  'consumer/{crashes,follow-ups}.integration.test.ts',
  'consumer/broker/{recorder,sweeper}.integration.test.ts',
  'consumer/pipeline/{pipeline,settle,stores}.integration.test.ts',
  'db/destination/{dead-letters,messages,sinks}/*.integration.test.ts',
  'db/destination/{states,totals}.integration.test.ts',
  'db/destination/scheduler/{poll,reuse,timing,tricks,waits}.integration.test.ts',
  'apis/web/{accept,dead-letters/dead-letters}.integration.test.ts',
  '{apis/source/publish,rabbitmq/messaging}.broker.test.ts',
  'db/schema/schema.integration.test.ts',
  'test/sending/{outcomes,send-in}.integration.test.ts',
  'test/journeys/*.test.ts',
];
/** These unit tests check the build, the deployment files and the fault checker. Most of them run a compiler, Helm or another program. */
const TOOLING = [
  'build/{build,types}.unit.test.ts',
  'test/deployment/{chart,chart-upgrade,compose}.unit.test.ts',
  'test/faults/checker/*.unit.test.ts',
];
/** These install the software of others, and depend more on its versions than on our changes. */
const THIRD_PARTY = [
  'test/package/frameworks.e2e.test.ts',
  'test/package/light-sources.e2e.test.ts',
  'desk/frameworks/services.e2e.test.ts',
  'test/e2e/bun.e2e.test.ts',
];

const QUICK = { maxWorkers: QUICK_AT_ONCE, sequence: { groupOrder: 0 } };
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
    ...{ testTimeout: 600_000, hookTimeout: 600_000, maxWorkers: AT_ONCE, sequence: { groupOrder: 1 } },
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

/** A test file belongs to one project. `test/runners/run-tests.ts` says which command runs which projects. */
export default defineConfig({
  test: {
    sequence: { sequencer: LongestFirst },
    projects: [
      project('unit', [`${ANYWHERE}.unit.test.ts`], { ...QUICK, exclude: TOOLING }),
      project('integration', CORE, { ...SERVERS, ...QUICK }),
      project('e2e', [`${ANYWHERE}.{integration,broker,e2e,browser}.test.ts`, ...TOOLING], {
        ...PROCESSES,
        exclude: [...CORE, ...THIRD_PARTY],
      }),
      project('third-party', THIRD_PARTY, PROCESSES),
      project('frameworks', ['test/frameworks/*.frameworks.test.ts'], { ...PROCESSES, maxConcurrency: 3 }),
      project('other-brokers', [`${ANYWHERE}.broker.test.ts`], { ...PROCESSES, provide: { onOtherBrokers: true } }),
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
