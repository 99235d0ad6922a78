// The application of the manual's reader. Examples use these names without declaring them.
declare const db: import('pg').Pool;
declare const tx: import('pg').PoolClient;
declare const databaseUrl: string;
declare const user: { id: number; email: string; name: string };
declare const mailer: {
  send(
    mail: { to: string; subject?: string; [more: string]: unknown },
    options?: { signal?: AbortSignal; idempotencyKey?: string },
  ): Promise<{ id: string }>;
};
declare const welcome: typeof import('./reader-config.ts').welcome;
declare const config: typeof import('./reader-config.ts').config;
declare const charge: (data: unknown) => Promise<void>;
declare const app: import('fastify').FastifyInstance;

/** The parts of Prisma's client that examples use. */
interface PrismaTransaction {
  $queryRawUnsafe(text: string, ...values: unknown[]): Promise<unknown>;
  user: { create(options: { data: object }): Promise<typeof user> };
}
declare const prisma: PrismaTransaction & {
  $transaction<Result>(run: (tx: PrismaTransaction) => Promise<Result>): Promise<Result>;
};
