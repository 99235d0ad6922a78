import { expect, test } from 'vitest';
import { readSharedFiles, SHARED_VERSION } from './shared.ts';
import { digestOf } from './table.ts';

test('a change of schema.sql or marks.sql comes with a decision about their version', async () => {
  const advice = 'If the files create something else than before, change SHARED_VERSION. Then update this test';
  expect({ files: digestOf(await readSharedFiles()), version: SHARED_VERSION }, advice).toEqual({
    files: 'a038be0d',
    version: 'c1c5ce47',
  });
});
