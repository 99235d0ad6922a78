import { readFileSync } from 'node:fs';
import { minVersion, satisfies } from 'semver';
import { expect, test } from 'vitest';
import manifest from '../package.json' with { type: 'json' };
import { LIGHT_DEPENDENCIES, LIGHT_ENGINES } from './light.ts';

interface Locked {
  dev?: boolean;
  engines?: { node?: string };
  dependencies?: Record<string, string>;
}
const { packages } = JSON.parse(readFileSync(new URL('../package-lock.json', import.meta.url), 'utf8')) as {
  packages: Record<string, Locked>;
};

const refusing = (paths: Iterable<string>, { node }: { node: string }) =>
  [...paths].filter((path) => !satisfies(minVersion(node) ?? '', packages[path]?.engines?.node ?? '*'));

test('the light edition consists of at most 40 packages, which all allow its oldest Node', () => {
  const paths = new Set(Object.keys(LIGHT_DEPENDENCIES).map((name) => `node_modules/${name}`));
  for (const path of paths)
    for (const name of Object.keys(packages[path]?.dependencies ?? {}))
      paths.add(`${path}/node_modules/${name}` in packages ? `${path}/node_modules/${name}` : `node_modules/${name}`);
  expect(paths).toContain('node_modules/thread-stream');
  expect(paths.size + 1).toBeLessThanOrEqual(40);
  expect(refusing(paths, LIGHT_ENGINES)).toEqual([]);
});

test('the full package asks for the Node that its dependencies ask for', () => {
  const paths = Object.keys(packages).filter((path) => path !== '' && !packages[path]?.dev);
  expect(refusing(paths, manifest.engines)).toEqual([]);
  // If this fails, both editions can have the same `engines`.
  expect(refusing(paths, LIGHT_ENGINES)).not.toEqual([]);
});
