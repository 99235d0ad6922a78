// Runs the teams' desk, as `order-ingestion desk --config` would. It first creates its virtual host and its database.
import { startConsumer, startWeb } from 'order-ingestion';
import pg from 'pg';
import config from './desk.config.ts';
import { createVirtualHost, DESK_DATABASE, withPath } from './places.ts';

/** All other settings in the environment are meant for the orders, such as `DESK_READING=anyone`. */
const SHARED_SETTINGS = [
  ...['RABBITMQ_MANAGEMENT_URL', 'HTTP_HOST', 'ALLOWED_ORIGINS'],
  ...['LOG_LEVEL', 'LOG_FORMAT', 'STOP_TIMEOUT'],
];

/** Creates the database on the server of `serverUrl` if it is missing, and resolves with its URL. */
async function createDatabase(serverUrl: string): Promise<string> {
  const client = new pg.Client(serverUrl);
  await client.connect();
  try {
    const { rowCount } = await client.query('select from pg_database where datname = $1', [DESK_DATABASE]);
    if (rowCount === 0) await client.query(`create database ${DESK_DATABASE}`);
  } catch (cause) {
    throw new Error(`Create the database ${DESK_DATABASE} beside the destination, because its user could not.`, {
      cause,
    });
  } finally {
    await client.end();
  }
  return withPath(serverUrl, DESK_DATABASE);
}

const given = process.env;
const [databaseUrl, brokerUrls] = await Promise.all([
  createDatabase(given.DESTINATION_DATABASE_URL ?? ''),
  createVirtualHost(given),
]);
// The desk has the same login as the servers.
const { username, password } = new URL(brokerUrls[0] ?? '');
const env = {
  ...Object.fromEntries(SHARED_SETTINGS.map((name) => [name, given[name]])),
  DESTINATION_DATABASE_URL: databaseUrl,
  RABBITMQ_URL: brokerUrls.join(),
  WEB_HTTP_PORT: given.TEAMS_DESK_PORT,
  DESK_SECRETS_FOLDER: given.TEAMS_DESK_FOLDER,
  DESK_OPERATOR_NAME: username,
  DESK_OPERATOR_PASSWORD: decodeURIComponent(password),
};

const consumer = await startConsumer(config, { env });
const web = await startWeb(config, { env });

process.once('SIGTERM', () => void Promise.all([consumer.stop(), web.stop()]));
// The launcher, or Docker, restarts a process that has failed.
if (await Promise.race([consumer.stopped, web.stopped])) process.exit(1);
