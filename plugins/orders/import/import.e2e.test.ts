import { setTimeout as sleep } from 'node:timers/promises';
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { parse } from 'csv-parse/sync';
import { describe, expect, it } from 'vitest';
import { eventually } from '../../../test/harness/eventually.ts';
import { type Answer, send, startSourceProcess, startSourceUnderTest } from '../source/source.fixture.ts';
import { closeGate } from '../../../test/harness/gate.ts';
import { RETAIL_FILE, RETAIL_SKIPPED } from '../../../test/harness/retail-orders.ts';

const importCsv = (api: { url: string }, file: string | Buffer, query = '', type = 'text/csv'): Promise<Answer> =>
  send(api, 'POST', `/v0/orders/import${query}`, file, type);

/** Sends a file in pieces as they are made, so that the test does not keep it in memory. */
async function sendStream(api: { url: string }, type: string, pieces: Iterable<string>): Promise<Answer> {
  const body = ReadableStream.from(
    (function* () {
      for (const piece of pieces) yield new TextEncoder().encode(piece);
    })(),
  );
  const response = await fetch(`${api.url}/v0/orders/import`, {
    method: 'POST',
    headers: { 'content-type': type },
    body,
    duplex: 'half',
  });
  return { status: response.status, body: (await response.json()) as Record<string, unknown> };
}

/** Bytes of memory that a process uses. */
async function residentMemory(pid = 0): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1]) * 1024;
}

/** Imports with an idempotency key. */
async function importWithKey(
  api: { url: string },
  key: string,
  file: string,
  query = '',
): Promise<Answer & { replayed: string | null }> {
  const response = await fetch(`${api.url}/v0/orders/import${query}`, {
    method: 'POST',
    headers: { 'content-type': 'text/csv', 'idempotency-key': key },
    body: file,
  });
  const body = (await response.json()) as Record<string, unknown>;
  return { status: response.status, body, replayed: response.headers.get('idempotency-replayed') };
}

const rowsFile = (count: number) =>
  `product,price\n${Array.from({ length: count }, (_, n) => `Row ${n},1.50\n`).join('')}`;

describe('an import', () => {
  it('reports each rejected row with its line and reason, and imports the others', async () => {
    const source = await startSourceUnderTest();
    const answer = await importCsv(
      source.api,
      'id;Name;Price;ok;at\n1;" Tea, ""green"" ";2.55;true;2010-12-01 08:26\n2;;1;no;2010-12-01T08:26:00.5Z\n' +
        '3;"two\nlines";24.9000;1;2010-12-01\n4;x;n/a;1;2010-12-01\n5;x;1;1;yesterday\nfew;columns\n6;last;7;f;2010-12-02\n',
      '?product=Name&price=Price&security_check=ok&created_at=at&delimiter=%3B',
    );
    expect(answer).toMatchObject({
      status: 201,
      body: {
        ...{ rows: 3, rejected_count: 4, already_imported: 0, warnings: [] },
        rejected: [
          { line: 3, reason: 'product is empty' },
          { line: 6, reason: 'price "n/a" is not a number' },
          { line: 7, reason: expect.stringMatching(/^created_at "yesterday" is not a date that exists/) as string },
          { line: 8, reason: 'the row has 2 columns, but the header has 5' },
        ],
        understood: { format: 'csv', delimiter: ';', decimal: 'point', header: 1 },
      },
    });
    const { body } = await send(source.api, 'GET', '/v0/orders');
    expect(body.orders).toMatchObject([
      { product: 'Tea, "green"', price: '2.55', security_check: true, created_at: '2010-12-01T08:26:00.000000Z' },
      { product: 'two\nlines', price: '24.90', security_check: true },
      { product: 'last', price: '7', security_check: false },
    ]);
  });

  it('reports rejected rows whose texts no database can store', async () => {
    const source = await startSourceUnderTest();
    const file = `product,price\n${'🎁'.repeat(60)}\0,1\n${'x'.repeat(58)}🎁\ufffd,1\n\0,1\nTea,1\n`;
    const answer = await importWithKey(source.api, 'a', file);
    expect(answer).toMatchObject({
      status: 201,
      body: { rows: 1, rejected_count: 3, rejected: [{ line: 2 }, { line: 3 }, { line: 4 }] },
    });
    const { import_id: id, rejected } = answer.body;
    const { body } = await send(source.api, 'GET', `/v0/orders/import/${String(id)}`);
    expect(body).toMatchObject({ state: 'finished', result: { rejected } });
  });

  it('rejects a row that only the database refuses', async () => {
    const source = await startSourceUnderTest();
    await source.sql('alter table orders add constraint of_the_owner check (price < 1000)');
    const answer = await importCsv(source.api, `product,price\n${'a,1\n'.repeat(3)}b,1000\n${'a,1\n'.repeat(6_000)}`);
    expect(answer.body).toMatchObject({ rows: 6_003, rejected_count: 1, rejected: [{ line: 5 }] });
  });

  it('stores nothing in a dry run, or if the file is refused, and says why', async () => {
    const source = await startSourceUnderTest();
    const tried = await importCsv(source.api, 'Artikel;Preis\nStuhl;1.299,00\nTotal;1.299,00\n', '?dry_run=true');
    expect(tried).toMatchObject({
      status: 200,
      body: {
        ...{ rows: 1, rejected_count: 1, rejected: [{ line: 3 }], understood: { decimal: 'comma', delimiter: ';' } },
        preview: [
          {
            line: 2,
            given: { product: 'Stuhl', price: '1.299,00' },
            order: { product: 'Stuhl', price: '1299.00', security_check: true, created_at: null },
            reason: null,
          },
          { line: 3, order: null, reason: expect.stringMatching('summarizes the report') as string },
        ],
      },
    });
    expect(await importCsv(source.api, 'id,Description\n1,2\n')).toMatchObject({
      status: 400,
      body: {
        ...{ statusCode: 400, code: 'IMPORT_UNREADABLE', error: 'Bad Request' },
        message: expect.stringMatching(/^The file has no column "product" and "price"/) as string,
        questions: [{ parameter: 'product', choices: ['id', 'Description'] }, { parameter: 'price' }],
        understood: { columns: [{ name: 'id', examples: ['1'] }, { name: 'Description' }] },
      },
    });
    expect(await importCsv(source.api, 'a,b\n1,2\n', '?product=a&price=b&colour=x')).toMatchObject({ status: 400 });
    expect(await importCsv(source.api, 'a,b\n', '?encoding=klingon')).toMatchObject({ status: 400 });
    expect(await importCsv(source.api, 'a,b\n', '', 'multipart/form-data; boundary=x')).toMatchObject({ status: 415 });
    expect(await importCsv(source.api, 'a,b\n', '', 'video/mp4')).toMatchObject({ status: 415 });
    // The sender of a large file only looks for the answer after the last byte.
    for (const type of ['text/csv', 'video/mp4'])
      expect((await importCsv(source.api, Buffer.alloc(60_000_000, 7), '', type)).status).toBeGreaterThanOrEqual(400);
    expect((await send(source.api, 'GET', '/v0/orders')).body).toEqual({ orders: [], next: null });
  });

  it('recognizes a file whatever type it is sent as', async () => {
    const source = await startSourceUnderTest();
    for (const type of [
      'application/x-www-form-urlencoded',
      'application/octet-stream',
      'text/plain',
      'application/json',
    ])
      expect(await importCsv(source.api, 'product\tprice\nTea, green\t2.55\n', '', type), type).toMatchObject({
        status: 201,
        body: { rows: 1, understood: { format: 'tsv' } },
      });
  });

  it.each([
    [
      20,
      'CSV',
      'text/csv',
      'product,price\n',
      (n: number) => `"Product ""${n}"", in a box of its own",${n % 1_000}.55\n`,
    ],
    [
      5,
      'NDJSON',
      'application/x-ndjson',
      '',
      (n: number) => `{"product":"Product ${n} in a box","price":${n % 1_000}.55}\n`,
    ],
  ])(
    'of %s MB of %s takes constant memory, shows its progress, and lists the first rejected rows',
    async (megabytes, _, type, header, line) => {
      const source = await startSourceProcess();
      // The first import fills pools and caches that stay.
      await importCsv(source.api, `${header}${line(1).repeat(20_000)}`, '', type);
      const before = await residentMemory(source.api.pid);
      const hasBegun = '(select count(*) from public.orders) > 20000';
      const gate = await closeGate(source.databaseUrl, 'insert on orders', hasBegun);
      let rows = 0;
      function* file() {
        yield header;
        for (let bytes = 0; bytes < megabytes * 1_000_000;) {
          let piece = 'bad\n';
          while (piece.length < 100_000) piece += line((rows += 1));
          bytes += piece.length;
          yield piece;
        }
      }
      let peak = 0;
      let progressSeen = false;
      const importing = sendStream(source.api, type, file()).finally(() => (peak = Number.NaN));
      while (!Number.isNaN(peak)) {
        const { imports } = (await source.state()) as { imports: { state: string; rows: number }[] };
        if (!progressSeen && imports.some((one) => one.state === 'running' && one.rows > 0)) {
          progressSeen = true;
          await gate.open();
        }
        const used = await residentMemory(source.api.pid);
        expect(used - before).toBeLessThan(150 * 1024 * 1024);
        await sleep(500);
      }
      const { status, body } = await importing;
      expect(status).toBe(201);
      expect(progressSeen).toBe(true);
      expect(body.rows).toBe(rows);
      expect(body.rejected_count).toBe(Math.ceil((megabytes * 1_000_000) / 100_050));
      expect(body.rejected).toHaveLength(Math.min(1_000, Number(body.rejected_count)));
    },
  );

  it('stores nothing of an upload that breaks off', async () => {
    const source = await startSourceUnderTest();
    const leaving = new AbortController();
    const body = ReadableStream.from(
      (async function* () {
        yield new TextEncoder().encode(rowsFile(12_000));
        await new Promise<void>((resolve) => leaving.signal.addEventListener('abort', () => resolve()));
      })(),
    );
    const sending = fetch(`${source.api.url}/v0/orders/import`, {
      method: 'POST',
      headers: { 'content-type': 'text/csv' },
      body,
      duplex: 'half',
      signal: leaving.signal,
    }).catch(() => undefined);
    await eventually(async () =>
      expect(await source.state()).toMatchObject({ imports: [{ state: 'receiving', bytes: rowsFile(12_000).length }] }),
    );
    leaving.abort();
    await sending;
    await eventually(async () => expect(await source.state()).toMatchObject({ imports: [], unpublished: 0 }));
  });

  it('goes on without its client, and answers the same file with the same Idempotency-Key once', async () => {
    const source = await startSourceUnderTest();
    const file = rowsFile(30_000);
    const started = await importWithKey(source.api, 'a', file, '?wait=false');
    expect(started).toMatchObject({ status: 202, replayed: null, body: { state: 'running' } });
    const first = await importWithKey(source.api, 'a', file);
    expect(first).toMatchObject({ status: 201, replayed: 'true', body: { rows: 30_000, rejected_count: 0 } });
    expect(await importWithKey(source.api, 'a', file)).toEqual(first);
    const path = `/v0/orders/import/${String(started.body.import_id)}`;
    expect((await send(source.api, 'GET', path)).body).toMatchObject({
      state: 'finished',
      progress: 1,
      result: first.body,
    });
    expect(await importWithKey(source.api, 'a', `${file}x,1\n`)).toMatchObject({
      status: 409,
      body: { code: 'IDEMPOTENCY_KEY_REUSED' },
    });
    expect(await source.state()).toMatchObject({ rows: 30_000, imports: [], finished_imports: [{ rows: 30_000 }] });
    expect(await send(source.api, 'GET', '/v0/orders/import/5e1b1a52-6f6e-5a8b-9e0c-0a3a5d3f6b1e')).toMatchObject({
      status: 404,
    });
  });

  it('continues where its process was killed, and stores each row once', async () => {
    const source = await startSourceProcess();
    const file = `${rowsFile(16_000)}bad\n`;
    const gate = await closeGate(source.databaseUrl, 'insert on orders', 'exists (select from public.orders)');
    void importWithKey(source.api, 'killed', file).catch(() => undefined);
    await gate.reached();
    await source.api.kill();
    await gate.open();
    const next = await source.startAnother();
    await eventually(async () =>
      expect((await send(next, 'GET', '/v0/process')).body.imports).toMatchObject([{ state: 'interrupted' }]),
    );
    const [{ rows, last_line }] = (await send(next, 'GET', '/v0/process')).body.imports as [
      { rows: number; last_line: number },
    ];
    expect(last_line).toBe(rows + 1);
    expect(rows).toBeLessThan(16_000);
    // Two processes may get the same file at once.
    const another = await source.startAnother();
    const answers = await Promise.all([next, another].map((api) => importWithKey(api, 'killed', file)));
    for (const answer of answers)
      expect(answer).toMatchObject({ status: 201, replayed: 'true', body: { rows: 16_000, rejected_count: 1 } });
    expect(
      await source.sql('select count(*)::int as rows, count(distinct product)::int as products from orders'),
    ).toEqual([{ rows: 16_000, products: 16_000 }]);
  });

  it('recognizes rows by their key, within a file and in a later one', async () => {
    const source = await startSourceUnderTest();
    const first = await importCsv(source.api, 'No,product,price\n1,Tea,2\n2,Mug,n/a\n1,Tea,2.00\n3,Pot,5\n', '?key=no');
    expect(first.body).toMatchObject({ rows: 2, already_imported: 1, rejected: [{ line: 3 }] });
    expect((await importCsv(source.api, 'product,price\nTea,2\n')).body.warnings).toEqual([]);
    expect((await importCsv(source.api, 'product,price\nTea,2\n', '?dry_run=true')).body.warnings).toEqual([
      expect.stringMatching(/^The same file was imported before, at .* Orders stored then: 1\.$/),
    ]);
    const mended = 'No,product,price\n1,Tea,2\n2,Mug,8\n3,Pot,6\n';
    const expected = {
      ...{ rows: 1, already_imported: 1, rejected_count: 1 },
      rejected: [
        { line: 4, reason: expect.stringMatching(/^No "3" was imported before with other content/) as string },
      ],
    };
    expect((await importCsv(source.api, mended, '?key=no&dry_run=true')).body).toMatchObject(expected);
    expect((await importCsv(source.api, mended, '?key=no')).body).toMatchObject(expected);
    // A deleted order can be imported again.
    await source.sql(`delete from orders where product = 'Tea'`);
    expect((await importCsv(source.api, mended, '?key=no')).body).toMatchObject({ rows: 1, already_imported: 1 });
  });

  it('imports each line of an order once, in whichever sequence a later file has them', async () => {
    const source = await startSourceUnderTest();
    const send = async (lines: string, query: string) =>
      (await importCsv(source.api, `No,product,price\n${lines}`, query)).body;
    expect(await send('1,Tea,2\n1,Mug,8\n', '?key=no')).toMatchObject({
      rows: 1,
      rejected: [{ line: 3, reason: expect.stringContaining('add key_of=order') as string }],
    });
    const asOrders = '?key=no&key_of=order';
    expect(await send('1,Mug,8\n1,Tea,2\n1,Tea,2\n', asOrders)).toMatchObject({ rows: 2, already_imported: 1 });
    expect(await send('1,Tea,2\n1,Pot,5\n1,Tea,2\n1,Mug,8\n', asOrders)).toMatchObject({
      rows: 1,
      already_imported: 3,
    });
    const stored = await source.sql<{ product: string }>('select product from orders order by product');
    expect(stored.map(({ product }) => product)).toEqual(['Mug', 'Pot', 'Tea', 'Tea']);
  });

  it.skipIf(RETAIL_SKIPPED)(
    `of a real file takes every order that the destination accepts${RETAIL_SKIPPED}`,
    async () => {
      const source = await startSourceUnderTest();
      const file = readFileSync(RETAIL_FILE);
      const answer = await importCsv(source.api, file, '?product=Description&price=UnitPrice');
      const lines: { Description: string; UnitPrice: string }[] = parse(file, { columns: true });
      const good = lines.filter((one) => one.Description.trim() !== '' && Number(one.UnitPrice) > 0);
      expect(answer.body).toMatchObject({ rows: good.length, rejected_count: lines.length - good.length });
      const stored = await source.sql<{ product: string; price: string }>(
        'select product, price::text as price from orders order by id',
      );
      expect(stored).toEqual(good.map((one) => ({ product: one.Description.trim(), price: one.UnitPrice })));
    },
  );
});

it('uploads take no more than UPLOAD_SPACE together, and give it back', async () => {
  const { api, sql } = await startSourceUnderTest({ env: { UPLOAD_SPACE: '1Mi' } });
  const fileOf = (kilobytes: number) => `product,price,note\n${`Tea,2,${'x'.repeat(993)}\n`.repeat(kilobytes)}`;
  const tooLarge = { status: 413, body: { message: expect.stringContaining('1Mi (UPLOAD_SPACE)') as string } };
  expect(await importCsv(api, fileOf(1_100))).toMatchObject(tooLarge);
  // Without a content-length, the limit is noticed while the file arrives.
  expect(await sendStream(api, 'text/csv', [fileOf(1_100)])).toMatchObject(tooLarge);

  const slow = new TransformStream<Uint8Array>();
  const upload = slow.writable.getWriter();
  const first = fetch(`${api.url}/v0/orders/import`, { method: 'POST', body: slow.readable, duplex: 'half' });
  await upload.write(Buffer.from(fileOf(600)));
  await eventually(async () => {
    expect((await send(api, 'GET', '/v0/process')).body.imports).toMatchObject([{ bytes: fileOf(600).length }]);
  });
  expect(await importCsv(api, fileOf(600))).toMatchObject({ status: 503, body: { code: 'NO_SPACE' } });
  await upload.close();
  expect((await first).status).toBe(201);

  expect((await importCsv(api, fileOf(1_000), '?dry_run=true')).status).toBe(200);
  expect((await importCsv(api, 'x'.repeat(1_000_000))).status).toBe(400);
  expect((await importCsv(api, fileOf(1_000))).status).toBe(201);
  expect(await sql('select count(*)::int from orders')).toEqual([{ count: 1_600 }]);
});
