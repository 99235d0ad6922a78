import { ConfigurationError } from '../../runtime/configuration.ts';
import { isDemonstration } from '../../runtime/data-folder.ts';

/** Throws a `ConfigurationError` if nothing names the destination. A clone keeps the default, which is the demonstration's database. */
export function requireAddress(env: NodeJS.ProcessEnv, isClone = isDemonstration()): void {
  if (env.DESTINATION_DATABASE_URL || isClone) return;
  throw new ConfigurationError(
    'DESTINATION_DATABASE_URL is not set. Set it or the option databaseUrl to the URL of your PostgreSQL database, or run everything on this machine with: order-ingestion start',
  );
}
