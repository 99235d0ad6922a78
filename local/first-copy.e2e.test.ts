import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createDatabase, queryOnce } from '../test/harness/databases.ts';
import { eventually } from '../test/harness/eventually.ts';
import { withoutSettings } from '../test/harness/environment.ts';
import { startProgram } from './services/node-program.ts';
import { stopLeftovers, SUCCESS } from './services/process.ts';

const PORTS = ['RABBITMQ_PORT', 'RABBITMQ_MANAGEMENT_PORT', 'CONSUMER_PORT', 'WEB_PORT'];

test('init --from and start copy a database into that of the user, and the copy follows a migration', async () => {
  const [source, destination] = await Promise.all([createDatabase(), createDatabase()]);
  const project = await mkdtemp(join(tmpdir(), 'first-copy-'));
  onTestFinished(async () => {
    await stopLeftovers(join(project, '.local'));
    await rm(project, { recursive: true, force: true });
    await Promise.all([source.drop(), destination.drop()]);
  });
  const env = {
    ...withoutSettings(process.env),
    ...Object.fromEntries(PORTS.map((name) => [name, '0'])),
    // This saves starting a server.
    ATTEMPT_LOG_URL: destination.url,
  };
  const begin = async (main: string, ...args: string[]) => {
    const lines: string[] = [];
    const child = await startProgram({ name: main, main, args, cwd: project, env, onLine: (line) => lines.push(line) });
    onTestFinished(child.kill);
    return { ...child, output: () => lines.join('\n') };
  };
  const run = async (main: string, ...args: string[]) => {
    const { exited, output } = await begin(main, ...args);
    expect(await exited, output()).toBe(SUCCESS);
    return output();
  };

  await queryOnce(
    source.url,
    `create type plan as enum ('free', 'paid');
     create table "User" (id int primary key, plan plan not null);
     create table tags (name text not null unique);
     create table log (line text);
     insert into "User" select n, 'free' from generate_series(1, 300) n;
     insert into tags values ('new')`,
  );
  await run('init', '--from', source.url, '--to', destination.url, '--yes');
  const launcher = await begin('start');
  const complete = 'The copy is complete: 301 rows of 2 tables.';
  await eventually(() => {
    if (!launcher.hasExited()) expect(launcher.output()).toContain(complete);
  });
  expect(launcher.output()).toContain(complete);
  expect(launcher.output()).not.toContain(new URL(source.url).password);
  expect(existsSync(join(project, '.local/destination'))).toBe(false);

  await queryOnce(
    source.url,
    `alter table "User" add seats int not null default 2;
     delete from "User" where id > 200;
     create table teams as select 7 as id;
     alter table teams add primary key (id)`,
  );
  const totals = 'select count(*)::int as users, sum(seats)::int as seats, (select id from teams) as team from "User"';
  await eventually(async () =>
    expect(await queryOnce(destination.url, totals)).toEqual([{ users: 200, seats: 400, team: 7 }]),
  );
  expect(await run('verify')).toContain('public.teams');

  launcher.signal('SIGINT');
  expect(await launcher.exited).toBe(SUCCESS);
});
