import { describe, expect, onTestFinished, test } from 'vitest';
import { defineKind, startConsumer, startWeb, Type } from '../index.ts';
import { freePort } from '../local/services/ports.ts';
import { createDatabase, createDestination, queryOnce } from '../test/harness/databases.ts';

const note = defineKind({ name: 'note', data: Type.Object({}), handle: () => undefined });

async function urlOf(create = createDatabase) {
  const { url, drop } = await create();
  onTestFinished(drop);
  return url;
}
const changed = (url: string, parts: Partial<URL>) => Object.assign(new URL(url), parts).href;

describe.each([
  ['startConsumer', (databaseUrl?: string) => startConsumer([note], { databaseUrl, env: {} })],
  ['startWeb', (databaseUrl?: string) => startWeb([note], { databaseUrl, env: {} })],
])('%s with a list of kinds', (_, start) => {
  test('says what to do if it cannot connect', async () => {
    const url = await urlOf();
    await expect(start()).rejects.toThrow('databaseUrl is not set. Pass the URL');
    await expect(start(changed(url, { port: `${await freePort()}` }))).rejects.toThrow('start the server');
    await expect(start(changed(url, { password: 'wrong' }))).rejects.toThrow(
      'correct user and password in databaseUrl',
    );
    await expect(start(changed(url, { pathname: '/missing' }))).rejects.toThrow('run: createdb');
  });

  test('says what to do if the role lacks a privilege', async () => {
    const [empty, migrated] = [await urlOf(), await urlOf(createDestination)];
    await queryOnce(empty, `revoke create on database ${new URL(empty).pathname.slice(1)} from current_user`);
    await expect(start(empty)).rejects.toThrow(/grant create on database test_\w+ to ingestion/);
    await queryOnce(migrated, 'revoke usage on schema ingestion from current_user');
    await expect(start(migrated)).rejects.toThrow('may not use the schema ingestion');
  });

  test('does not untie a database from its broker', async () => {
    const url = await urlOf(createDestination);
    await queryOnce(url, `insert into ingestion.rabbitmq_prefix (prefix) values ('')`);
    await expect(start(url)).rejects.toThrow('this database is used with RabbitMQ');
  });
});

test('the handle of such a consumer runs statements, but refuses a transaction that it could not keep', async () => {
  const consumer = await startConsumer([note], { databaseUrl: await urlOf(createDestination), env: {} });
  try {
    expect((await consumer.query('select $1::int as n', [1])).rows).toEqual([{ n: 1 }]);
    await expect(consumer.query('BEGIN')).rejects.toThrow('pass a client of your database library to sendIn');
  } finally {
    await consumer.stop();
  }
});
