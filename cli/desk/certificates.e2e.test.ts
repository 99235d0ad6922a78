import { copyFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { startService } from '../../desk/service.fixture.ts';
import { openConnection, userOf } from '../../rabbitmq/connection.ts';
import { remedyForManagement } from '../../rabbitmq/hazards/hazard.ts';
import { managementOf } from '../../rabbitmq/management.ts';
import {
  createCertificate,
  hasOpenssl,
  type Pair,
  UNLESS_OPENSSL,
  withQuery,
} from '../../test/harness/certificates.ts';
import { createEndput } from '../../test/harness/databases.ts';
import { eventually } from '../../test/harness/eventually.ts';
import { callManagement } from '../../test/harness/management.ts';
import { PASSWORD, tellsSecret, withSecret } from '../../test/harness/secret.ts';
import { startTlsBroker } from '../../test/harness/tls-broker.ts';
import { broker as installed, desk, openChannel, startDesk } from './desk.fixture.ts';

describe.skipIf(!hasOpenssl)(`a broker that requires client certificates${UNLESS_OPENSSL}`, () => {
  let broker: Awaited<ReturnType<typeof startTlsBroker>>;
  /** The user `desk` has this certificate, and no password. */
  let client: Pair & { password: string };
  let untrusted: Pair;

  beforeAll(async () => {
    broker = await startTlsBroker(installed.serverDir);
    const { folder, authority, managementUrl } = broker;
    const pair = await createCertificate(folder, 'desk', { issuer: authority, password: PASSWORD });
    client = { ...pair, password: PASSWORD };
    untrusted = await createCertificate(folder, 'untrusted', { issuer: await createCertificate(folder, 'other') });
    await callManagement(managementUrl, '/users/desk', 'PUT', { password_hash: '', tags: '' });
    await callManagement(managementUrl, '/permissions/%2F/desk', 'PUT', { configure: '.*', write: '.*', read: '.*' });
  });
  afterAll(() => broker.kill());

  const trusting = (parameters: object) => ({ cacertfile: broker.authority.certfile, ...parameters });
  const withPassword = (parameters: object, port = broker.tlsPort) =>
    withQuery(withSecret(`amqps://127.0.0.1:${port}`), trusting(parameters));
  const external = (parameters: object = client) =>
    withQuery(`amqps://desk@127.0.0.1:${broker.tlsPort}`, trusting({ auth_mechanism: 'external', ...parameters }));
  const api = () => `https://127.0.0.1:${broker.httpsPort}`;

  async function connect(url: string) {
    const connection = await openConnection(url, { name: 'test', heartbeat: 10, prefix: '', isForeign: true });
    onTestFinished(connection.close);
    return connection;
  }

  test('a desk that logs in with its certificate plans, takes a queue and retries a letter', async () => {
    const channel = await openChannel(broker.url);
    await channel.assertQueue('billing.dlq');
    await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
    const service = await startService(channel, 'billing', (_, nth) => (nth === 1 ? 'reject' : 'ack'));
    const env = { RABBITMQ_URL: external(), RABBITMQ_MANAGEMENT_URL: withSecret(api()) };
    const plan = await desk(env);
    expect(plan).toContain('billing.dlq');

    const database = await createEndput();
    onTestFinished(database.drop);
    const args = ['--take', 'billing.dlq', '--retry', '50ms'];
    const running = await startDesk({ ...env, DESTINATION_DATABASE_URL: database.url }, args);
    channel.sendToQueue('billing', Buffer.from(JSON.stringify({ name: 'flaky' })), { messageId: 'flaky' });
    await eventually(() => expect(service.counts()).toEqual({ flaky: 2 }));
    const overview = await running.overview();
    expect(overview).not.toContain('management API');
    expect(tellsSecret(plan + overview + running.lastLines())).toBe(false);
  });

  test('a desk without a certificate says how to add one', async () => {
    await expect(desk({ RABBITMQ_URL: withPassword({}), RABBITMQ_MANAGEMENT_URL: api() })).rejects.toThrow(
      /RABBITMQ_URL .*demands a client certificate\. Add \?certfile=/,
    );
  });

  test('a desk that has no password for the management API says where to put one', async () => {
    await expect(desk({ RABBITMQ_URL: external(), RABBITMQ_MANAGEMENT_URL: api() })).rejects.toThrow(
      /needs a password.*Set RABBITMQ_MANAGEMENT_URL with a user and a password/,
    );
  });

  test('a certificate also works together with a password, and with a guessed address of the API', async () => {
    await connect(withPassword(client));
    const management = managementOf(withPassword(client, broker.httpsPort - 10_000), '');
    expect(await management.get('/whoami')).toMatchObject({ name: 'ingestion' });
  });

  test('the broker accepts the user of the URL as the user_id', async () => {
    const channel = await (await connect(external())).model.createConfirmChannel();
    channel.sendToQueue('nowhere', Buffer.of(), { userId: userOf(external()) });
    await expect(channel.waitForConfirms()).resolves.toBeDefined();
  });

  test("server_name_indication is checked against the server's certificate", async () => {
    await connect(external({ ...client, server_name_indication: 'broker.test' }));
    await expect(connect(external({ ...client, server_name_indication: 'other.test' }))).rejects.toThrow(
      /for another host name.*broker\.test/,
    );
  });

  test('a certificate for which the broker has no user is explained', async () => {
    const stranger = await createCertificate(broker.folder, 'stranger', { issuer: broker.authority });
    await expect(connect(external(stranger))).rejects.toThrow("Create the user that the broker's log names");
  });

  test.each([
    ['no certificate', () => withPassword({}), /demands a client certificate.*Add \?certfile=/],
    ['a certificate from another authority', () => withPassword(untrusted), /does not accept our.*Set certfile/],
    [
      'a wrong cacertfile',
      () => withPassword({ ...client, cacertfile: untrusted.certfile }),
      /unknown authority.*Set cacertfile/,
    ],
  ])('AMQP and the management API both explain %s', async (_, url, explanation) => {
    const ofAmqp = await connect(url()).then(() => 'it succeeded', String);
    const ofApi = await managementOf(url(), api())
      .get('/whoami')
      .then(() => 'it succeeded', String);
    expect(ofAmqp).toMatch(explanation);
    expect(`${ofApi}. ${remedyForManagement(ofApi)}`).toMatch(explanation);
    expect(tellsSecret(ofAmqp + ofApi)).toBe(false);
  });

  test('renewed files are used without a restart', async () => {
    const files = await createCertificate(broker.folder, 'renewed');
    const url = withPassword(files);
    const management = managementOf(url, api());
    await expect(connect(url)).rejects.toThrow('does not accept our');
    await expect(management.get('/whoami')).rejects.toThrow('does not accept our');
    const next = await createCertificate(broker.folder, 'next', { issuer: broker.authority });
    await Promise.all([copyFile(next.certfile, files.certfile), copyFile(next.keyfile, files.keyfile)]);
    await connect(url);
    expect(await management.get('/whoami')).toMatchObject({ name: 'ingestion' });
  });
});
