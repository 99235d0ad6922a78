// What each page of the API reference begins with, and the order of its functions. All other text comes from the comments of the exports.

export interface ApiPage {
  /** The name of the Markdown file, without its extension. */
  name: string;
  title: string;
  introduction: string;
  /** The functions, classes and constants under each heading. */
  groups: Record<string, string[]>;
  /** These types belong here. Any other is described on the first page that links to it. */
  types?: string[];
}

export interface EntryPoint extends ApiPage {
  entryPoint: string;
  importLine: string;
  /** A large entry point has a page for each topic. Its own page then lists the exports as headings, so that older links keep working. */
  topics?: ApiPage[];
}

const CLIENT_TOPICS: ApiPage[] = [
  {
    name: 'kinds',
    title: 'Kinds',
    introduction: 'For a guide, see [Defining jobs](../../jobs/defining.md).',
    groups: { 'Defining jobs': ['defineKind'] },
    types: ['Kinds', 'TableKind', 'DataOfKind', 'ResultOfKind'],
  },
  {
    name: 'handlers',
    title: 'Handlers',
    introduction:
      'This page describes what a handler gets, returns and throws. For guides, see [Failures](../../jobs/failures.md) and ' +
      '[Steps and waits](../../jobs/steps.md).',
    groups: {
      'Steps and waits': ['sleepFor', 'waitFor', 'notYet', 'Ended'],
      Errors: ['InvalidMessageError', 'TransientError', 'RetryLater', 'Unavailable', 'ConfigurationError'],
    },
    types: [
      ...['JobContext', 'Handler', 'HandlerContext', 'AttemptContext', 'Step', 'StepDone', 'Send', 'FollowUpOptions'],
      ...['Store', 'StoreMany', 'StoreContext', 'StoreDeadContext', 'Row', 'Query', 'Log', 'Services'],
    ],
  },
  {
    name: 'sending',
    title: 'Sending',
    introduction:
      'For guides, see [Sending jobs](../../jobs/sending.md) and [Delays and cron](../../jobs/schedules.md).',
    groups: {
      'Sending jobs': ['sendIn', 'createPublisher'],
      'Schedules at run time': ['scheduleIn', 'unscheduleIn', 'findSchedules'],
    },
    types: ['SqlClient', 'When', 'Publisher', 'HttpRoute'],
  },
  {
    name: 'results',
    title: 'Results',
    introduction: 'For a guide, see [States, results and canceling](../../jobs/results.md).',
    groups: { 'Reading and canceling jobs': ['outcome', 'findMessages', 'countMessages', 'cancelIn'] },
    types: ['MessageRef', 'MessageOutcome', 'JobState'],
  },
];

const MAIN_TOPICS: ApiPage[] = [
  {
    name: 'config',
    title: 'The config',
    introduction: 'The config lists your kinds, and says what all processes of a project share.',
    groups: { Configuring: ['defineConfig', 'slack', 'webhook'] },
    types: ['ProjectKeepOptions', 'Around', 'ServicesContext'],
  },
  {
    name: 'running',
    title: 'Running',
    introduction: 'For a guide, see [Inside your application](../../embedding.md).',
    groups: {
      'Running inside your application': [
        'startConsumer',
        'consumeUntilIdle',
        'startWeb',
        'deskHandler',
        'deskPlugin',
        'startSource',
      ],
      'Migrating and checking': ['migrate', 'planMigrations', 'runDoctor'],
      'Running a whole process': ['runConsumer', 'runWeb', 'runSource', 'runKafkaRelay', 'kindsOf'],
      'Other commands as functions': ['init', 'start', 'stop', 'clean', 'logs', 'deskUser'],
      'For the demonstration': ['order', 'orderRow', 'Order', 'OrderMessage'],
    },
  },
  {
    name: 'queues',
    title: 'Queues of other programs',
    introduction:
      'For guides, see [The desk](../../desk/README.md) and [Processing a queue](../../rabbitmq/queues.md).',
    groups: { 'Dead letters of other programs': ['deadLettersOf', 'importQueue', 'previewImport'] },
    types: ['From', 'FromOptions', 'QueueDelivery', 'Program'],
  },
  {
    name: 'tables',
    title: 'Tables',
    introduction: 'For a guide, see the [quick start for tables](../../tables/README.md).',
    groups: { 'Copying tables': ['copyOf', 'verify', 'republish', 'balance'] },
    types: ['Source', 'SourceTable'],
  },
];

/** An export of several entry points belongs to the first. */
export const ENTRY_POINTS: EntryPoint[] = [
  {
    name: 'webhooks',
    entryPoint: 'plugins/webhooks/index.ts',
    title: 'order-ingestion/webhooks',
    importLine: "import { github, stripe } from 'order-ingestion/webhooks';",
    introduction:
      'These functions verify the signatures of webhooks. Pass the result of one as the option `http.webhook` of [`defineKind`](kinds.md#definekind). ' +
      'For a guide, see [Webhooks](../../webhooks.md).',
    groups: {
      'Built-in senders': ['stripe', 'github', 'shopify', 'standardWebhooks'],
      'Other senders': ['isSameSignature', 'InvalidSignatureError'],
    },
  },
  {
    name: 'client',
    entryPoint: 'client.ts',
    title: 'order-ingestion/client',
    importLine: "import { defineKind, sendIn, Type } from 'order-ingestion/client';",
    introduction:
      'This entry point defines kinds, sends jobs and reads their results. It loads no server code, so your application can bundle it. ' +
      '`Type` and `Static` come from TypeBox, and describe the data of a kind. Some names in the API say "message" for a job.',
    groups: {},
    topics: CLIENT_TOPICS,
  },
  {
    name: 'main',
    entryPoint: 'index.ts',
    title: 'order-ingestion',
    importLine: "import { defineConfig, startConsumer } from 'order-ingestion';",
    introduction:
      'The main entry point configures and runs the system. It also exports everything in [`order-ingestion/client`](client.md), ' +
      'such as `defineKind` and `sendIn`. Importing it loads no driver or server until a function needs one, and every entry point also ' +
      'works with `require`. A wrong argument causes an error that names it, and an unknown option causes an error or a warning.',
    groups: {},
    topics: MAIN_TOPICS,
  },
  {
    name: 'testing',
    entryPoint: 'testing/index.ts',
    title: 'order-ingestion/testing',
    importLine: "import { startForTest, tryKind } from 'order-ingestion/testing';",
    introduction: 'These helpers work with any test runner. For a guide, see [Testing](../../jobs/testing.md).',
    groups: { 'Without servers': ['tryKind'], 'With servers': ['startForTest', 'untilWaiting', 'sentIn'] },
  },
];

/** The members of these types are not for users, or the comment of the type explains them better than its declaration does. */
export const OPAQUE = [
  ...['Kind', 'TableKind', 'Kinds', 'Config', 'Wait', 'Channel', 'Settings', 'HostLogger', 'SqlClient', 'Log', 'Row'],
  ...[
    'Message',
    'Outcome',
    'JobState',
    'StepDone',
    'DataOfKind',
    'ResultOfKind',
    'TestDouble',
    'TestServices',
    'Order',
    'OrderMessage',
  ],
];

/** A type that has all members of one of these links to it instead of repeating them. */
export const SHARED = ['JobContext', 'StoreContext', 'ConsumerOptions', 'Metadata'];

/** These members come first. The others follow in the order of their declarations. */
export const FIRST_MEMBERS: Record<string, string[]> = {
  KindDefinition: [
    ...[
      'name',
      'data',
      'handle',
      'steps',
      'on',
      'store',
      'storeMany',
      'storeDead',
      'retries',
      'timeout',
      'lane',
      'group',
    ],
    ...['ordered', 'onDead', 'priority', 'unique', 'debounce', 'schedule', 'keep', 'hide', 'title', 'check', 'upgrade'],
    ...[
      'aliases',
      'formerSteps',
      'http',
      'from',
      'later',
      'table',
      'columns',
      'key',
      'hasNoMessageId',
      'schema',
      'migrations',
    ],
  ],
  ConfigDefinition: ['kinds', 'broker', 'databaseUrl', 'databasePassword', 'keep', 'settings'],
  ConsumerOptions: ['databaseUrl', 'databasePassword', 'signal', 'logger'],
  CopyOptions: ['create', 'table', 'columns', 'except', 'where', 'map'],
  DeadLettersOptions: ['retries', 'watch', 'url', 'errorHeader', 'returnTo', 'hide', 'keep', 'patterns'],
  JobContext: ['messageId', 'attempt', 'isLastAttempt', 'signal', 'log', 'send', 'query', 'services'],
  TimedSenderOptions: ['secret'],
  UntimedSenderOptions: ['secret'],
};

/** Types that are not exported or only steer inference, and what a reader sees instead. */
export const PLAIN_NAMES: Record<string, string> = {
  ...{ OutputOf: 'Data', InputOf: 'Data', DataOfKind: 'Data', ResultOf: 'Result', ResultOfKind: 'Result' },
  ...{ AnyKind: 'Kind', KindWith: 'Kind' },
  ...{ RowWith: 'Row', Ending: '{ state }' },
  Bound: 'string | number | bigint | (string | number | bigint)[]',
  TextRow: 'Record<string, string | null>',
  SendOptions: '{ key?: string, traceparent?: string } & When',
};

/** The same for type parameters. */
export const PLAIN_PARAMETERS: Record<string, string> = {
  ...{ Input: 'Data', Entry: 'Data', Message: 'Body', Results: 'Result', Steps: 'unknown', Row: 'object' },
  ...{ Of: 'Kind', Context: 'JobContext' },
  ...{ Column: 'string', Hidden: 'string', StepName: 'string', Key: 'string' },
};
