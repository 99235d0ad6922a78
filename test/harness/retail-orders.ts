import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { parse } from 'csv-parse/sync';
import { expect } from 'vitest';

export const RETAIL_FILE = new URL('../../../shared/data/online_retail_first4days.csv', import.meta.url);

/** The suffix for the name of a test that needs the file. It is empty if the file exists. */
export const RETAIL_SKIPPED = existsSync(RETAIL_FILE) ? '' : ' (SKIPPED: the sample of real orders is missing)';

/** Imports the orders of a real shop into a source, and publishes them. Resolves with the sorted product names of the valid ones. */
export async function publishRetailOrders(api: { url: string }): Promise<string[]> {
  const file = await readFile(RETAIL_FILE);
  const lines = parse<Record<string, string>>(file, { columns: true });
  const valid = lines.flatMap(({ Description = '', UnitPrice = '' }) =>
    Description.trim() !== '' && Number(UnitPrice) > 0 ? [Description.trim()] : [],
  );
  const imported = await fetch(`${api.url}/v0/orders/import?product=Description&price=UnitPrice`, {
    method: 'POST',
    headers: { 'content-type': 'text/csv' },
    body: new Blob([file]),
  });
  expect(imported.status).toBe(201);
  expect(await imported.json()).toMatchObject({ rows: valid.length, rejected_count: lines.length - valid.length });
  const run = await fetch(`${api.url}/v0/process/run?wait=true`, { method: 'POST' });
  expect(await run.json()).toMatchObject({ published: valid.length });
  return valid.sort();
}
