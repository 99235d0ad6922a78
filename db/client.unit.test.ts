import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { Client } from './client.ts';
import { isTemporary } from './errors.ts';

test.each(['XX000', '42501'])('a refused connection is an outage, even with the code %s', async (code) => {
  const fields = Buffer.from(`SFATAL\0C${code}\0MMax client connections reached\0Rconnect\0\0`);
  const header = Buffer.from('E\0\0\0\0');
  header.writeInt32BE(fields.length + 4, 1);
  const pooler = createServer((socket) => socket.once('data', () => socket.end(Buffer.concat([header, fields]))));
  await once(pooler.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void pooler.close());
  const connectionString = `postgres://app@127.0.0.1:${(pooler.address() as AddressInfo).port}/app?sslmode=disable`;
  const error: unknown = await new Client({ connectionString }).connect().catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code });
  expect(isTemporary(error)).toBe(true);
});
