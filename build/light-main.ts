// Runs after `npm pack`, which has built the types. With the argument `tag`, it tags the tarball of an earlier run instead.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './build.ts';
import { LIGHT_TARBALL, packLight, tagLight } from './light.ts';

if (process.argv[2] === 'tag') {
  if (!existsSync(join(ROOT, LIGHT_TARBALL))) throw new Error(`${LIGHT_TARBALL} is missing. Run make package first`);
  const tag = await tagLight(join(ROOT, LIGHT_TARBALL), ROOT);
  process.stdout.write(`Created the tag ${tag}. To publish it, run git push origin ${tag}\n`);
} else {
  await packLight(ROOT);
  process.stdout.write(`${LIGHT_TARBALL}\n`);
}
