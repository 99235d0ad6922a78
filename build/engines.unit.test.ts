import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import manifest from '../package.json' with { type: 'json' };
import { LIGHT_DEPENDENCIES } from './light.ts';

interface Locked {
  dev?: boolean;
  engines?: { node?: string };
  dependencies?: Record<string, string>;
}
const { packages } = JSON.parse(readFileSync(new URL('../package-lock.json', import.meta.url), 'utf8')) as {
  packages: Record<string, Locked>;
};

const rankOf = (version: string): number => {
  const [major = 0, minor = 0, patch = 0] = (version.match(/\d+/g) ?? []).map(Number);
  return major * 1e6 + minor * 1e3 + patch;
};
const OLDEST = rankOf(manifest.engines.node);

/** Each alternative of a range begins at its first version. Only `>=` and `*` reach into later major versions. */
const allowsOldest = (range = '*'): boolean =>
  range.split('||').some((one) => rankOf(one) <= OLDEST && (/[>*]/.test(one) || OLDEST - rankOf(one) < 1e6));

const refusing = (paths: Iterable<string>) => [...paths].filter((path) => !allowsOldest(packages[path]?.engines?.node));

test('the light edition consists of at most 40 packages, which all allow our oldest Node', () => {
  const paths = new Set(Object.keys(LIGHT_DEPENDENCIES).map((name) => `node_modules/${name}`));
  for (const path of paths)
    for (const name of Object.keys(packages[path]?.dependencies ?? {}))
      paths.add(`${path}/node_modules/${name}` in packages ? `${path}/node_modules/${name}` : `node_modules/${name}`);
  expect(paths).toContain('node_modules/thread-stream');
  expect(paths.size + 1).toBeLessThanOrEqual(40);
  expect(refusing(paths)).toEqual([]);
});

test('the manual names each dependency of the full package that asks for a newer Node', () => {
  const paths = refusing(Object.keys(packages).filter((path) => !packages[path]?.dev));
  const manual = readFileSync(new URL('../docs/editions.md', import.meta.url), 'utf8');
  const named = /^\* .*`EBADENGINE`(.*)/m.exec(manual)?.[1]?.match(/(?<=`)[\w@/-]+(?=`)/g);
  expect(paths.map((path) => path.replace(/.*node_modules\//, ''))).toEqual(named);
});
