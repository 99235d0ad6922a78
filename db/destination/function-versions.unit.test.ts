import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readSources } from '../functions.ts';
import { FUNCTION_VERSIONS } from './function-versions.ts';

test('edited SQL functions get a new version, so that older processes leave them alone', async () => {
  const { hash } = await readSources(join(import.meta.dirname, 'functions'));
  expect(FUNCTION_VERSIONS.at(-1), `append '${hash}' to FUNCTION_VERSIONS`).toBe(hash);
});
