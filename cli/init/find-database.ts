// Finds the variable that names an application's database. It never connects, and never copies the URL.
import { join } from 'node:path';
import { faultsOfDatabaseUrl } from '../../config/database.ts';
import { readDotEnv } from '../../config/project-settings.ts';

export interface FoundDatabase {
  variable: string;
  url: string;
  place: 'the environment' | '.env' | '.env.local';
}

/** In order of precedence. Our own setting is first, because it overrides the config. */
const USUAL = ['DESTINATION_DATABASE_URL', 'DATABASE_URL', 'POSTGRES_URL'];

/** Returns the database, or a sentence that says why there is none. */
export function findDatabase(folder: string, env: NodeJS.ProcessEnv): FoundDatabase | string {
  const inFiles = (['.env.local', '.env'] as const).flatMap((place) =>
    Object.entries(readDotEnv(join(folder, place)).values).map(([variable, url = '']) => ({ variable, url, place })),
  );
  // Other variables of the shell may belong to another project.
  const names = new Set([...USUAL, ...inFiles.map(({ variable }) => variable)]);
  const values = [...names].flatMap((variable): FoundDatabase | [] => {
    const url = env[variable];
    if (url) return { variable, url, place: 'the environment' };
    // The application prefers .env.local, which our commands don't read.
    const [first, second] = inFiles.filter((one) => one.variable === variable && one.url);
    return (first?.url === second?.url ? second : first) ?? [];
  });
  const databases = values.filter(
    ({ variable, url }) =>
      /^postgres(ql)?:/.test(url) && /^[A-Z_]\w*$/i.test(variable) && !/TEST|SHADOW|ATTEMPT_LOG/i.test(variable),
  );
  const [found] = databases;
  if (!found) return 'Found no PostgreSQL URL in the environment or in .env.';
  if (databases.length > 1 && !USUAL.includes(found.variable))
    return `Found several PostgreSQL URLs: ${databases.map(({ variable }) => variable).join(', ')}.`;
  if (found.url.includes('${')) return `${found.variable} refers to other variables, which we don't expand.`;
  const [fault] = faultsOfDatabaseUrl(found.url);
  return fault === undefined ? found : `${fault.replace('databaseUrl', found.variable)}.`;
}
