import { Type } from 'typebox';
import { runConsumer } from '../../consumer/process.ts';
import { defineKind } from '../../messages/define-kind.ts';
import { RetryLater, Unavailable } from '../../messages/failure.ts';
import { kindsOf } from '../../messages/message-kind.ts';
import type { Listener } from '../../messages/listener.ts';
import type { Message } from '../../messages/message.ts';
import { order } from '../../plugins/orders/kind.ts';

const definition = {
  data: Type.Object({ text: Type.String() }),
  title: ({ text }: { text: string }) => text,
  table: 'calls',
  columns: ['text'] as const,
  schema: new URL('calling-consumer.sql', import.meta.url),
};

/** Calls the service at `CALLED_URL`, which the test provides. Its lane has limits. */
const call = defineKind({
  ...definition,
  name: 'call',
  lane: { concurrency: 20, rate: '200/s' },
  handle: async ({ text }, { signal }) => {
    const { status } = await fetch(process.env.CALLED_URL ?? '', { signal });
    if (status === 503) throw new Unavailable('the called service');
    return { text };
  },
});

/** Never ends. */
const hang = defineKind({ ...definition, name: 'hang', handle: () => new Promise<never>(() => undefined) });

/** Ends at once. */
const note = defineKind({ ...definition, name: 'note', handle: ({ text }) => ({ text }) });

/** Never ends if its text says so. */
const mixedDefinition = {
  ...definition,
  handle: ({ text }: { text: string }) => (text === 'hang' ? new Promise<never>(() => undefined) : { text }),
};
const mixed = defineKind({ ...mixedDefinition, name: 'mixed', lane: { concurrency: 20 } });

/** Like `mixed`, with a rate that allows only one message ahead. */
const hourly = defineKind({ ...mixedDefinition, name: 'hourly', lane: { rate: '100/h' } });

/** Fails every attempt, and asks for a delay that its policy does not have. */
const limited = defineKind({
  ...definition,
  name: 'limited',
  retries: { attempts: 2, delays: ['1h'] },
  handle: () => {
    throw new RetryLater('2700ms');
  },
});

const print = (event: string, { kind }: Message) =>
  kind === limited.name && process.stdout.write(`${JSON.stringify({ event, at: Date.now() })}\n`);
const listener: Listener = {
  received: (messages) => messages.map((message) => print('received', message)),
  started: (message) => print('started', message),
  ended: ({ message }) => print('ended', message),
  settled: (attempts) => attempts.map(({ message }) => print('settled', message)),
  dead: ({ message }) => print('dead', message),
};

await runConsumer(process.env, kindsOf(order, call, hang, note, mixed, hourly, limited), [listener]);
