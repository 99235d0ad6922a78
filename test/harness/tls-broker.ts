import { mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import { inject } from 'vitest';
import { freePorts } from '../../local/services/ports.ts';
import { startEpmd, startRabbitmq } from '../../local/services/servers.ts';
import { createCertificate } from './certificates.ts';
import { surroundings } from './private-services.ts';
import { PASSWORD } from './secret.ts';

/**
 * Starts a RabbitMQ node that requires a client certificate from `authority` on `tlsPort` and `httpsPort`. With the mechanism EXTERNAL, the
 * common name is the user. The test sets the node up through `url` and `managementUrl`, which have no TLS.
 */
export async function startTlsBroker(serverDir: string) {
  const folder = await mkdtemp(join(inject('services').folder, 'tls-rabbitmq-'));
  const authority = await createCertificate(folder, 'authority');
  const server = await createCertificate(folder, 'server', {
    issuer: authority,
    altNames: 'IP:127.0.0.1,DNS:broker.test',
  });
  const [port = 0, managementPort = 0, tlsPort = 0, httpsPort = 0, epmdPort = 0] = await freePorts(5);
  const tls = { ...server, cacertfile: authority.certfile, verify: 'verify_peer', fail_if_no_peer_cert: 'true' };
  const configuration = [
    `listeners.ssl.1 = 127.0.0.1:${tlsPort}`,
    'management.ssl.ip = 127.0.0.1',
    `management.ssl.port = ${httpsPort}`,
    ...Object.entries(tls).flatMap(([name, value]) => [
      `ssl_options.${name} = ${value}`,
      `management.ssl.${name} = ${value}`,
    ]),
    'auth_mechanisms.1 = PLAIN',
    'auth_mechanisms.2 = EXTERNAL',
    'ssl_cert_login_from = common_name',
  ];
  const env = surroundings();
  const epmd = await startEpmd(epmdPort, { name: 'rabbitmq with TLS', cwd: folder, env });
  const node = await startRabbitmq({
    ...{ folder, serverDir, port, managementPort, env, password: PASSWORD },
    morePlugins: ['rabbitmq_auth_mechanism_ssl'],
    cluster: { node: 'tls@localhost', epmdPort, configuration },
  }).catch(async (error: unknown) => {
    await epmd.kill();
    throw error;
  });
  const { url, managementUrl } = node;
  return { url, managementUrl, tlsPort, httpsPort, folder, authority, kill: () => node.kill().then(() => epmd.kill()) };
}
