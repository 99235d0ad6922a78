// The teams share the servers of the demonstration, but have their own virtual host and database. So their desk never sees an order.
import { setTimeout as sleep } from 'node:timers/promises';

const VIRTUAL_HOST = 'teams';
export const DESK_DATABASE = 'db_teams_desk';
/** The folder for the desk's secrets, within the data folder. */
export const DESK_FOLDER = 'teams-desk';

export const DEFAULT_PORTS = { desk: 8100, services: 8101 };

export const TEAMS = { finance: { queues: ['billing'] }, fulfillment: { queues: ['shipping', 'mail'] } };

/** The management API answers with errors for a moment after RabbitMQ has opened its ports. */
const TRIES = 30;

export const withPath = (url: string, path: string): string =>
  Object.assign(new URL(url), { pathname: `/${path}` }).toString();

/** Creates the virtual host if it is missing, and resolves with its URL on each node of the broker. */
export async function createVirtualHost(env: NodeJS.ProcessEnv): Promise<string[]> {
  const urls = (env.RABBITMQ_URL ?? '').split(',');
  const [management] = (env.RABBITMQ_MANAGEMENT_URL ?? '').split(',');
  const { username, password } = new URL(urls[0] ?? '');
  const headers = {
    authorization: `Basic ${btoa(`${username}:${decodeURIComponent(password)}`)}`,
    'content-type': 'application/json',
  };

  async function put(path: string, body: object): Promise<void> {
    const answer = await fetch(`${management}/api/${path}`, { method: 'PUT', headers, body: JSON.stringify(body) });
    if (!answer.ok) throw new Error(`RabbitMQ answered PUT /api/${path} with status ${answer.status}`);
  }

  for (let tried = 1; ; tried += 1) {
    try {
      await put(`vhosts/${VIRTUAL_HOST}`, {});
      await put(`permissions/${VIRTUAL_HOST}/${username}`, { configure: '.*', write: '.*', read: '.*' });
      return urls.map((url) => withPath(url, VIRTUAL_HOST));
    } catch (error) {
      if (tried === TRIES) throw error;
      await sleep(1_000);
    }
  }
}
