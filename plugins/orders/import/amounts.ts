/** A price's decimal separator. It is `either` if the text is ambiguous: `1.234` could be a fraction or 1234. */
export type Mark = 'point' | 'comma' | 'either' | 'none';

export interface Amount {
  negative: boolean;
  /** The currency symbol or code, as written. */
  currency: string;
  /** The number with signs and spaces removed. May still contain periods and commas. */
  digits: string;
  exponent: number;
  mark: Mark;
}

/** Matches a price that is already normalized. */
const CLEAN = /^(?:0|[1-9]\d*)(?:\.\d\d?)?$/;
const PLAIN = /^\d{1,15}(?:\.\d\d?)?$/;
const SIGNS = 'US\\$|R\\$|[ACN]\\$|kr\\.?|zł|Kč|Ft|lei|Fr\\.?|руб\\.?|₽|Rs\\.?|Rp|RM|р\\.?|\\p{Sc}';
const CURRENCY = `(?:${SIGNS}|${Intl.supportedValuesOf('currency').join('|')})`;
/** Matches a price with an optional sign, currency and exponent. The number is limited to 100 characters to keep the regex fast. */
const WRITTEN = new RegExp(
  `^(?<sign>[-+(]?) ?(?<before>${CURRENCY})? ?(?<inner>[-+]?)(?<number>[\\d.,' ]{1,100}?)(?:e(?<exponent>[-+]?\\d{1,2}))? ?(?<after>${CURRENCY})?(?<end>[-)]?)$`,
  'iu',
);

/** Parses a price with optional signs, currency and separators. Returns undefined if it is not an amount. */
export function parseAmount(text: string): Amount | undefined {
  if (PLAIN.test(text)) {
    return { negative: false, currency: '', digits: text, exponent: 0, mark: text.includes('.') ? 'point' : 'none' };
  }
  const written = WRITTEN.exec(
    text
      .normalize('NFKC')
      .replace(/[\u2212\u2013\u2014]/g, '-')
      .replace(/(?<=\d)([.,])--?(?!\d)/, '$100') // 12,- is 12,00
      .replace(/[’´`]/g, "'")
      .trim(),
  )?.groups;
  if (!written) return undefined;
  const { sign = '', before = '', inner = '', number = '', exponent, after = '', end = '' } = written;
  if (
    (sign !== '' && inner !== '') ||
    (sign === '(') !== (end === ')') ||
    (before !== '' && after.length !== 3 && after !== '')
  )
    return undefined;
  // Spaces and apostrophes only ever separate thousands.
  const isGrouped = /^\d{1,3}(?:[ ']\d{3})+(?:[.,]\d*)?$/.test(number);
  const digits = isGrouped ? number.replace(/[ ']/g, '') : number;
  const mark = markOf(digits, isGrouped || exponent !== undefined);
  if (mark === undefined) return undefined;
  const negative = sign === '(' || [sign, inner, end].includes('-');
  return { negative, currency: before || after, digits, exponent: Number(exponent ?? 0), mark };
}

/** Detects the decimal mark, or returns undefined for a non-number. `1.234` is ambiguous, unless `isDecimal` rules out a thousands separator. */
function markOf(digits: string, isDecimal: boolean): Mark | undefined {
  const single = /^(\d*)([.,]?)(\d*)$/.exec(digits);
  if (single) {
    const [, whole = '', separator = '', rest = ''] = single;
    if (whole + rest === '') return undefined;
    if (separator === '') return 'none';
    if (!isDecimal && rest.length === 3 && /^[1-9]\d{0,2}$/.test(whole)) return 'either';
    return separator === '.' ? 'point' : 'comma';
  }
  // Indian numbers have groups of two digits: 12,34,567.
  if (/^\d{1,3}(?:,\d{2,3})*,\d{3}(?:\.\d*)?$/.test(digits)) return 'point';
  if (/^\d{1,3}(?:\.\d{2,3})*\.\d{3}(?:,\d*)?$/.test(digits)) return 'comma';
  return undefined;
}

/**
 * Formats the amount as a decimal string such as `1234.5`. Trims trailing zeros past the second decimal place, so `24.9000` becomes
 * `24.90`. `decimal` resolves ambiguous input such as `1.234`.
 */
export function toDecimal({ negative, digits, exponent, mark }: Amount, decimal: 'point' | 'comma' = 'point'): string {
  if (CLEAN.test(digits) && !negative && exponent === 0) return digits;
  const isComma = (mark === 'either' ? decimal : mark) === 'comma';
  const [written = '', fraction = ''] = digits.replaceAll(isComma ? '.' : ',', '').split(/[.,]/);
  let whole = written;
  let rest = fraction;
  if (exponent > 0) {
    whole += rest.padEnd(exponent, '0').slice(0, exponent);
    rest = rest.slice(exponent);
  } else if (exponent < 0) {
    const padded = whole.padStart(1 - exponent, '0');
    rest = padded.slice(exponent) + rest;
    whole = padded.slice(0, exponent);
  }
  const decimals = rest.slice(0, 2) + rest.slice(2).replace(/0+$/, '');
  return `${negative ? '-' : ''}${whole.replace(/^0+(?=\d)/, '') || '0'}${decimals === '' ? '' : `.${decimals}`}`;
}
