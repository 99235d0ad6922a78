import { note } from './notes.ts';
import { type RejectedRow, type Row, shown, textOf } from './rows.ts';
import type { Understood } from './understand.ts';

const LABELS =
  'total|totals|grand total|sub-?\\s?total|sum|order total|summe|gesamt|gesamtsumme|gesamtbetrag|insgesamt|zwischensumme|total général|' +
  'sous-total|total general|suma|suma total|total geral|soma|totale|totale generale|subtotale|totaal|subtotaal|eindtotaal|итого|итог|всего|' +
  'razem|ogółem|celkem|spolu|összesen|toplam|genel toplam|yhteensä|totalt|i alt|summa|σύνολο|合計|総計|小計|合计|总计|小计|總計|합계|총계|소계|' +
  'المجموع|סה"כ|कुल|average|avg|mean|durchschnitt|mittelwert|moyenne|média|promedio|gemiddelde|среднее';

/** Matches a cell that is just a total or average label: `Total (EUR):`, but not `Total War`. */
const LABEL = new RegExp(`^(?:${LABELS})\\s*(?:\\([^)]*\\))?[\\s:=*.\\d]*$`, 'iu');
/** Matches any text that contains one of the labels, such as `Net total` or `Total Recall`. */
const MENTION = new RegExp(`(?<!\\p{L})(?:${LABELS})(?!\\p{L})`, 'iu');

const QUALIFIERS =
  'net|gross|amount|price|value|cost|due|sales?|revenue|orders?|items?|invoice|all|of|incl|excl|vat|tax|netto|brutto|valor|bruto|líquido|ht|ttc';
const WORDS_OF_REPORTS = new RegExp(`(?<!\\p{L})(?:${LABELS}|${QUALIFIERS})(?!\\p{L})`, 'giu');

/** `Net total` only has words of a report, but `Total Recall` does not. */
const hasOtherWords = (name: string): boolean => /\p{L}/u.test(name.replace(WORDS_OF_REPORTS, ''));

const firstText = (cells: readonly unknown[], except: number): string =>
  textOf(cells.find((cell, index) => index !== except && textOf(cell) !== ''));

/**
 * Returns a check that rejects a report's summary rows. It looks for three signs: the row is last, its amount equals
 * the running sum, and it fills at most half as many cells as the first row. A row named "Total" needs any one sign. A row with a name
 * like "Net total" must match the sum, and one like "Total Recall" must also be mostly empty, or it only adds a warning. Any other row needs
 * all three signs.
 */
export function createTotalCheck({ table, rows, warnings }: Understood) {
  const { product = 0, price = 0 } = table.columns.positions;
  let sum = 0;
  let sumSinceTotal = 0;
  let orders = 0;
  /** The number of filled cells in the first row, excluding product and price. */
  let usual = 0;
  const countOthers = (cells: readonly unknown[]) =>
    cells.filter((cell, index) => index !== product && index !== price && textOf(cell) !== '').length;

  function judge(
    cells: readonly unknown[],
    amount: number,
    name: string,
    isLast: boolean,
  ): 'total' | 'order' | 'unsure' {
    const isMostlyEmpty = () => usual > 0 && countOthers(cells) * 2 <= usual;
    const isSum = Math.abs(sum - amount) < 0.005 || Math.abs(sumSinceTotal - amount) < 0.005;
    if (LABEL.test(name)) return isLast || isSum || isMostlyEmpty() ? 'total' : 'order';
    if (orders < 2 || !isSum) return 'order';
    if (!MENTION.test(name)) return isLast && isMostlyEmpty() ? 'total' : 'order';
    return isMostlyEmpty() || !hasOtherWords(name) ? 'total' : 'unsure';
  }

  return (row: number, { line, cells }: Row, amount: number): RejectedRow | undefined => {
    if (row === 1) usual = countOthers(cells);
    const name = textOf(cells[product]) || firstText(cells, price);
    const verdict = judge(cells, amount, name, row === rows && rows > 1);
    if (verdict === 'total') {
      sumSinceTotal = 0;
      const reason = `${shown(name)} summarizes the report and is not an order (to import it, add total_rows=import)`;
      return { line, reason, note: note('total', { name: shown(name) }) };
    }
    if (verdict === 'unsure' && !warnings.some((one) => one.note.code === 'possible_total')) {
      const text = `${shown(name)} in line ${line} counts as an order, although it costs as much as the rows above it together.`;
      warnings.push({ text, note: note('possible_total', { name: shown(name), line }) });
    }
    if (!Number.isNaN(amount)) {
      orders += 1;
      sum += amount;
      sumSinceTotal += amount;
    }
    return undefined;
  };
}
