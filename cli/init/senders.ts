// Writes the program that sends the first job, with the database library of the application.
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { isModule, readManifest } from '../../config/toolchain.ts';

interface Library {
  name: string;
  imports: string[];
  /** An expression that opens `db` from `url`. */
  open: string;
  /** The function that runs a callback in a transaction. Only pg has none. */
  transact?: string;
  close: string;
}

/** Older releases of pg and Knex have no named exports in ES modules, and CommonJS may lack `esModuleInterop` for default imports. */
const importsFor = (file: string) =>
  isModule(file)
    ? { pg: "import pg from 'pg';", Pool: 'pg.Pool', knex: "import knex from 'knex';" }
    : { pg: "import { Pool } from 'pg';", Pool: 'Pool', knex: "import { knex } from 'knex';" };

export function plainPg(file: string): Library {
  const { pg, Pool } = importsFor(file);
  return { name: 'pg', imports: [pg], open: `new ${Pool}({ connectionString: url })`, close: 'db.end()' };
}

/** Chooses among the dependencies of the project in `folder`. `file` is the path of the program. */
export function libraryOf(folder: string, file: string): Library {
  const path = join(folder, 'package.json');
  const { dependencies, devDependencies } = existsSync(path) ? readManifest(path) : {};
  const versions: Record<string, string> = { ...(devDependencies as object), ...(dependencies as object) };
  const has = (...names: string[]) => names.every((name) => name in versions);
  const pg = plainPg(file);
  const postgres: Library = {
    name: 'Postgres.js',
    imports: ["import postgres from 'postgres';"],
    open: 'postgres(url)',
    transact: 'db.begin',
    close: 'db.end()',
  };

  const prisma = has('@prisma/client') && prismaOf(folder, file, versions);
  if (prisma) return prisma;
  if (has('drizzle-orm', 'pg') || has('drizzle-orm', 'postgres'))
    return {
      name: 'Drizzle',
      imports: [
        `import { drizzle } from 'drizzle-orm/${has('pg') ? 'node-postgres' : 'postgres-js'}';`,
        ...(has('pg') ? pg : postgres).imports,
      ],
      open: `drizzle(${(has('pg') ? pg : postgres).open})`,
      transact: 'db.transaction',
      close: 'db.$client.end()',
    };
  if (has('kysely', 'pg'))
    return {
      name: 'Kysely',
      imports: ["import { Kysely, PostgresDialect } from 'kysely';", ...pg.imports],
      open: `new Kysely({ dialect: new PostgresDialect({ pool: ${pg.open} }) })`,
      transact: 'db.transaction().execute',
      close: 'db.destroy()',
    };
  if (has('typeorm', 'pg'))
    return {
      name: 'TypeORM',
      imports: ["import { DataSource } from 'typeorm';"],
      open: "await new DataSource({ type: 'postgres', url }).initialize()",
      transact: 'db.transaction',
      close: 'db.destroy()',
    };
  if (has('@mikro-orm/postgresql'))
    return {
      name: 'MikroORM',
      imports: ["import { MikroORM } from '@mikro-orm/postgresql';"],
      open: 'await MikroORM.init({ clientUrl: url, entities: [], discovery: { warnWhenNoEntities: false } })',
      transact: 'db.em.fork().transactional',
      close: 'db.close()',
    };
  if (has('sequelize', 'pg'))
    return {
      name: 'Sequelize',
      imports: ["import { Sequelize } from 'sequelize';"],
      open: 'new Sequelize(url, { logging: false })',
      transact: 'db.transaction',
      close: 'db.close()',
    };
  if (has('knex', 'pg'))
    return {
      name: 'Knex',
      imports: [importsFor(file).knex],
      open: "knex({ client: 'pg', connection: url })",
      transact: 'db.transaction',
      close: 'db.destroy()',
    };
  return has('postgres') ? postgres : pg;
}

/** Returns undefined if we can't tell how the application creates its client. */
function prismaOf(folder: string, file: string, versions: Record<string, string>): Library | undefined {
  const path = join(folder, 'prisma', 'schema.prisma');
  const schema = existsSync(path) ? readFileSync(path, 'utf8').replaceAll(/^\s*\/\/.*/gm, '') : '';
  const [generator, forJavaScript] = /generator\s+\w+\s*\{[^}]*"prisma-client(-js)?"[^}]*/.exec(schema) ?? [];
  const hasAdapter = '@prisma/adapter-pg' in versions;
  // From version 7 on, a client needs an adapter, and the schema has no URL.
  if (!generator || !(hasAdapter || /^\s*url\s*=/m.test(schema)) || !(forJavaScript || file.endsWith('ts')))
    return undefined;
  const output = /\boutput\s*=\s*"(.+?)"/.exec(generator)?.[1];
  const client =
    output === undefined || output.includes('node_modules')
      ? '@prisma/client'
      : `./${relative(dirname(file), resolve(dirname(path), output, forJavaScript ? 'index.js' : 'client.ts'))}`;
  return {
    name: 'Prisma',
    imports: [
      ...(hasAdapter ? ["import { PrismaPg } from '@prisma/adapter-pg';"] : []),
      `import { PrismaClient } from '${client.replace('./../', '../')}';`,
    ],
    open: `new PrismaClient({ ${hasAdapter ? 'adapter: new PrismaPg({ connectionString: url })' : 'datasourceUrl: url'} })`,
    transact: 'db.$transaction',
    close: 'db.$disconnect()',
  };
}

const COMMENT = '// Write your own rows with tx, too. The job exists only if the transaction commits.';
const SEND = "sendIn(tx, welcome, { to: 'ana@example.com' })";

const BY_HAND = `const tx = await db.connect();
  await tx.query('begin');
  ${COMMENT}
  const id = await ${SEND};
  await tx.query('commit');
  tx.release();`;

const inCallback = (transact: string) => `const id = await ${transact}(async (tx) => {
    ${COMMENT}
    return await ${SEND};
  });`;

/** The program has a function `main`, because CommonJS has no top-level await. */
export const senderOf = (
  { imports, open, transact, close }: Library,
  variable: string,
): string => `${imports.join('\n')}
import { sendIn } from 'order-ingestion/client';
import { welcome } from './kinds/welcome.ts';

async function main() {
  const url = process.env.${variable};
  if (!url) throw new Error('${variable} is not set');
  // In your application, use the client that it already has.
  const db = ${open};

  ${transact ? inCallback(transact) : BY_HAND}

  console.log(\`Sent job \${id}\`);
  await ${close};
}

void main();
`;
