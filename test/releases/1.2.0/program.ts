// Written for release 1.2.0. Never adapt it to a later one.
import assert from 'node:assert/strict';
import { copyOf, createPublisher, defineConfig, defineKind, RetryLater, Type } from 'order-ingestion';
import type { Listener, Publisher, Source } from 'order-ingestion';

const note = defineKind({
  name: 'note',
  data: Type.Object({ text: Type.String() }),
  title: ({ text }) => text,
  table: 'notes',
  columns: ['text'],
  handle: (data) => {
    if (data.text === '') throw new RetryLater('1s');
    return data;
  },
  lane: { concurrency: 2 },
  retries: { attempts: 3, delays: ['1s'] },
  http: { path: '/notes', role: 'anyone', answer: 'Thank you' },
});
assert.equal(note.http?.answer.length, 9);

const fake: Publisher = { send: async (_kind, _data, { key }) => key, close: async () => {} };
class Recorder implements Publisher {
  async send(_kind: unknown, _data: unknown, { key }: { key: string }) {
    return key;
  }
  async close() {}
}
for (const publisher of [fake, new Recorder()])
  assert.equal(await publisher.send(note, { text: 'a' }, { key: 'k' }), 'k');
export const connect = (url: string): Publisher => createPublisher(url, { system: 'shop' });

const source: Source = { tables: { 'public.a': { kind: copyOf({ columns: ['a'] }), deletes: 'follow' } } };
assert.deepEqual(
  Object.values(source.tables ?? {}).map((table) => table.columns?.length ?? table.deletes),
  ['follow'],
);

const listener: Listener = { dead: ({ message, outcome }) => console.log(message.messageId, outcome.error.message) };
const config = defineConfig({
  kinds: [note],
  listeners: [listener, { settled: (attempts) => attempts.length }],
  sources: { app: { tables: { 'public.a': { kind: copyOf({ columns: ['a'] }), deletes: 'keep' } } } },
});
assert.deepEqual(
  [...config.kinds.values()].map((kind) => kind.table.toUpperCase()),
  ['NOTES', 'PUBLIC.A'],
);
assert.equal(defineConfig({ kinds: [note] }).kinds.get('note')?.http?.answer.length, 9);
for (const [, kind] of config.kinds) assert.equal(kind.columns.length, 1);
