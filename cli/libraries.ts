import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { Command } from 'commander';
import { ownIndex } from '../config/own-copy.ts';

interface Library {
  name: string;
  version: string;
  license: string;
}

export const libraries = new Command('libraries')
  .description('lists the libraries that are bundled into this package, which npm audit cannot see')
  .option('--lockfile', 'prints them as a package-lock.json, for npm audit or another scanner')
  .addHelpText(
    'after',
    `
To audit them, create a folder with a package.json that contains {}, write the output of --lockfile to package-lock.json there,
and run npm audit in that folder. Only a new release updates these libraries. Their licenses are in the file LICENSES.txt in dist.`,
  )
  .action(async ({ lockfile = false }: { lockfile?: boolean }) => {
    const list = JSON.parse(await readFile(join(dirname(ownIndex()), 'libraries.json'), 'utf8')) as Library[];
    if (lockfile) console.log(JSON.stringify(lockfileOf(list), undefined, 2));
    else for (const { name, version, license } of list) console.log(`${name}@${version} ${license}`);
  });

function lockfileOf(list: readonly Library[]) {
  const dependencies: Record<string, string> = {};
  const packages: Record<string, object> = { '': { dependencies } };
  for (const library of list) {
    const { name, version } = library;
    // A second version of a library needs an alias.
    const key = name in dependencies ? `${name}-${version}` : name;
    dependencies[key] = key === name ? version : `npm:${name}@${version}`;
    packages[`node_modules/${key}`] = library;
  }
  return { name: 'bundled-libraries', lockfileVersion: 3, requires: true, packages };
}
