import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { unlessCurrent } from './last-build.ts';

test('a build is skipped until its key, an input or an output changes, even while it runs', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'last-build-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const [input, output] = [join(folder, 'input'), join(folder, 'output')];
  // The clock of a file system only advances every few milliseconds.
  const edit = (text: string) =>
    sleep(20)
      .then(() => writeFile(input, text))
      .then(() => sleep(20));
  let builds = 0;
  async function run(key = 'a', meanwhile?: () => Promise<void>) {
    const [built = ''] = await unlessCurrent(join(folder, 'cache/record'), key, async () => {
      builds += 1;
      await cp(input, output).then(meanwhile);
      return { inputs: [input], outputs: [output] };
    });
    return `${builds} ${await readFile(built, 'utf8')}`;
  }

  await edit('one');
  expect([await run(), await run()]).toEqual(['1 one', '1 one']);
  await edit('two');
  expect(await run()).toBe('2 two');
  await rm(output);
  expect(await run()).toBe('3 two');
  expect([await run('b', () => edit('six')), await run('b')]).toEqual(['4 two', '5 six']);
});
