import { createHash } from 'node:crypto';
import { brokenRule, isPrice } from '../handler.ts';
import { parseAmount, toDecimal } from './amounts.ts';
import { type Note, note } from './notes.ts';
import type { KeyedOrder } from './records.ts';
import { fitCells, type RejectedRow, type Row, shown, textOf } from './rows.ts';
import { createTotalCheck } from './totals.ts';
import { parseTime, toIsoTime } from './times.ts';
import type { Understood } from './understand.ts';

/** Spreadsheets localize booleans, so accept common translations. */
const TRUE = 'true t yes y 1 wahr ja vrai oui verdadeiro sim verdadero sí vero sì'.split(' ');
const FALSE = 'false f no n 0 falsch nein faux non falso não'.split(' ');
const BOOLEANS = new Map([...TRUE, ...FALSE].map((word) => [word, TRUE.includes(word)]));

/** Table `orders` of the destination stores prices below 10¹². */
const TOO_HIGH = /^\d{13}/;

/**
 * Returns a function that converts a row to an order, or rejects it with a reason. Call it on every row in sequence, because it keeps a
 * running sum to recognize summary rows such as "Total".
 */
export function createRowCheck(understood: Understood, options: { importTotals?: boolean } = {}) {
  const { names, columns } = understood.table;
  const { product: productAt = 0, price: priceAt = 0, security_check: checkAt, created_at: timeAt } = columns.positions;
  const isTotal = options.importTotals ? undefined : createTotalCheck(understood);
  const keyOf = createKeys(understood);

  let count = 0;
  return (row: Row | RejectedRow): KeyedOrder | RejectedRow => {
    count += 1;
    if ('reason' in row) return row;
    const { line } = row;
    const reject = (reason: string, facts?: Note): RejectedRow => ({ line, reason, ...(facts && { note: facts }) });
    const cells = fitCells(row.cells, names);
    if (cells === undefined)
      return reject(
        `the row has ${row.cells.length} columns, but the header has ${names.length}`,
        note('cell_count', { found: row.cells.length, expected: names.length }),
      );
    const price = readPrice(cells[priceAt], understood);
    const total = isTotal?.(count, { line, cells }, Number(price.value));
    if (total) return total;
    const given = cells[productAt];
    if (typeof given === 'object' && given !== null) return reject(`product ${shown(given)} is not text`);
    const product = textOf(given);
    if (product.includes('\0')) return reject('the product contains a NUL character');
    if (product.includes('\ufffd'))
      return reject(`product ${shown(product)} has a character that was lost in a conversion`);
    if (price.value === undefined) return reject(price.fault, price.note);
    const securityCheck = checkAt === undefined ? true : BOOLEANS.get(textOf(cells[checkAt]).toLowerCase());
    if (securityCheck === undefined) {
      const value = shown(cells[checkAt ?? 0]);
      return reject(`security_check ${value} is neither true nor false`, note('invalid_check', { value }));
    }
    const createdAt = timeAt === undefined ? undefined : readTime(textOf(cells[timeAt]), understood.dates);
    if (timeAt !== undefined && createdAt === undefined) {
      const time = shown(cells[timeAt]);
      return reject(
        `created_at ${time} is not a date that exists, such as 2024-01-16 or 2024-01-16T17:51:41Z`,
        note('invalid_date', { value: time }),
      );
    }
    const broken = brokenRule({ product, price: price.value, created_at: createdAt });
    if (broken !== undefined) return reject(broken, noteOfBroken(product, price.value));
    if (TOO_HIGH.test(price.value)) {
      const value = shown(price.value);
      return reject(`price ${value} is too high: it must be below 10^12`, note('high_price', { value }));
    }
    const order = { row: count, line, product, price: price.value, securityCheck, createdAt };
    if (columns.key.length === 0) return order;
    const values = columns.key.map((index) => textOf(cells[index]));
    const text = columns.key.map((index, at) => `${names[index]} ${shown(values[at])}`).join(', ');
    if (values.every((value) => value === '')) return reject(`${text} does not identify the row`, note('no_key'));
    const content = JSON.stringify([product, Number(price.value), securityCheck, createdAt]);
    return { ...order, key: { ...keyOf(values, product), content: uuidOf(content), text } };
  };
}

function noteOfBroken(product: string, price: string): Note | undefined {
  if (product === '') return note('no_product');
  return isPrice(price) ? undefined : note('invalid_price', { value: shown(price) });
}

/**
 * Returns a function that gives each row its ID. If the key is that of an order, a line is identified by its product, so that the sequence of
 * lines does not matter. Lines of one order with the same product are numbered.
 */
function createKeys({ keyOf }: Understood) {
  const counts = new Map<string, number>();
  return (values: readonly string[], product: string): { id: string; formerId?: string } => {
    const ofRow = uuidOf(JSON.stringify(values));
    if (keyOf === 'row') return { id: ofRow };
    const line = uuidOf(JSON.stringify({ values, product }));
    const before = counts.get(line) ?? 0;
    counts.set(line, before + 1);
    return before === 0 ? { id: line, formerId: ofRow } : { id: uuidOf(`${line} ${before}`) };
  };
}

/** Returns a 128-bit hash, which the database can store compactly as a UUID. */
export const uuidOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 32);

function readPrice(
  given: unknown,
  { table, decimal }: Understood,
): { value: string } | { value?: never; fault: string; note?: Note } {
  const text = textOf(given);
  if (text === '') return { fault: 'the price is missing', note: note('no_price') };
  // Spreadsheets keep only 15 significant digits.
  if (table.format === 'xlsx' && typeof given === 'number' && text.replace(/\D/g, '').replace(/^0+/, '').length > 15)
    return { fault: `price ${text} has too many digits for a number in a workbook: write it as text` };
  const amount = parseAmount(text);
  if (!amount)
    return { fault: `price ${shown(given)} is not a number`, note: note('invalid_price', { value: shown(given) }) };
  return { value: toDecimal(amount, typeof given === 'number' ? 'point' : decimal) };
}

function readTime(text: string, dates: 'dmy' | 'mdy' | undefined): string | undefined {
  const time = parseTime(text);
  return time && toIsoTime(time, dates);
}
