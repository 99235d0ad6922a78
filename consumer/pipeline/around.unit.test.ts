import { setImmediate as nextTurn } from 'node:timers/promises';
import { type Around, type AroundJob, defineKind, InvalidMessageError, Type, Unavailable } from 'order-ingestion';
import { tryKind } from 'order-ingestion/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Subject } from '../../messages/around.ts';
import { createWrap } from './around.ts';
import { DestinationOutageError } from '../outage/hold.ts';

const common = { name: 'job', data: Type.Object({}) };

async function attempt(around: Around, error?: Error) {
  let ended = 0;
  const handle = async () => {
    await nextTurn();
    ended += 1;
    if (error) throw error;
    return 'sent';
  };
  const tried = await tryKind(defineKind({ ...common, handle }), {}, { around });
  return { text: `${tried.state}: ${tried.error?.message ?? tried.service ?? tried.result}`, ended };
}
const invalid = new InvalidMessageError('no address');
const fail = () => Promise.reject(new Error('no tenant'));

test.each<[string, Around, Error | undefined, string, number]>([
  ['returns another value', (_, next) => next().then(() => 'other'), undefined, 'stored: sent', 1],
  ['forgets next', () => undefined, undefined, 'retrying: around returned without calling next', 0],
  ['does not wait for a success', (_, next) => void next(), undefined, 'stored: sent', 1],
  ['does not wait for an error', (_, next) => void next(), invalid, 'dead: no address', 1],
  [
    'calls next twice',
    (_, next) => Promise.allSettled([next(), next()]),
    undefined,
    'retrying: around called next twice',
    1,
  ],
  ['retries', (_, next) => next().catch(next), new Error('busy'), 'throw to get a retry: busy', 1],
  ['swallows the error', (_, next) => next().catch(() => undefined), invalid, 'dead: no address', 1],
  ['returns the error', (_, next) => next().catch((error: unknown) => error), new Error('busy'), 'retrying: busy', 1],
  [
    'returns an error of its own',
    (_, next) => next().then(() => new Error('no')),
    undefined,
    'around returned an error',
    1,
  ],
  [
    'replaces the error',
    (_, next) => next().catch(() => Promise.reject(new Unavailable('mail'))),
    invalid,
    'unavailable: mail',
    1,
  ],
  ['throws first', fail, undefined, 'retrying: no tenant', 0],
  ['throws while the handler runs', (_, next) => Promise.race([next(), fail()]), undefined, 'retrying: no tenant', 1],
  ['throws afterward', (_, next) => next().then(fail), undefined, 'retrying: no tenant', 1],
])('a wrapper that %s', async (_, around, error, expected, runs) => {
  const { text, ended } = await attempt(around, error);
  expect(text).toContain(expected);
  expect(ended).toBe(runs);
});

test.each([
  ['returned', undefined, 'without calling next'],
  ['timed out', new Promise(() => undefined), 'no result after'],
])('next runs nothing once its wrapper has %s', async (_, returned, expected) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const around = vi.fn<Around>(() => returned);
  const trying = attempt(around);
  await vi.advanceTimersByTimeAsync(120_000);
  expect((await trying).text).toContain(expected);
  await expect(around.mock.calls[0]?.[1]()).rejects.toThrow('too late, so handle did not run');
});

test('each step is wrapped, and keeps its result', async () => {
  const around = vi.fn<Around>((_, next) => next());
  const kind = defineKind({ ...common, steps: { a: () => 1, b: (_, { results }) => results } });
  expect((await tryKind(kind, {}, { around })).result).toEqual({ a: 1 });
  expect(around.mock.calls.map(([job]) => `${job.kind} ${job.step}`)).toEqual(['job a', 'job b']);
});

const subjectOf = (tenant: string) =>
  ({
    message: { kind: 'alias', content: { kind: { name: 'job' }, message: { data: { tenant } } } },
    context: { messageId: tenant, headers: { tenant }, signal: new AbortController().signal },
  }) as unknown as Subject;

test('a batch does not pass for the tenant of its first message', async () => {
  const around = vi.fn((_: AroundJob, next: () => unknown) => next());
  await createWrap(around)?.('storeMany', [subjectOf('a'), subjectOf('b')], () => undefined);
  const job = around.mock.calls[0]?.[0];
  expect([job?.kind, job?.messageId, job?.data, job?.headers]).toEqual(['job', 'a', undefined, undefined]);
  expect(job?.batch?.map(({ data }) => data)).toEqual([{ tenant: 'a' }, { tenant: 'b' }]);
});

test('a wrapper cannot turn an outage of the destination into a failed attempt', async () => {
  const outage = new DestinationOutageError('no answer');
  const wrap = createWrap((_, next) => next().catch(fail));
  await expect(wrap?.('onDelete', [subjectOf('a')], () => Promise.reject(outage))).rejects.toBe(outage);
});

test('without services, a context can be logged, but reading a service says how to provide it', async () => {
  const kind = defineKind({
    ...common,
    handle: (_, context) => [JSON.stringify(context), (context.services as { mailer?: unknown }).mailer],
  });
  expect((await tryKind(kind, {})).error?.message).toMatch(/^services.mailer is missing.*pass the option services/);
});
