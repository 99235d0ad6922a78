// Keeps the open connections of a budget. If there is no room for one with the settings that are needed, an idle one gets them.
import type pg from 'pg';
import { inTime } from '../runtime/abort.ts';
import { isDebugged } from '../runtime/debugger.ts';
import type { Client } from './client.ts';
import { closeClient, findPoolMode, type PoolMode } from './pooler.ts';
import { openSession } from './session.ts';

/** How a pool connects. Pools with the same `key` have the same settings. */
export interface Profile {
  key: string;
  url: string;
  create: () => Client;
  /** Applies the settings to a connection that is new, or has those of another pool. */
  adopt: (client: Client) => Promise<void>;
  onIdleError: (error: Error) => void;
}

export interface Connection {
  client: Client;
  key: string;
  url: string;
  /** False once it has broken or expired. */
  isReusable: boolean;
  idleTimer?: NodeJS.Timeout;
}

/** An idle connection is closed after this many milliseconds. */
const IDLE_TIMEOUT = 10_000;

interface Request {
  profile: Profile | undefined;
  /** Gets an idle connection, or undefined if there is room for a new one. */
  resolve: (connection: Connection | undefined) => void;
}

/** `sizeFor` returns the budget's size, given how many connections the server allows. The size can shrink when a connection has opened. */
export function createConnections(sizeFor: (allowed: number) => number) {
  let size = sizeFor(Infinity);
  const open = new Set<Connection>();
  /** Least recently used first. */
  const idle: Connection[] = [];
  const closing = new Set<Promise<void>>();
  const profiles = new Set<Profile>();
  const poolModes = new Map<string, Promise<PoolMode>>();
  let requests: Request[] = [];
  /** Includes connections that are opening or closing, because the server counts them, too. */
  let count = 0;
  /** The check for a pooler may need a connection of its own, so we leave room until it has passed. */
  let capacity = Math.max(1, size - 1);

  function serve(): void {
    requests = requests.filter(({ profile, resolve }) => {
      const found = findOldest(profile?.key) ?? (count < capacity ? undefined : findSpare(profile?.url));
      if (found) leaveIdle(found);
      else if (count < capacity) count += 1;
      else return true;
      resolve(found);
      return false;
    });
    while (idle[0] && closing.size < count + requests.length - capacity) close(idle[0]);
  }

  /**
   * A connection compiles and plans each SQL function at its first call, which makes its first poll ten times as slow as the others.
   * Always preferring the same connection keeps that rare, and lets the surplus ones time out.
   */
  function findOldest(key: string | undefined): Connection | undefined {
    for (const connection of open) if (connection.key === key && idle.includes(connection)) return connection;
    return undefined;
  }

  /** Finds the idle connection that its pool will miss least. */
  function findSpare(url: string | undefined): Connection | undefined {
    const suitable = idle.filter((connection) => connection.url === url);
    return suitable.find((one) => [...open].some((other) => other !== one && other.key === one.key)) ?? suitable[0];
  }

  const request = (profile?: Profile) =>
    new Promise<Connection | undefined>((resolve) => {
      requests.push({ profile, resolve });
      serve();
    });

  function free(): void {
    count -= 1;
    serve();
  }

  function leaveIdle(connection: Connection): void {
    clearTimeout(connection.idleTimer);
    if (idle.includes(connection)) idle.splice(idle.indexOf(connection), 1);
  }

  function close(connection: Connection): void {
    leaveIdle(connection);
    open.delete(connection);
    const closed = closeClient(connection.client).then(() => {
      closing.delete(closed);
      free();
    });
    closing.add(closed);
  }

  function add({ key, url, create, onIdleError }: Profile): Connection {
    const connection = { client: create(), key, url, isReusable: true };
    const retire = (error?: Error) => {
      connection.isReusable = false;
      if (!idle.includes(connection)) return;
      if (error) onIdleError(error);
      close(connection);
    };
    connection.client.on('error', retire).on('end', retire);
    void connection.client.expiry.then(() => retire());
    open.add(connection);
    return connection;
  }

  /** Like `openSession`, but tests the pooler of a URL only once, and fits the budget to the server. */
  async function inspect(client: pg.Client, url: string): Promise<void> {
    const { allowed } = await openSession(client, url, () => {
      const finding = poolModes.get(url) ?? findPoolMode(client, url);
      poolModes.set(url, finding);
      finding.catch(() => poolModes.delete(url));
      return finding;
    });
    capacity = size = Math.min(size, sizeFor(allowed));
    serve();
  }

  return {
    size: () => size,
    inspect,
    async acquire(profile: Profile): Promise<Connection> {
      profiles.add(profile);
      let connection = await request(profile);
      if (connection?.key === profile.key) return connection;
      try {
        if (connection) connection.key = profile.key;
        else {
          connection = add(profile);
          await connection.client.connect();
          await inspect(connection.client, profile.url);
        }
        await profile.adopt(connection.client);
        return connection;
      } catch (error) {
        if (connection) close(connection);
        else free();
        throw error;
      }
    },
    release(connection: Connection, isReusable: boolean): void {
      if (isReusable && connection.isReusable) {
        if (!isDebugged()) connection.idleTimer = setTimeout(close, IDLE_TIMEOUT, connection);
        idle.push(connection);
        serve();
      } else close(connection);
    },
    /** Makes room for a connection that the caller opens. Resolves with the function that gives the room back. */
    reserve: (): Promise<() => void> => request().then(() => free),
    /** Closes the idle connections that no other pool can use. */
    async leave(profile: Profile): Promise<void> {
      profiles.delete(profile);
      if ([...profiles].some(({ key }) => key === profile.key)) return;
      for (const connection of idle.filter(({ key }) => key === profile.key)) close(connection);
      // A server that hangs must not delay the shutdown.
      await inTime(Promise.all(closing), 100);
    },
  };
}
