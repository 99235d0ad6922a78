// Runs the command `desk` beside the queues of other programs.
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect } from 'amqplib';
import { expect, inject, onTestFinished } from 'vitest';
import { nodeProgram, startServer } from '../../local/services/node-program.ts';
import { closeQuietly } from '../../rabbitmq/connection.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { withoutSettings } from '../../test/harness/environment.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { queryOnce } from '../../test/harness/query-once.ts';
import { PASSWORD } from '../../test/harness/secret.ts';
import { createVhost, installedBroker } from '../../test/harness/vhosts.ts';

export const run = promisify(execFile);
export const broker = installedBroker();

export async function openVhost() {
  const vhost = await createVhost(broker);
  onTestFinished(async () => {
    await vhost.delete();
  });
  return vhost;
}

export async function openChannel(url: string) {
  const connection = await connect(url);
  // Deleting a virtual host closes its connections.
  connection.on('error', () => undefined);
  onTestFinished(() => closeQuietly(connection));
  return connection.createConfirmChannel();
}

/** Creates a RabbitMQ user without permissions, until the test ends. */
export async function createUser(tags = 'monitoring') {
  const username = `desk-${randomUUID()}`;
  await callManagement(broker.managementUrl, `/users/${username}`, 'PUT', { password: PASSWORD, tags });
  onTestFinished(async () => {
    await callManagement(broker.managementUrl, `/users/${username}`, 'DELETE');
  });
  const loggedIn = (url: string) => Object.assign(new URL(url), { username, password: PASSWORD }).href;
  return {
    /** `vhost` is URL-encoded. */
    allow: (vhost: string, { configure, write, read }: Record<'configure' | 'write' | 'read', string>) =>
      callManagement(broker.managementUrl, `/permissions/${vhost}/${username}`, 'PUT', { configure, write, read }),
    envFor: (url: string) => ({ RABBITMQ_URL: loggedIn(url), RABBITMQ_MANAGEMENT_URL: loggedIn(broker.managementUrl) }),
  };
}

/** Exports the definitions of a virtual host, whose name is URL-encoded. Each list is sorted. */
export async function definitionsOf(vhost: string) {
  type Lists = Record<'queues' | 'exchanges' | 'bindings' | 'policies', { name: string }[]>;
  const { queues, exchanges, bindings, policies } = (await callManagement(
    broker.managementUrl,
    `/definitions/${vhost}`,
  )) as Lists;
  const sorted = (list: Lists['queues']) => list.toSorted((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
  return {
    queues: sorted(queues),
    exchanges: sorted(exchanges),
    bindings: sorted(bindings),
    policies: sorted(policies),
  };
}

/** Creates a virtual host and a database, and the settings for a desk that uses both. */
export async function openWorld() {
  const [vhost, database] = await Promise.all([openVhost(), createEndput()]);
  onTestFinished(database.drop);
  const env = {
    RABBITMQ_URL: vhost.url,
    RABBITMQ_MANAGEMENT_URL: broker.managementUrl,
    DESTINATION_DATABASE_URL: database.url,
  };
  const states = async () =>
    (await queryOnce<{ state: string }>(database.url, 'select state from ingestion.jobs order by 1')).map(
      ({ state }) => state,
    );
  const untilStates = (...expected: string[]) => eventually(async () => expect(await states()).toEqual(expected));
  return { vhost, database, env, states, untilStates, channel: await openChannel(vhost.url) };
}

/** Resolves with the command's output, and rejects if it fails. */
export async function runCommand(name: string, settings: NodeJS.ProcessEnv, ...args: string[]) {
  const env = { ...withoutSettings(process.env), RABBITMQ_MANAGEMENT_URL: broker.managementUrl, ...settings };
  return (await run(process.execPath, [...(await nodeProgram(name)), ...args], { env })).stdout;
}

export const desk = (settings: NodeJS.ProcessEnv, ...args: string[]) => runCommand('desk', settings, ...args);

export async function startDesk(settings: NodeJS.ProcessEnv, args: string[]) {
  const folder = settings.DESK_SECRETS_FOLDER ?? join(inject('services').folder, 'desk');
  const env = { ...withoutSettings(process.env), ...settings, DESK_SECRETS_FOLDER: folder };
  const server = await startServer({ name: 'desk', main: 'desk', args, portName: 'WEB_HTTP_PORT', env });
  onTestFinished(() => server.kill());
  await server.ready();
  // The process can be ready before it has written the link.
  if (!settings.DESK_OPERATOR_PASSWORD)
    await eventually(() => expect(server.lastLines()).toContain('login link is in'));
  const link = settings.DESK_OPERATOR_PASSWORD ? '' : await readFile(join(folder, `login-link-${server.port}`), 'utf8');
  const [, token] = /#token=(\S+)/.exec(link) ?? [];
  const headers = { authorization: `Bearer ${String(token)}` };
  return {
    ...server,
    headers,
    /** Resolves with the problems and notes of `status`, as JSON. */
    overview: async () => (await fetch(`${server.url}/v0/overview`, { headers })).text(),
  };
}
