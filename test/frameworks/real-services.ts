// The frameworks that really run, and how to run each one.
import { join } from 'node:path';
import type { Expectations } from './recording.ts';
import { GO, JAVA, PHP, PYTHON, type Toolchain, type Words } from './toolchains.ts';

/** Each command gets BROKER_URL and VARIANT. A handler appends its runs to the file `runs`, and fails until the file `fixed` exists. */
interface Commands {
  declare: Words;
  /** Publishes a message for each further argument. */
  send: Words;
  work: Words;
  /** Has one message of the error queue handled again. It is missing if the framework's users move such messages with a shovel. */
  requeue?: Words;
}

export interface RealService {
  /** The name of its recording. */
  file: string;
  /** Its folder in `services/`. */
  folder: string;
  variant?: string;
  version: string;
  toolchain: Toolchain;
  commandsIn: (build: string) => Commands;
  polls?: true;
  expected: Expectations;
}

const error = 'The card was declined';

function symfony(file: string, variant: string, expected: Partial<Expectations> & { name: string }): RealService {
  return {
    ...{ file, variant, folder: 'symfony', version: 'Symfony Messenger 5.4', toolchain: PHP, polls: true },
    commandsIn(build) {
      const run = (...args: string[]): Words => ['php', join(build, 'console.php'), ...args];
      return {
        declare: run('messenger:setup-transports'),
        send: run('send'),
        work: run('messenger:consume', 'async', '--sleep=0.1'),
        ...(variant !== 'rejecting' && { requeue: run('messenger:failed:retry', '--force') }),
      };
    },
    expected: {
      ...{ queue: 'messages', errorQueue: 'failed', take: 'fail*', error, failsBy: 'parking', attempts: 3 },
      ...expected,
    },
  };
}

function spring(folder: string, version: string, expected: Expectations): RealService {
  return {
    ...{ file: folder, folder, version, toolchain: JAVA, expected },
    commandsIn(build) {
      const java: Words = ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', `${build}:${build}/libs/*`];
      const run = (command: string): Words => [...java, 'billing.Billing', command];
      return { declare: run('declare'), send: run('send'), work: run('work') };
    },
  };
}

function dramatiq(file: string, variant: string, expected: Partial<Expectations> & { name: string }): RealService {
  return {
    ...{ file, variant, folder: 'dramatiq', version: 'Dramatiq 2.2.1', toolchain: PYTHON },
    commandsIn: () => ({
      declare: ['python3', '-m', 'tasks', 'declare'],
      send: ['python3', '-m', 'tasks', 'send'],
      work: ['python3', '-m', 'dramatiq', 'tasks', '--processes=1', '--threads=1'],
      requeue: ['python3', '-m', 'tasks', 'requeue'],
    }),
    expected: {
      ...{ queue: 'default', errorQueue: 'default.XQ', take: '*', error: null },
      ...{ failsBy: 'rejecting', getsRetries: false },
      ...expected,
    },
  };
}

function watermill(file: string, variant: string, name: string, queue: string): RealService {
  return {
    ...{ file, variant, folder: 'watermill', version: 'Watermill 1.5.3 with watermill-amqp 3.0.2', toolchain: GO },
    commandsIn(build) {
      const run = (command: string): Words => [join(build, 'service'), command];
      return { declare: run('declare'), send: run('send'), work: run('work'), requeue: run('requeue') };
    },
    expected: { name, queue, errorQueue: 'poison', take: 'poison*', error, failsBy: 'parking', attempts: 3 },
  };
}

const CELERY_FLAGS = ['--pool=solo', '--without-mingle', '--without-gossip', '--without-heartbeat'];

export const REAL_SERVICES: RealService[] = [
  spring('spring-cloud-stream', 'the Rabbit binder 4.2.1 of Spring Cloud Stream', {
    ...{ name: 'Spring Cloud Stream', queue: 'payments.billing', errorQueue: 'payments.billing.dlq', take: '*' },
    ...{ error, failsBy: 'parking', attempts: 3 },
  }),
  spring('spring-amqp', 'Spring AMQP in Spring Boot 3.4.5', {
    ...{ name: 'Spring AMQP', queue: 'billing', errorQueue: 'billing.error', take: '*.error' },
    ...{ error, failsBy: 'parking', attempts: 3 },
  }),
  symfony('symfony', 'php', { name: 'Symfony Messenger' }),
  symfony('symfony-json', 'json', { name: 'Symfony Messenger with the JSON serializer' }),
  symfony('symfony-rejecting', 'rejecting', {
    name: 'Symfony Messenger without a failure transport',
    ...{ errorQueue: 'dead-letters', take: '*', failsBy: 'rejecting', getsRetries: false, rejectsEachAttempt: true },
  }),
  {
    ...{ file: 'celery', folder: 'celery', version: 'Celery 5.7.0', toolchain: PYTHON },
    commandsIn: () => ({
      declare: ['python3', '-m', 'tasks', 'declare'],
      send: ['python3', '-m', 'tasks', 'send'],
      work: ['python3', '-m', 'celery', '--app=tasks', 'worker', ...CELERY_FLAGS],
    }),
    expected: {
      ...{ name: 'Celery', queue: 'billing', errorQueue: 'billing.dlq', take: '*' },
      ...{ error: null, failsBy: 'rejecting', attempts: 3 },
    },
  },
  dramatiq('dramatiq', 'retries', { name: 'Dramatiq', error, attempts: 3 }),
  dramatiq('dramatiq-no-retries', 'no-retries', { name: 'Dramatiq with max_retries=0' }),
  dramatiq('dramatiq-throws', 'throws', { name: 'Dramatiq with throws' }),
  watermill('watermill', 'queue', 'Watermill', 'payments'),
  watermill('watermill-pub-sub', 'pub-sub', 'Watermill with an exchange for each topic', 'payments_billing'),
];
