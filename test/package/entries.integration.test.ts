import { mkdtemp, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { expect, onTestFinished, test } from 'vitest';
import { DIST } from '../../build/build.ts';
import * as own from '../../index.ts';
import { tryKind } from '../../testing/index.ts';

const OPTIONS = { absWorkingDir: DIST, bundle: true, platform: 'node', logLevel: 'error' } as const;

test.each(['client.js', 'webhooks.js'])('from %s, a bundler reaches no server and no other driver', async (entry) => {
  const { metafile } = await build({
    ...OPTIONS,
    entryPoints: [entry],
    packages: 'external',
    write: false,
    metafile: true,
  });
  const imports = Object.values(metafile.inputs).flatMap((file) => file.imports.filter(({ external }) => external));
  const allowed =
    /^(@opentelemetry\/api|amqplib|croner|entities\/decode|leven|ms|p-limit|semver\/.*|node:(?!fs|child_process|http).*)$/;
  expect(imports.map(({ path }) => path)).toContain('ms');
  expect(imports.filter(({ path }) => !allowed.test(path))).toEqual([]);
});

test('the errors and kinds of a minified copy are recognized', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'copy-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const outfile = join(folder, 'copy.cjs');
  await build({ ...OPTIONS, entryPoints: ['client.js'], minify: true, outfile });
  const other = createRequire(import.meta.url)(outfile) as typeof own;

  const errors = ['InvalidMessageError', 'TransientError', 'RetryLater', 'Unavailable', 'ConfigurationError'] as const;
  for (const name of errors)
    expect(errors.filter((one) => Reflect.construct(other[name], ['1s']) instanceof own[one])).toEqual([name]);
  class Special extends own.TransientError {}
  expect([new Special(''), new other.TransientError('')].map((error) => error instanceof Special)).toEqual([
    true,
    false,
  ]);

  const kindWith = (first: () => unknown) =>
    other.defineKind({
      name: 'a',
      data: other.Type.Object({ n: own.Type.Number() }),
      steps: { first, last: () => ({ by: 'last' }) },
    });
  const tried = (first: () => unknown) => tryKind(kindWith(first), { n: 1 });
  expect(await tried(() => own.notYet)).toMatchObject({ state: 'postponed' });
  for (const { sleepFor } of [own, other]) {
    expect(await tried(() => sleepFor('1s'))).toMatchObject({ state: 'stored', waits: [{ timeout: 1_000 }] });
    expect(await tried(() => void sleepFor('1s'))).toMatchObject({ state: 'dead' });
  }
  const sleeper = other.defineKind({
    name: 'a',
    data: other.Type.Object({}),
    steps: { last: () => other.sleepFor('1s') },
  });
  expect(await tryKind(sleeper, {})).toMatchObject({ result: { timedOut: true } });
  expect(await tried(() => new own.Ended({ by: 'first' }))).toMatchObject({ result: { by: 'first' } });
  expect(await tried(() => Promise.reject(new other.RetryLater('7s')))).toMatchObject({ delay: 7_000 });
  expect(
    await tryKind(
      kindWith(() => 1),
      {},
    ),
  ).toMatchObject({ reason: 'invalid_message' });
});
