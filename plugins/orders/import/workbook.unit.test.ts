import { strToU8, zipSync } from 'fflate';
import { afterEach, expect, it, vi } from 'vitest';
import { readFile } from './file.fixture.ts';

const OFFICE = 'http://schemas.openxmlformats.org/officeDocument/2006/relationships';
const MAIN = 'xmlns="http://schemas.openxmlformats.org/spreadsheetml/2006/main"';
const PACKAGE = 'xmlns="http://schemas.openxmlformats.org/package/2006/relationships"';

/** A workbook with one sheet. Column C holds day numbers that are shown as dates. */
function workbook(rows: (string | number)[][], properties = ''): Buffer {
  const cell = (value: string | number, row: number, column: number) => {
    const at = `r="${['A', 'B', 'C', 'D'][column] ?? 'XFD'}${row + 1}"`;
    return typeof value === 'number'
      ? `<c ${at}${column === 2 ? ' s="1"' : ''}><v>${value}</v></c>`
      : `<c ${at} t="inlineStr"><is><t>${value}</t></is></c>`;
  };
  const sheet = rows.map(
    (cells, row) => `<row r="${row + 1}">${cells.map((one, column) => cell(one, row, column)).join('')}</row>`,
  );
  const files = {
    '[Content_Types].xml': '<Types xmlns="http://schemas.openxmlformats.org/package/2006/content-types"/>',
    '_rels/.rels': `<Relationships ${PACKAGE}><Relationship Id="a" Type="${OFFICE}/officeDocument" Target="xl/workbook.xml"/></Relationships>`,
    'xl/workbook.xml': `<workbook ${MAIN} xmlns:r="${OFFICE}">${properties}<sheets><sheet name="Orders" sheetId="1" r:id="s"/></sheets></workbook>`,
    'xl/_rels/workbook.xml.rels':
      `<Relationships ${PACKAGE}><Relationship Id="s" Type="${OFFICE}/worksheet" Target="worksheets/sheet1.xml"/>` +
      `<Relationship Id="t" Type="${OFFICE}/styles" Target="styles.xml"/></Relationships>`,
    'xl/styles.xml': `<styleSheet ${MAIN}><cellXfs count="2"><xf numFmtId="0"/><xf numFmtId="14" applyNumberFormat="1"/></cellXfs></styleSheet>`,
    'xl/worksheets/sheet1.xml': `<worksheet ${MAIN}><sheetData>${sheet.join('')}</sheetData></worksheet>`,
  };
  return Buffer.from(zipSync(Object.fromEntries(Object.entries(files).map(([name, text]) => [name, strToU8(text)]))));
}

it('an Excel workbook is read with its numbers and dates', async () => {
  const file = workbook([
    ['Sales report'],
    ['Product', 'Price', 'Day'],
    ['Käse', 4.6, 45_307.5],
    ['Sofa', 1299, 45_308],
    ['Tea', 3 * 1.1, 45_308],
    ['Total', 1306.9],
  ]);
  const { rows, understood } = await readFile(file, { columns: { created_at: 'day' } });
  expect(rows).toEqual([
    [3, 'Käse', '4.6', '2024-01-16T12:00:00Z'],
    [4, 'Sofa', '1299', '2024-01-17T00:00:00Z'],
    [5, 'Tea', '3.3', '2024-01-17T00:00:00Z'],
    expect.stringMatching(/^6: "Total" summarizes the report/),
  ]);
  expect(understood).toMatchObject({ table: { format: 'xlsx', header: 2 } });
});

it('a damaged workbook is refused with the remedy', async () => {
  await expect(readFile(workbook([['product', 'price']]).subarray(0, 900))).rejects.toThrow(/damaged.*Save it as CSV/);
});

it.each([
  ['<workbookPr date1904="1"/>', '2024-01-16'],
  ['<workbookPr backupFile="false" date1904="true" showObjects="all"/>', '2024-01-16'],
  ["<workbookPr\n date1904 = 'true'></workbookPr>", '2024-01-16'],
  ['<workbookPr date1904="false"/>', '2020-01-15'],
  ['<workbookPr date1904="0"/>', '2020-01-15'],
])('with %s, day 43845 is %s, whether or not it is shown as a date', async (properties, day) => {
  const names = ['Product', 'Price', 'Shown', 'Plain'];
  const file = workbook([names, ['Tea', 2, 43_845.5, 43_845.5]], properties);
  for (const created_at of ['shown', 'plain'])
    expect((await readFile(file, { columns: { created_at } })).rows).toEqual([[2, 'Tea', '2', `${day}T12:00:00Z`]]);
});

it('a workbook with thousands of rows keeps their line numbers', async () => {
  const orders = Array.from({ length: 2_500 }, (_, n) => [`Tea ${n}`, 2]);
  const { rows } = await readFile(
    workbook([...Array.from({ length: 1_200 }, () => []), ['Product', 'Price'], ...orders]),
  );
  expect(rows).toEqual(orders.map(([product], n) => [n + 1_202, product, '2']));
});

afterEach(() => void vi.restoreAllMocks());

it.each([
  ['unpacks to 40 MB', () => [['x'.repeat(40_000_000), 1]]],
  // The library fills every row up to the last column.
  [
    'has a cell in the last column',
    () => [['Product', 'Price', '', '', 'x'], ...Array.from({ length: 6_000 }, () => ['Tea', 2])],
  ],
])('a workbook that %s is refused before the container runs out of memory', async (_, rows) => {
  const file = workbook(rows());
  vi.spyOn(process, 'constrainedMemory').mockReturnValue((process.memoryUsage.rss() + 80 * 2 ** 20) / 0.85);
  await expect(readFile(file)).rejects.toThrow(
    /needs more than the \d+ MiB.*save it as CSV, or raise the memory limit/,
  );
});

it('a price with more digits than a spreadsheet keeps is rejected', async () => {
  const { rows } = await readFile(
    workbook([
      ['product', 'price'],
      ['Tea', 1234567890123456],
    ]),
  );
  expect(rows).toEqual([expect.stringContaining('has too many digits')]);
});
