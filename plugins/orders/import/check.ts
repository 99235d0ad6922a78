import { createHash } from 'node:crypto';
import { brokenRule } from '../handler.ts';
import { parseAmount, toDecimal } from './amounts.ts';
import type { KeyedOrder } from './records.ts';
import { fitCells, type RejectedRow, type Row, shown, textOf } from './rows.ts';
import { createTotalCheck } from './totals.ts';
import { parseTime, toIsoTime } from './times.ts';
import type { Understood } from './understand.ts';

/** Spreadsheets localize booleans, so accept common translations. */
const TRUE = 'true t yes y 1 wahr ja vrai oui verdadeiro sim verdadero sí vero sì'.split(' ');
const FALSE = 'false f no n 0 falsch nein faux non falso não'.split(' ');
const BOOLEANS = new Map([...TRUE, ...FALSE].map((word) => [word, TRUE.includes(word)]));

/**
 * Returns a function that converts a row to an order, or rejects it with a reason. Call it on every row in sequence, because it keeps a
 * running sum to recognize summary rows such as "Total".
 */
export function createRowCheck(understood: Understood, options: { importTotals?: boolean } = {}) {
  const { names, columns } = understood.table;
  const { product: productAt = 0, price: priceAt = 0, security_check: checkAt, created_at: timeAt } = columns.positions;
  const isTotal = options.importTotals ? undefined : createTotalCheck(understood);

  let count = 0;
  return (row: Row | RejectedRow): KeyedOrder | RejectedRow => {
    count += 1;
    if ('reason' in row) return row;
    const { line } = row;
    const reject = (reason: string): RejectedRow => ({ line, reason });
    const cells = fitCells(row.cells, names);
    if (cells === undefined)
      return reject(`the row has ${row.cells.length} columns, but the header has ${names.length}`);
    const price = readPrice(cells[priceAt], understood);
    const total = isTotal?.(count, cells, Number(price.value));
    if (total !== undefined) return reject(total);
    const given = cells[productAt];
    if (typeof given === 'object' && given !== null) return reject(`product ${shown(given)} is not text`);
    const product = textOf(given);
    if (product.includes('\0')) return reject('the product contains a NUL character');
    if (product.includes('\ufffd'))
      return reject(`product ${shown(product)} has a character that was lost in a conversion`);
    if (price.value === undefined) return reject(price.fault);
    const securityCheck = checkAt === undefined ? true : BOOLEANS.get(textOf(cells[checkAt]).toLowerCase());
    if (securityCheck === undefined)
      return reject(`security_check ${shown(cells[checkAt ?? 0])} is neither true nor false`);
    const createdAt = timeAt === undefined ? undefined : readTime(textOf(cells[timeAt]), understood.dates);
    if (timeAt !== undefined && createdAt === undefined) {
      const time = shown(cells[timeAt]);
      return reject(`created_at ${time} is not a date that exists, such as 2024-01-16 or 2024-01-16T17:51:41Z`);
    }
    const broken = brokenRule({ product, price: price.value, created_at: createdAt });
    if (broken !== undefined) return reject(broken);
    const order = { row: count, line, product, price: price.value, securityCheck, createdAt };
    if (columns.key.length === 0) return order;
    const values = columns.key.map((index) => textOf(cells[index]));
    const text = columns.key.map((index, at) => `${names[index]} ${shown(values[at])}`).join(', ');
    if (values.every((value) => value === '')) return reject(`${text} does not identify the row`);
    const content = JSON.stringify([product, Number(price.value), securityCheck, createdAt]);
    return { ...order, key: { id: uuidOf(JSON.stringify(values)), content: uuidOf(content), text } };
  };
}

/** Returns a 128-bit hash, which the database can store compactly as a UUID. */
export const uuidOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 32);

function readPrice(
  given: unknown,
  { table, decimal }: Understood,
): { value: string; fault?: never } | { value?: never; fault: string } {
  const text = textOf(given);
  if (text === '') return { fault: 'the price is missing' };
  // Spreadsheets keep only 15 significant digits.
  if (table.format === 'xlsx' && typeof given === 'number' && text.replace(/\D/g, '').replace(/^0+/, '').length > 15)
    return { fault: `price ${text} has too many digits for a number in a workbook: write it as text` };
  const amount = parseAmount(text);
  if (!amount) return { fault: `price ${shown(given)} is not a number` };
  return { value: toDecimal(amount, typeof given === 'number' ? 'point' : decimal) };
}

function readTime(text: string, dates: 'dmy' | 'mdy' | undefined): string | undefined {
  const time = parseTime(text);
  return time && toIsoTime(time, dates);
}
