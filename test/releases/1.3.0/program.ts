// Written for release 1.3.0. Never adapt it to a later one.
import assert from 'node:assert/strict';
import { copyOf, createPublisher, defineConfig, defineKind, kindsOf, startConsumer, Type } from 'order-ingestion';
import type {
  Config,
  ConfigDefinition,
  HttpRoute,
  Kind,
  Publisher,
  Source,
  SourceTable,
  TableKind,
} from 'order-ingestion';
import { tryKind } from 'order-ingestion/testing';
import { stripe } from 'order-ingestion/webhooks';

const data = Type.Object({ text: Type.String() });
const note = defineKind({
  name: 'note',
  data,
  handle: (row) => row,
  table: 'notes',
  columns: ['text'],
  http: { path: '/notes', role: 'anyone' },
});
const job = defineKind({
  name: 'job',
  data,
  ordered: true,
  group: ({ text }) => text,
  handle: ({ text }, { send }) => {
    send(note, { text }, { delay: '1h' });
    return text.length;
  },
});
const tried = await tryKind(job, { text: 'abc' });
assert.deepEqual([tried.result?.toFixed(), tried.followUps.length], ['3', 1]);
assert.equal((await tryKind(note, { text: 'abc' })).row?.text, 'abc');
assert.ok(stripe({ secret: 'whsec_test' }));

const http: HttpRoute = { path: '/other', role: 'anyone', data };
const other: TableKind = { ...note, name: 'other', http };
const plain: Kind<unknown> = {
  name: 'plain',
  read: (body) => body,
  title: () => 'a',
  record: () => ({ title: 'a' }),
  handle: () => ({}),
};
const targets: readonly SourceTable[] = [{ kind: copyOf(), deletes: 'keep' }, { kind: note }];
const source: Source = { tables: { 'public.a': targets, 'public.b': [], 'public.c': { kind: copyOf(), deletes: 'keep' } } };
const names = Object.values(source.tables ?? {})
  .flat()
  .map(({ kind }) => kind.name);
const lists = Object.values(source.tables ?? {}).map((given): readonly SourceTable[] =>
  'kind' in given ? [given] : given,
);
assert.equal(names.length, lists.flat().length);

const definition: ConfigDefinition = {
  kinds: [job, note, other, plain],
  sources: { app: source },
  keep: { stored: '30d' },
};
const config: ReturnType<typeof defineConfig> = defineConfig(definition);
assert.equal(config.kinds.get('job')?.table, undefined);
assert.equal(new Map(kindsOf(note)).set('job', job).size, 2);
assert.equal(new Map(defineConfig({ kinds: [note] }).kinds).set('job', job).size, 2);
assert.ok(defineConfig({ kinds: [defineKind({ name: 'inline', data, handle: ({ text }) => text.length })] }));
export const start = (given: Config = config) => startConsumer(given);

const fake: Publisher = {
  send: async () => 'id',
  cancel: async (_kind, { key }) => (key === 'k' ? 'canceled' : 'unknown'),
  runNow: async () => 'due',
  close: async () => {},
};
const answer: Awaited<ReturnType<Publisher['cancel']>> = await fake.cancel(job, { key: 'k' });
assert.deepEqual([answer, await fake.runNow('job', { key: 'k' })], ['canceled', 'due']);
export class Forwarder implements Publisher {
  send = fake.send;
  runNow = fake.runNow.bind(fake);
  async cancel() {
    return 'unknown' as const;
  }
  async close() {}
}
export const connect = (url: string): Pick<Publisher, 'cancel'> => createPublisher(url, { prefix: 'shop' });

let growing = defineConfig({ kinds: [note] });
let kinds = kindsOf(note);
growing = defineConfig({ kinds: [note, job] });
kinds = kindsOf(note, job);
assert.equal(growing.kinds.size, kinds.size);

type Definition = Parameters<typeof defineKind>[0];
interface OwnedDefinition extends Definition {
  owner?: string;
}
export const patient = (given: Omit<OwnedDefinition, 'retries'>) => defineKind({ ...given, retries: { attempts: 20 } });

const remind = (publisher = createPublisher('amqp://broker')) => publisher.runNow(job, { key: 'k' });
assert.equal(await remind(fake), 'due');
export const mocked: typeof createPublisher = () => ({ ...fake });
