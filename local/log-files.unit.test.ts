import { randomUUID } from 'node:crypto';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { eraseFromLogs, withoutRowValues } from './log-files.ts';

test('entries about an erased message are blanked in both formats, also across the chunks of a large file', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'logs-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const [erased, other] = [randomUUID(), randomUUID()];
  const json = (id: string, to: string) => `{"message_id":"${id}","to":"${to}"}\n`;
  const pretty = (id: string, to: string) => `[10:00] INFO: sent\n    to: "${to}"\n    message_id: "${id}"\n`;
  const filler = `${'x'.repeat(4 * 1024 * 1024 - 40)}\n`;
  await writeFile(join(folder, 'consumer.log'), json(other, 'João') + json(erased, 'Zoë') + json(other, 'Bob'));
  await writeFile(join(folder, 'consumer.log.1'), filler + pretty(erased, 'Zoë') + pretty(other, 'João'));

  expect(await eraseFromLogs(folder, new Set([erased]))).toBe(2);
  const read = async (name: string) => (await readFile(join(folder, name), 'utf8')).replace(/(?<=\}) +/, '');
  expect(await read('consumer.log')).toBe(`${json(other, 'João')}{"msg":"erased"}\n${json(other, 'Bob')}`);
  expect((await read('consumer.log.1')).slice(filler.length)).toBe(`{"msg":"erased"}\n${pretty(other, 'João')}`);
  expect(await eraseFromLogs(join(folder, 'missing'), new Set([erased]))).toBe(0);
});

test.each([
  ['DETAIL:  Failing row contains (7, ada@example.com).', 'DETAIL:  Failing row …'],
  ['DETAIL:  Key (email)=(ada@example.com) already exists.', 'DETAIL:  Key …'],
  ['CONTEXT:  COPY people, line 1: "ada"', 'CONTEXT:  COPY …'],
  [`STATEMENT:  insert into people values ('ada')`, 'STATEMENT: …'],
  ['ERROR:  invalid input syntax for type integer: "ada"', 'ERROR:  invalid input syntax for type integer: …'],
  ['ERROR:  new row violates check constraint "adult"', 'ERROR:  new row violates check constraint "adult"'],
  ['DETAIL:  The data directory has another version.', 'DETAIL:  The data directory has another version.'],
])('the log of a server keeps no values: %s', (line, kept) => {
  expect(withoutRowValues(line).replace(/ +…/, ' …')).toBe(kept);
});
