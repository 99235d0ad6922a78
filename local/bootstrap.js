// The entry point of every command. Plain JavaScript without dependencies, because it runs before the npm packages are
// installed.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import util from 'node:util';

const root = resolve(import.meta.dirname ?? '.', '..');
process.chdir(root);
const command = process.argv[2] ?? 'help';

if (process.platform === 'win32')
  fail('This does not run on Windows itself: use WSL2, with the checkout in its Linux file system, not under /mnt/c.');
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
if (major < 20 || (major === 20 && minor < 19))
  fail(`Node ${process.versions.node} is too old. Install 24, or at least 20.19.`);
// This is only for LOCAL_DIR and the settings of npm. The command loads .env again, with our own parser and its warnings.
const hasDotEnv = statSync('.env', { throwIfNoEntry: false })?.isFile();
const env = { ...(hasDotEnv && util.parseEnv(new TextDecoder().decode(readFileSync('.env')))), ...process.env };

// Commands that only query a running system use the installed packages as is, to avoid replacing them while in use.
const installed = packagesOf(join('node_modules', '.package-lock.json'));
const mustBeNew = ['start', 'packages', 'requirements'].includes(command);
if (!installed || (mustBeNew && !areNew() && !isRunning())) installPackages();

// The scripts in package.json begin with this command, or with `requirements` if they also need servers.
if (command === 'packages') process.exit(0);

const program = join(root, 'dist', 'cli.js');
const isDevelopment = ['sample', 'sample-desk', 'fix-services', 'requirements'].includes(command);
const isBuilt = !mustBeNew && existsSync(program);
if (isDevelopment || !isBuilt) (await import('tsx/esm/api')).register();
if (!isBuilt) await (await import('../build/build.ts')).buildPrograms();

// Tells the CLI to suggest make targets in its hints.
process.env.ORDER_INGESTION_BY_MAKE = '1';
process.argv[1] = program;
// The command runs in this process, so that signals reach the launcher.
await import(isDevelopment ? '../demo/commands.ts' : pathToFileURL(program).href);

/** Whether node_modules is in sync with package-lock.json. */
function areNew() {
  return Object.entries(packagesOf('package-lock.json') ?? {}).every(
    ([path, entry]) => path === '' || entry.optional || entry.peer || installed[path]?.version === entry.version,
  );
}

function packagesOf(file) {
  const path = join(root, file);
  return existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')).packages : undefined;
}

function installPackages() {
  if (major < 22)
    console.log(
      `Node ${major} works here, but is no longer maintained, and npm warns about packages that expect 22. Use 24 if you can.`,
    );
  console.log('Installing the npm packages (npm ci), about half a minute ...');
  const npm = process.env.npm_execpath;
  const [file, ...before] = npm?.endsWith('.js') ? [process.execPath, npm] : ['npm'];
  const args = [...before, 'ci', '--include=dev', '--no-audit', '--no-fund'];
  const { status, error } = spawnSync(file, args, { cwd: root, env, stdio: 'inherit' });
  if (error) fail(`npm could not be started (${error.message}). Install npm.`);
  if (status !== 0) fail('npm ci failed, see above.');
}

/**
 * Whether the system is running from this checkout, in which case we must not update its outdated npm packages. For the `requirements`
 * command, exits with an error instead of returning true, because tests need current packages.
 */
function isRunning() {
  try {
    const file = resolve(root, env.INGESTION_LOCAL_DIR || env.LOCAL_DIR || '.local', 'launcher.json');
    process.kill(JSON.parse(readFileSync(file, 'utf8')).pid, 0);
  } catch {
    return false;
  }
  if (command === 'requirements')
    fail('The npm packages have changed, but the system is running and uses them. Run make stop, then try again.');
  return true;
}

function fail(message) {
  console.error(message);
  process.exit(1);
}
