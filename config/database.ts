// The options that name the destination in code.
import { faultOfUrl } from '../runtime/configuration.ts';
import { type DatabasePassword, registerPassword } from '../runtime/database-passwords.ts';

export interface DatabaseOptions {
  /**
   * The URL of the PostgreSQL database that holds your jobs, such as `process.env.DATABASE_URL`. The setting `DESTINATION_DATABASE_URL`
   * overrides the config's value, and the option of a function such as `startConsumer` overrides both.
   * @defaultValue `DESTINATION_DATABASE_URL`
   */
  databaseUrl?: string | undefined;
  /**
   * Returns the password for that database, such as an IAM token, which replaces any password in the URL. It is called for each new
   * connection, so cache a token that is expensive to get. If it throws or takes more than a few seconds, the process logs the error and
   * retries, as in an outage. The password is only sent to that URL's host, database and user.
   */
  databasePassword?: DatabasePassword | undefined;
}

export const destinationIn = (env: NodeJS.ProcessEnv): string | undefined => env.DESTINATION_DATABASE_URL || undefined;

export function faultsOfDatabaseUrl(url: unknown): string[] {
  if (url === undefined || url === null || url === '') return [];
  const isPostgres = typeof url === 'string' && /^postgres(ql)?:\/\/./.test(url);
  const fault = isPostgres ? faultOfUrl(url) : 'must look like postgres://user:password@host:5432/database';
  return fault === undefined ? [] : [`databaseUrl ${fault}`];
}

export const settingOfDatabaseUrl = (url: string | undefined): Record<string, string> =>
  url ? { DESTINATION_DATABASE_URL: url } : {};

/** Ties a password function to the destination in `env`, unless `start` has created that database. */
export function bindPassword(password: DatabasePassword | undefined, env: NodeJS.ProcessEnv): void {
  const url = destinationIn(env);
  if (!password || !url) return;
  const isLocal = env.SERVERS_PASSWORD && url.includes(`:${encodeURIComponent(env.SERVERS_PASSWORD)}@`);
  if (!isLocal) registerPassword(url, password);
}
