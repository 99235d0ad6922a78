// What each page of the API reference begins with, and the order of its functions. All other text comes from the comments of the exports.

export interface ApiPage {
  /** The name of the Markdown file, without its extension. */
  name: string;
  entryPoint: string;
  title: string;
  importLine: string;
  introduction: string;
  /** The functions, classes and constants under each heading. */
  groups: Record<string, string[]>;
  /** These groups come after the types. */
  lastGroups?: Record<string, string[]>;
}

/** An export of several entry points is described on the first of their pages. */
export const PAGES: ApiPage[] = [
  {
    name: 'webhooks',
    entryPoint: 'plugins/webhooks/index.ts',
    title: 'order-ingestion/webhooks',
    importLine: "import { github, stripe } from 'order-ingestion/webhooks';",
    introduction:
      'These functions verify the signatures of webhooks. Pass the result of one as the option `http` of [`defineKind`](client.md#definekind). ' +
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
    groups: {
      'Defining jobs': ['defineKind'],
      'Sending jobs': ['sendIn', 'createPublisher'],
      'Reading and canceling jobs': ['outcome', 'findMessages', 'countMessages', 'cancelIn'],
      'Steps and waits': ['sleepFor', 'waitFor', 'notYet', 'Ended'],
      Errors: ['InvalidMessageError', 'TransientError', 'RetryLater', 'Unavailable', 'ConfigurationError'],
    },
  },
  {
    name: 'main',
    entryPoint: 'index.ts',
    title: 'order-ingestion',
    importLine: "import { defineConfig, startConsumer } from 'order-ingestion';",
    introduction:
      'The main entry point configures and runs the system. It also exports everything in [`order-ingestion/client`](client.md), ' +
      'such as `defineKind` and `sendIn`.',
    groups: {
      Configuring: ['defineConfig', 'slack', 'webhook'],
      'Running inside your application': ['startConsumer', 'consumeUntilIdle', 'startWeb', 'deskPlugin', 'startSource'],
      'Migrating and checking': ['migrate', 'planMigrations', 'runDoctor'],
      'Copying tables': ['copyOf', 'verify', 'republish', 'balance'],
      'Dead letters of other programs': ['deadLettersOf', 'importQueue', 'previewImport'],
      'Running a whole process': ['runConsumer', 'runWeb', 'runSource', 'runKafkaRelay', 'runStorefront', 'kindsOf'],
      'Other commands as functions': ['init', 'start', 'stop', 'clean', 'logs', 'deskUser'],
    },
    lastGroups: { 'For the demonstration': ['order', 'orderRow', 'Order', 'OrderMessage'] },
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

/** Users only pass values of these types on, so the reference leaves their members out. */
export const OPAQUE = ['Kind', 'TableKind', 'Kinds', 'Config', 'Wait', 'Channel', 'Settings', 'Order', 'OrderMessage'];

/** Types that only steer the compiler's inference, and the name that a reader sees instead. */
export const PLAIN_NAMES: Record<string, string> = {
  OutputOf: 'Data',
  InputOf: 'Data',
  Input: 'Data',
  DataOfKind: 'Data',
  ResultOf: 'Result',
  ResultOfKind: 'Result',
  AnyKind: 'Kind',
  AnsweringKind: 'Kind',
  KindWith: 'Kind',
  OfKind: 'Kind',
  Of: 'Kind',
  KindsOf: 'Kinds',
  ConfigOf: 'Config',
  RowWith: 'Row',
  Column: 'string',
  Hidden: 'string',
  StepName: 'string',
};
