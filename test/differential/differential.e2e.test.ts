import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFailed, test } from 'vitest';
import { rowsOf } from '../../db/pool.ts';
import { createRandom, type Random } from '../faults/random.ts';
import { eventually } from '../harness/eventually.ts';
import { createApplication, SCHEMA } from './application.ts';
import { isSecret, readRows, readTables, SECRET } from './catalog.ts';
import { drawSettings, LOCKOUTS } from './surroundings.ts';
import { createTwins, type Twins } from './twins.ts';

const SEED = Number(process.env.TEST_SEED ?? 1);
const ROUNDS = Number(process.env.TEST_ROUNDS ?? 5);
const TRANSACTIONS = 30;

test(
  `an application cannot tell that it is copied, no secret leaves it, and the copy ends up equal (seed ${SEED})`,
  async () => {
    const history: string[] = [];
    onTestFailed(() => void process.stderr.write(`${history.join('\n')}\n`));
    const random = createRandom(SEED);
    const twins = await createTwins((line) => history.push(line), drawSettings(random));
    const application = createApplication(random);
    const next = () => application(twins.plain());
    expect(await twins.run(SCHEMA)).toBe(true);
    for (let n = 0; n < 3; n++) for (const text of await next()) await twins.run(text);
    await twins.setSource({ isRunning: true, seesAllRows: true });
    await eventually(() => expectEqualCopy(twins));

    let published = 0;
    for (let round = 0; round < ROUNDS; round++) {
      await twins.setSource({ isRunning: random.chance(0.7), seesAllRows: random.chance(0.5) });
      await twins.setPublication(random.chance(0.4));
      const lockout = random.chance(0.4) ? random.oneOf(LOCKOUTS) : undefined;
      for (let n = 0; n < TRANSACTIONS; n++) {
        if (n === TRANSACTIONS / 2) for (const text of lockout?.begin ?? []) await twins.administer(text);
        await runTransaction(twins, random, next);
      }
      for (const text of lockout?.end ?? []) await twins.administer(text);
      if (random.chance(0.3)) {
        await twins.crash();
        // How far a crash advances a sequence depends on the last checkpoint.
        await twins.run(`select setval('tickets', ${(round + 1) * 100_000})`);
      }
      // A table stops as long as it has children.
      await twins.run('reset all; drop schema children cascade; create schema children');
      await twins.setSource({ isRunning: true, seesAllRows: true });
      // A table stops as long as it has its former password.
      for (const table of await readTables(twins.plain()))
        for (const { name } of table.columns)
          if (name.startsWith('former_')) await twins.run(`alter table ${table.name} drop ${name}`);

      const tables = await readTables(twins.plain());
      expect(await readTables(twins.attached())).toEqual(tables);
      for (const { name } of tables) await twins.run(`select * from ${name}`);
      await untilCopied(twins);
      const bodies = await twins.takePublished();
      expect(bodies.filter((body) => body.includes(SECRET))).toEqual([]);
      published += bodies.length;
      // `untilCopied` may have dropped some of them, and the next statements must only depend on the seed.
      for (const { name } of tables) await twins.run(`alter table ${name} drop if exists api_token`);
    }
    expect(history.filter((line) => /^-- .*replica identity/.test(line))).toEqual([]);
    expect(published).toBeGreaterThan(0);
  },
  ROUNDS * 180_000,
);

/** Runs one turn statement by statement, or several in a transaction. The pauses let the source see some of the states in between. */
async function runTransaction(twins: Twins, random: Random, next: () => Promise<string[]>): Promise<void> {
  const run = async (text: string) => {
    if (random.chance(0.1)) await sleep(random.between(0, 600));
    return twins.run(text);
  };
  if (random.chance(0.7)) {
    for (const text of await next()) await run(text);
    return;
  }
  await run(`begin isolation level ${random.oneOf(['read committed', 'repeatable read', 'serializable'])}`);
  for (let n = 0; n < 4; n++)
    for (const text of await next()) if (!(await run(`savepoint s; ${text}`))) await run('rollback to s');
  await run(random.chance(0.85) ? 'commit' : 'rollback');
}

/**
 * Waits until the copy is equal. The source only gets help when it asks whether a column may contain hidden values, or refuses to add a
 * change list to a publication.
 */
async function untilCopied(twins: Twins): Promise<void> {
  const answered = new Set<string>();
  for (;;) {
    const doubts = await eventually(async () => {
      if ((await twins.readState()).includes('Publication everything')) await twins.setPublication(false);
      const open = (await twins.readDoubts()).filter((one) => !answered.has(one));
      if (open.length === 0) await expectEqualCopy(twins);
      return open;
    });
    if (doubts.length === 0) return;
    await twins.setSource({ isRunning: false, seesAllRows: true });
    for (const doubt of doubts) {
      answered.add(doubt);
      const [, table = '', name = ''] = /^(\w+\.\w+)\.(\w+)/.exec(doubt) ?? [];
      if (isSecret({ name })) await twins.run(`alter table ${table} drop if exists ${name}`);
      else twins.allow(doubt);
    }
    await twins.setSource({ isRunning: true, seesAllRows: true });
  }
}

async function expectEqualCopy(twins: Twins): Promise<void> {
  const { destination, web } = twins;
  const plain = twins.plain();
  await Promise.all(
    [plain, destination].map((client) =>
      client.query(`set timezone = 'UTC'; set datestyle = 'ISO'; set bytea_output = 'hex'`),
    ),
  );
  const copies = await readTables(destination);
  try {
    for (const { name, columns, hasRowSecurity } of await readTables(plain)) {
      const visible = columns.filter((column) => !isSecret(column));
      expect(
        copies.find((copy) => copy.name === name),
        name,
      ).toMatchObject(hasRowSecurity ? { hasRowSecurity } : { name });
      expect(await readRows(destination, name, visible), name).toEqual(await readRows(plain, name, visible));
    }
  } finally {
    await plain.query('reset all');
  }
  const unfinished = `select * from ingestion.messages where state not in ('stored', 'deleted')`;
  expect(await rowsOf(destination, unfinished)).toEqual([]);
  const balance = await (await fetch(`${web.url}/v0/balance`)).text();
  expect(JSON.parse(balance), balance).toMatchObject({ balanced: true });
}
