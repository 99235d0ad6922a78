import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** The files that show which package manager a project uses. A deployment may have packages but no lockfile. */
const SIGNS = [
  ['pnpm', ['pnpm-lock.yaml', 'pnpm-workspace.yaml', 'node_modules/.pnpm']],
  ['yarn', ['yarn.lock']],
  ['bun', ['bun.lock', 'bun.lockb']],
  ['npm', ['package-lock.json']],
] as const;

/** Also looks above `folder`, which must be absolute, because a workspace has its lockfile at the top. Defaults to npm. */
export function packageManagerOf(folder: string): (typeof SIGNS)[number][0] {
  const [name] = SIGNS.find(([, files]) => files.some((file) => existsSync(join(folder, file)))) ?? [];
  return name ?? (dirname(folder) === folder ? 'npm' : packageManagerOf(dirname(folder)));
}

/** Returns the command that adds packages to the project in `folder`. `args` are those of `npm install`. */
export function installCommand(folder: string, args: string): string {
  const manager = packageManagerOf(folder);
  if (manager === 'npm') return `npm install ${args}`;
  return `${manager} add ${manager === 'pnpm' ? args : args.replace('--save-prod ', '').replaceAll('--save-', '--')}`;
}
