// Decides what `init` writes and says for a first job, which runs on the application's own database.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { RUNS_TYPESCRIPT } from '../../config/compile.ts';
import { installCommand, packageManagerOf } from '../../config/package-manager.ts';
import { isModule } from '../../config/toolchain.ts';
import { findPostgres } from '../../local/services/postgres.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { withoutPassword } from '../../runtime/url-login.ts';
import { findDatabase, type FoundDatabase } from './find-database.ts';
import type { Layout } from './layout.ts';
import { libraryOf, plainPg, senderOf } from './senders.ts';

const SENDER = 'send-welcome.ts';
const OUR_VARIABLE = 'DESTINATION_DATABASE_URL';

const KIND = `import { defineKind, Type } from 'order-ingestion/client';

export const welcome = defineKind({
  name: 'welcome',
  data: Type.Object({ to: Type.String({ format: 'email' }) }),
  // How many of these jobs each consumer runs at the same time.
  lane: { concurrency: 10 },
  // If this throws, the job is retried.
  handle: ({ to }) => console.log(\`Welcome, \${to}!\`),
});
`;

const configOf = (variable: string) => `import { defineConfig } from 'order-ingestion';
import { welcome } from './kinds/welcome.ts';

export default defineConfig({
  kinds: [welcome],${variable === OUR_VARIABLE ? '' : `\n  databaseUrl: process.env.${variable},`}
  // Runs on PostgreSQL alone. Remove the next line to add RabbitMQ.
  broker: false,
  keep: { stored: '30d', discarded: '90d', data: '7d', result: '7d' },
});
`;

/** Resolves with the templates by their names, and with the text to print after they are written. `folder` must be absolute. */
export async function planJob(folder: string, { pathOf, translate }: Layout, env: NodeJS.ProcessEnv) {
  const found = findDatabase(folder, env);
  const database = typeof found === 'string' ? undefined : found;
  const variable = database?.variable ?? OUR_VARIABLE;
  const sender = pathOf(SENDER);
  const file = join(folder, sender);
  // Without a PostgreSQL URL, the application's library may be set up for another type of database.
  const library = database ? libraryOf(folder, file) : plainPg(file);
  const config = configOf(variable);

  const isBun = process.versions.bun !== undefined;
  const isTypeScript = sender.endsWith('ts');
  const needsCompiler = isTypeScript && !isBun && !(RUNS_TYPESCRIPT && /\.m?ts'/.test(translate(config)));
  const needsTsx = needsCompiler || (isTypeScript && !isBun && (!isModule(file) || library.name === 'Prisma'));
  const missing = [
    ...(library.name === 'pg' && !resolves('pg', file) ? ['pg', ...(isTypeScript ? ['@types/pg'] : [])] : []),
    ...(needsCompiler && !resolves('esbuild', import.meta.url) ? ['esbuild'] : []),
    ...(needsTsx && !resolves('tsx', file) ? ['tsx'] : []),
  ];
  const envFile = !database ? '.local/running.env' : database.place === 'the environment' ? undefined : '.env';
  const send = [isBun ? 'bun' : needsTsx ? 'npx tsx' : 'node', ...(envFile ? [`--env-file=${envFile}`] : []), sender];

  const next = [
    typeof found === 'string' ? await withoutDatabase(found) : aboutDatabase(found),
    ...(missing.length > 0 ? [aboutPackages(folder, missing)] : []),
    `Start a consumer and the dashboard:\n\n  ${isBun ? 'bunx --bun' : 'npx'} order-ingestion start`,
    `Then send a job with ${library.name} from another terminal:\n\n  ${send.join(' ')}`,
  ];
  return {
    files: { 'kinds/welcome.ts': KIND, [SENDER]: senderOf(library, variable) },
    config,
    next: `\n${next.join('\n\n')}\n`,
  };
}

function aboutPackages(folder: string, missing: string[]): string {
  const text = `Add what the example needs:\n\n  ${installCommand(folder, missing.join(' '))}`;
  // tsx depends on esbuild.
  const addsEsbuild = missing.includes('esbuild') || missing.includes('tsx');
  return addsEsbuild && packageManagerOf(folder) === 'pnpm'
    ? `${text}\n\nesbuild works without its install script. If pnpm reports ERR_PNPM_IGNORED_BUILDS, set allowBuilds: { esbuild: false } in pnpm-workspace.yaml.`
    : text;
}

function aboutDatabase({ variable, url, place }: FoundDatabase): string {
  const lines = [
    `Jobs will be stored in ${withoutPassword(url)} (${variable} in ${place}).`,
    'Nothing was created there yet. start adds the schemas ingestion and ingestion_log.',
  ];
  if (place === '.env.local') lines.push(`First move ${variable} to .env, because our commands don't read .env.local.`);
  return lines.join('\n');
}

async function withoutDatabase(why: string): Promise<string> {
  const own = `set ${OUR_VARIABLE} in .env to postgres://user:password@host:5432/database`;
  return findPostgres().then(
    () => `${why}\nstart will run its own PostgreSQL, with the data in .local. To use your database, ${own}`,
    (error: unknown) => `${why}\nFirst ${own}\nstart could also run its own server, but: ${reasonOf(error)}`,
  );
}

function resolves(name: string, from: string): boolean {
  try {
    createRequire(from).resolve(name);
    return true;
  } catch {
    return false;
  }
}
