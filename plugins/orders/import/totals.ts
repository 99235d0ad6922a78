import { shown, textOf } from './rows.ts';
import type { Understood } from './understand.ts';

const LABELS =
  'total|totals|grand total|sub-?\\s?total|sum|order total|summe|gesamt|gesamtsumme|gesamtbetrag|insgesamt|zwischensumme|total général|' +
  'sous-total|total general|suma|suma total|total geral|soma|totale|totale generale|subtotale|totaal|subtotaal|eindtotaal|итого|итог|всего|' +
  'razem|ogółem|celkem|spolu|összesen|toplam|genel toplam|yhteensä|totalt|i alt|summa|σύνολο|合計|総計|小計|合计|总计|小计|總計|합계|총계|소계|' +
  'المجموع|סה"כ|कुल|average|avg|mean|durchschnitt|mittelwert|moyenne|média|promedio|gemiddelde|среднее';

/** Matches a cell that is just a total or average label: `Total (EUR):`, but not `Total War`. */
const LABEL = new RegExp(`^(?:${LABELS})\\s*(?:\\([^)]*\\))?[\\s:=*.\\d]*$`, 'iu');
/** Matches any text that contains one of the labels, such as `Net total`. */
const MENTION = new RegExp(`(?<!\\p{L})(?:${LABELS})(?!\\p{L})`, 'iu');

const firstText = (cells: readonly unknown[], except: number): string =>
  textOf(cells.find((cell, index) => index !== except && textOf(cell) !== ''));

/**
 * Returns a check that gives a rejection reason for a report's summary rows. It looks for three signs: the row is last, its amount equals
 * the running sum, and it fills at most half as many cells as the first row. A row named "Total" needs any one sign. A row whose name only
 * contains such a word, like "Net total", must match the sum. Any other row needs all three signs.
 */
export function createTotalCheck({ table, rows }: Understood) {
  const { product = 0, price = 0 } = table.columns.positions;
  let sum = 0;
  let sumSinceTotal = 0;
  let orders = 0;
  /** The number of filled cells in the first row, excluding product and price. */
  let usual = 0;
  const countOthers = (cells: readonly unknown[]) =>
    cells.filter((cell, index) => index !== product && index !== price && textOf(cell) !== '').length;

  function looksLikeTotal(cells: readonly unknown[], amount: number, name: string, isLast: boolean): boolean {
    const isMostlyEmpty = () => usual > 0 && countOthers(cells) * 2 <= usual;
    const isSum = Math.abs(sum - amount) < 0.005 || Math.abs(sumSinceTotal - amount) < 0.005;
    if (LABEL.test(name)) return isLast || isSum || isMostlyEmpty();
    return orders > 1 && isSum && ((isLast && isMostlyEmpty()) || MENTION.test(name));
  }

  return (row: number, cells: readonly unknown[], amount: number): string | undefined => {
    if (row === 1) usual = countOthers(cells);
    const name = textOf(cells[product]) || firstText(cells, price);
    if (looksLikeTotal(cells, amount, name, row === rows && rows > 1)) {
      sumSinceTotal = 0;
      return `${shown(name)} summarizes the report and is not an order (to import it, add total_rows=import)`;
    }
    if (!Number.isNaN(amount)) {
      orders += 1;
      sum += amount;
      sumSinceTotal += amount;
    }
    return undefined;
  };
}
