// `make sample-desk` and `make fix-services`.
import { randomBytes } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import ms from 'ms';
import { createPasswords } from '../apis/web/access/passwords.ts';
import { withTokens } from '../apis/web/access/token-command.ts';
import { createToken } from '../apis/web/access/tokens.ts';
import type { Config } from '../config/define.ts';
import { addUser, changeUser, writeAudit } from '../db/destination/access/users.ts';
import { inTransaction, type Pool } from '../db/pool.ts';
import { servicesOf, settingsOf } from '../local/layout.ts';
import { USER } from '../local/service.ts';
import { readLauncherSettings } from '../local/settings.ts';
import { dataFolder, readRunningSettings, ROOT } from '../runtime/data-folder.ts';
import { askWith } from './ask.ts';
import { DESK_DATABASE, DESK_FOLDER, TEAMS, withPath } from './teams/places.ts';

const ask = askWith();

/** Without the launcher (docker compose up), everything uses the configured ports. */
function addressesIn(env: NodeJS.ProcessEnv, config: Config) {
  const { portOf, SERVERS_PASSWORD: password } = readLauncherSettings(env, config);
  const { programs, destination } = servicesOf(config);
  const configured = [destination, ...programs.map(({ service }) => service)].map((service) => ({
    service,
    url: service.url(portOf(service.variable), password),
  }));
  const settings = { ...settingsOf(configured), ...readRunningSettings(env) };
  const { TEAMS_DESK_URL: desk = '', TEAMS_SERVICES_URL: services = '', DESTINATION_DATABASE_URL = '' } = settings;
  return { desk, services, database: withPath(DESTINATION_DATABASE_URL, DESK_DATABASE), password };
}

/** Gives each team an operator who has the team's name. */
async function addMembers(pool: Pool, actor: string, password: string): Promise<void> {
  const passwordHash = await createPasswords().hash(password);
  await inTransaction(pool, async (client) => {
    for (const name of Object.keys(TEAMS)) {
      const user = { name, role: 'operator' as const, teams: [name] };
      if (await addUser(client, { ...user, passwordHash }))
        await writeAudit(client, { actor, action: 'user_added', detail: user });
      else await changeUser(client, name, { passwordHash });
    }
  });
}

/** Saves the settings that point the commands at the teams' desk, and resolves with the path of the file. */
async function saveCommandSettings(pool: Pool, actor: string, desk: string, folder: string): Promise<string> {
  const name = `sample-${randomBytes(3).toString('hex')}`;
  const token = await createToken(pool, { name, role: 'operator', expiresAt: new Date(Date.now() + ms('7d')) }, actor);
  const file = join(folder, 'commands.env');
  await mkdir(folder, { recursive: true, mode: 0o700 });
  await writeFile(file, `export INGESTION_URL='${desk}'\nexport INGESTION_TOKEN='${token}'\n`, { mode: 0o600 });
  return file;
}

/** Deploys the bugs of the teams' services, and gives them work. Throws a `UserError` if the system is not running. */
export async function loadDeskSample(env: NodeJS.ProcessEnv, config: Config): Promise<void> {
  const { desk, services, database, password } = addressesIn(env, config);
  const { published } = (await ask('POST', `${services}/sample`)) as { published: number };
  const file = await withTokens({ DESTINATION_DATABASE_URL: database }, async (pool, actor) => {
    await addMembers(pool, actor, password);
    return saveCommandSettings(pool, actor, desk, join(dataFolder(env), DESK_FOLDER));
  });
  // Only a terminal may show a password, because other output often goes to a log.
  const shownPassword = process.stdout.isTTY ? password : 'from SERVERS_PASSWORD, see .env';
  console.log(`Published ${published} events to the services billing, shipping and mail. Some fail, and get two retries.

  1. Open ${desk}, and log in: user ${USER}, password ${shownPassword}
  2. Open the queue billing. Within half a minute, it shows what its dead letters have in common.
  3. A producer has sent the currency SFR. Choose Correct on that group, and set body.currency=CHF.
  4. The services have bugs, too. Run make fix-services, and choose Redrive on the other groups.

The users ${Object.keys(TEAMS).join(' and ')} have the same password, and only see their team's queues.
To use the commands: . ${relative(ROOT, file)} && npx order-ingestion dead-letters explain --queue billing`);
}

/** Deploys the fix for the bugs of the teams' services. Throws a `UserError` if the system is not running. */
export async function fixServices(env: NodeJS.ProcessEnv, config: Config): Promise<void> {
  const { desk, services } = addressesIn(env, config);
  await ask('POST', `${services}/fix`);
  console.log(`billing now accepts the refunds of acme, and shipping accepts addresses without a postal code.
Redrive their dead letters at ${desk}. ${services} counts what each service has processed.`);
}
