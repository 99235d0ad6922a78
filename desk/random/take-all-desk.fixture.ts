// Our side of `take-all.broker.test.ts`: the command `desk --take '*'`, with its user, its database and its view of the broker.
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { startServer } from '../../local/services/node-program.ts';
import type { Closers } from '../../runtime/lifecycle.ts';
import { createEndput, queryOnce } from '../../test/harness/databases.ts';
import { withoutSettings } from '../../test/harness/environment.ts';
import { callManagement } from '../../test/harness/management.ts';
import { PASSWORD } from '../../test/harness/secret.ts';
import { createServiceLog } from '../../test/harness/service-logs.ts';
import type { RunningBroker } from '../../test/harness/vhosts.ts';
import { ATTEMPTS, type View } from './take-all-plan.fixture.ts';
import type { Letter } from './topology-desk.fixture.ts';

export type HeldLetter = Pick<Letter, 'id' | 'state'>;

/** Makes the management API answer as it does when the broker collects no statistics. Resolves with the proxy's URL. */
async function hideStatistics(origin: string, closers: Closers): Promise<string> {
  const server = createServer((incoming, response) => {
    const { method, headers } = incoming;
    const url = new URL(origin + String(incoming.url));
    url.searchParams.set('disable_stats', 'true');
    const outgoing = request(url, { method, headers, agent: false }, (answer) => {
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    incoming.pipe(outgoing.on('error', () => response.destroy()));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  closers.push('proxy', () => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export async function prepareDesk(broker: RunningBroker, vhostUrl: string, view: View, closers: Closers) {
  const database = await createEndput();
  closers.push('database', () => database.drop());

  const url = new URL(vhostUrl);
  url.username = `desk-${randomUUID()}`;
  const manage = callManagement.bind(undefined, broker.managementUrl);
  const tags = view === 'the tag management' ? 'management' : 'monitoring';
  await manage(`/users/${url.username}`, 'PUT', { password: PASSWORD, tags });
  closers.push('user', () => manage(`/users/${url.username}`, 'DELETE'));
  await manage(`/permissions${url.pathname}/${url.username}`, 'PUT', { configure: '.*', write: '.*', read: '.*' });

  // This URL has no credentials, so the desk uses those of its own user.
  const { origin } = new URL(broker.managementUrl);
  const env = {
    ...withoutSettings(process.env),
    RABBITMQ_URL: url.href,
    RABBITMQ_MANAGEMENT_URL: view === 'no statistics' ? await hideStatistics(origin, closers) : origin,
    DESTINATION_DATABASE_URL: database.url,
  };
  const delays = Array.from({ length: ATTEMPTS - 1 }, () => '20ms');
  const args = ['--take', '*', '--retry', delays.join()];
  const { write: onLine } = createServiceLog(`desk with ${view}`);
  let running: Awaited<ReturnType<typeof startServer>> | undefined;
  closers.push('desk', () => running?.kill());

  return {
    async start(): Promise<void> {
      running = await startServer({ name: 'desk', main: 'desk', portName: 'WEB_HTTP_PORT', args, env, onLine });
      await running.ready();
    },
    end: async (how: 'stop' | 'kill') => running?.[how](),
    letters: () =>
      queryOnce<HeldLetter>(database.url, `select substring(title from '\\S+$') as id, state from ingestion.messages`),
  };
}
