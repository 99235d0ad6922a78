import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { editLetter } from './edit.ts';
import { serveRequests } from './client.fixture.ts';
import { runAction } from './terminal.fixture.ts';

const BODY = '{"name":"Müller","amount":2.0}';

/** Resolves with the request that the command posts for this file. */
async function edit(bytes: Buffer, letter: object): Promise<string | undefined> {
  const folder = await mkdtemp(join(tmpdir(), 'edit-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const file = join(folder, 'body.json');
  await writeFile(file, bytes);
  let posted: string | undefined;
  const url = await serveRequests((request, response) => {
    void text(request).then((body) => {
      posted = body;
      response.end(JSON.stringify({ cycle: 0, ...letter }));
    });
  });
  await runAction(url, (terminal) => editLetter(terminal, '00000000-0000-8000-8000-000000000001', file, {}), true);
  return posted;
}

test.each([
  ['UTF-8', Buffer.from(`\uFEFF${BODY}`)],
  ['UTF-16', Buffer.from(`\uFEFF${BODY}`, 'utf16le')],
])('a file in %s is sent without its byte order mark', async (_, bytes) => {
  expect(await edit(bytes, { sends_back: true })).toBe(JSON.stringify({ cycle: 0, changes: { text: BODY } }));
  expect(await edit(bytes, {})).toBe(`{"cycle":0,"body":${BODY}}`);
});

test('a file in another character set is refused with the remedy', async () => {
  await expect(edit(Buffer.from(BODY, 'latin1'), { sends_back: true })).rejects.toThrow('Save it as UTF-8');
});

test.each([
  ['windows-1252', Buffer.from(BODY, 'latin1')],
  ['utf-16be', Buffer.from(BODY, 'utf16le').swap16()],
])('a file in the character set of its letter, %s, is read as that', async (charset, bytes) => {
  expect(await edit(bytes, { sends_back: true, charset })).toBe(JSON.stringify({ cycle: 0, changes: { text: BODY } }));
});

test('the original of a letter that cannot be edited is refused with that reason', async () => {
  const letter = { sends_back: true, refusal: 'it is compressed' };
  await expect(edit(Buffer.from([0x1f, 0x8b]), letter)).rejects.toThrow('cannot be edited, because it is compressed');
});
