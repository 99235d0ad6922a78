import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { MongoClient, type Db } from 'mongodb';
import { inject } from 'vitest';
import { createDatabase } from '../../test/harness/databases.ts';
import type { AttemptRecord } from '../../messages/attempt-record.ts';

interface StoreFixture {
  /** Contains the reason if the store is skipped. */
  title: string;
  skipped: boolean;
  createDatabase: () => Promise<{ url: string; drop: () => Promise<void> }>;
  /** Overrides that make the store refuse a record. */
  refusedPart: Partial<AttemptRecord>;
}

const mongoUrl = inject('services').mongoUrl;

export const postgres: StoreFixture = {
  title: 'Postgres',
  skipped: false,
  createDatabase,
  refusedPart: { cycle: 2 ** 31 },
};

export const mongo: StoreFixture = {
  title: mongoUrl === undefined ? 'MongoDB (SKIPPED: MONGO_URL names no server)' : 'MongoDB',
  skipped: mongoUrl === undefined,
  createDatabase: createMongoDatabase,
  refusedPart: { order: { product: 'x'.repeat(17 * 1024 * 1024) } },
};

function createMongoDatabase(): Promise<{ url: string; drop: () => Promise<void> }> {
  if (mongoUrl === undefined) throw new Error('MONGO_URL names no server');
  const url = new URL(mongoUrl);
  url.pathname = `/test_${randomUUID().replaceAll('-', '')}`;
  if (!url.searchParams.has('authSource')) url.searchParams.set('authSource', 'admin');
  const drop = () =>
    onMongo(url.toString(), async (db) => {
      await db.dropDatabase();
    });
  // MongoDB creates a database with its first document.
  return Promise.resolve({ url: url.toString(), drop });
}

/** Runs `use` on the database in `url` with a separate client. */
export async function onMongo<T>(url: string, use: (db: Db) => Promise<T>): Promise<T> {
  const client = new MongoClient(url);
  try {
    return await use(client.db());
  } finally {
    await client.close();
  }
}

/** A proxy in front of the server in `url`. While it is cut, open connections break and new ones are refused. */
export async function createSchedulerLists(url: string) {
  const target = new URL(url);
  const sockets = new Set<Socket>();
  const server = createServer((near) => {
    const far = connect(Number(target.port || (target.protocol === 'mongodb:' ? 27017 : 5432)), target.hostname);
    for (const [socket, other] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.add(socket);
      socket.on('error', () => other.destroy());
      socket.on('close', () => {
        sockets.delete(socket);
        other.destroy();
      });
      socket.pipe(other);
    }
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;

  const throughLine = new URL(url);
  throughLine.hostname = '127.0.0.1';
  throughLine.port = String(port);
  if (target.protocol === 'mongodb:') throughLine.searchParams.set('directConnection', 'true');
  return {
    url: throughLine.toString(),
    async cut(): Promise<void> {
      const closed = server.listening ? once(server, 'close') : undefined;
      server.close();
      for (const socket of sockets) socket.destroy();
      await closed;
    },
    async mend(): Promise<void> {
      server.listen(port, '127.0.0.1');
      await once(server, 'listening');
    },
  };
}
