// Keeps the open connections of a budget. If there is no room for one with the settings that are needed, an idle one with other settings is closed.
import type pg from 'pg';
import { inTime } from '../runtime/abort.ts';
import { isInspectorOpen } from '../runtime/debugger.ts';
import type { Client } from './client.ts';
import { closeClient, requireSession } from './pooler.ts';

/** How a pool connects. Pools with the same `key` use each other's connections. */
export interface Profile {
  key: string;
  create: () => Client;
  /** Connects and applies the settings. */
  prepare: (client: Client) => Promise<void>;
  onIdleError: (error: Error) => void;
}

export interface Connection {
  client: Client;
  key: string;
  /** False once it has broken or expired. */
  isReusable: boolean;
  idleTimer?: NodeJS.Timeout;
}

/** An idle connection is closed after this many milliseconds. */
const IDLE_TIMEOUT = 10_000;
/** Connecting costs more than most statements, so we wait this many milliseconds for a suitable connection before we replace another. */
const REPLACE_AFTER = 100;

interface Request {
  key: string | undefined;
  /** Runs until the request may replace a connection. */
  timer?: NodeJS.Timeout | undefined;
  /** Gets an idle connection, or undefined if there is room for a new one. */
  resolve: (connection: Connection | undefined) => void;
}

export function createConnections(size: number) {
  const open = new Set<Connection>();
  /** Least recently used first. */
  const idle: Connection[] = [];
  const closing = new Set<Promise<void>>();
  const profiles = new Set<Profile>();
  const poolerChecks = new Map<string, Promise<unknown>>();
  let requests: Request[] = [];
  /** Includes connections that are opening or closing, because the server counts them, too. */
  let count = 0;
  /** The check for a pooler may need a connection of its own, so we leave room until it has passed. */
  let capacity = Math.max(1, size - 1);

  function serve(): void {
    let lacking = 0;
    requests = requests.filter(({ key, timer, resolve }) => {
      const found = idle.findLast((connection) => connection.key === key);
      if (found) leaveIdle(found);
      else if (count < capacity) count += 1;
      else {
        if (!timer) lacking += 1;
        return true;
      }
      clearTimeout(timer);
      resolve(found);
      return false;
    });
    while (idle[0] && closing.size < lacking) close(idle.find(({ key }) => countOf(key) > 1) ?? idle[0]);
  }

  const countOf = (key: string | undefined): number => [...open].filter((other) => other.key === key).length;

  const request = (key?: string) =>
    new Promise<Connection | undefined>((resolve) => {
      const own: Request = { key, resolve };
      if (count >= capacity && countOf(key) > 0)
        own.timer = setTimeout(() => {
          own.timer = undefined;
          serve();
        }, REPLACE_AFTER);
      requests.push(own);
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

  function add({ key, create, onIdleError }: Profile): Connection {
    const connection = { client: create(), key, isReusable: true };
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

  return {
    async acquire(profile: Profile): Promise<Connection> {
      profiles.add(profile);
      let connection = await request(profile.key);
      if (connection) return connection;
      try {
        connection = add(profile);
        await profile.prepare(connection.client);
        return connection;
      } catch (error) {
        if (connection) close(connection);
        else free();
        throw error;
      }
    },
    release(connection: Connection, isReusable: boolean): void {
      if (isReusable && connection.isReusable) {
        if (!isInspectorOpen()) connection.idleTimer = setTimeout(close, IDLE_TIMEOUT, connection);
        idle.push(connection);
        serve();
      } else close(connection);
    },
    /** Makes room for a connection that the caller opens. Resolves with the function that gives the room back. */
    reserve: (): Promise<() => void> => request().then(() => free),
    /** Like `requireSession`, but a URL that has passed is not checked again. */
    async checkPooler(client: pg.ClientBase, url: string): Promise<void> {
      const checking = poolerChecks.get(url) ?? requireSession(client, url);
      poolerChecks.set(url, checking);
      await checking.catch((error: unknown) => {
        poolerChecks.delete(url);
        throw error;
      });
      capacity = size;
      serve();
    },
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
