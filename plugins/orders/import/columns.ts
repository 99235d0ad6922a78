import { shown } from './rows.ts';
import { UnreadableFileError } from './file.ts';
import { note } from './notes.ts';

/** The order fields that can be imported from a file. */
export const ROLES = ['product', 'price', 'security_check', 'created_at'] as const;
export type Role = (typeof ROLES)[number];

/** The columns that the client chose in the query parameters. `key` may be a comma-separated list. */
export type WantedColumns = Partial<Record<Role | 'key', string>>;

/** The positions of the columns that were found. */
export interface Columns {
  positions: Partial<Record<Role, number>>;
  key: number[];
}

/** Lowercases a name and strips spaces and punctuation, so that `Order No.` equals `order_no`. */
const plain = (name: string): string =>
  name
    .normalize('NFKC')
    .toLowerCase()
    .replace(/[^\p{L}\p{M}\p{N}]+/gu, '');

const words = (text: string): Set<string> => new Set(text.split(',').map(plain));

/**
 * Column names that certainly mean the product or the price. They apply if the request names no column and the file has no `product` or `price`
 * column. Names such as `Name` or `Total` often mean something else, so they belong in `POSSIBLE`, which only suggests them in errors.
 */
const CERTAIN = {
  product: words(
    'product name,product title,product description,item,item name,item title,item description,lineitem name,article,article name,' +
      'artikel,artikelname,artikelbezeichnung,produkt,produktname,produto,nome do produto,producto,nombre del producto,produit,' +
      'nom du produit,désignation,prodotto,nome prodotto,productnaam,artikelnaam,товар,наименование товара,название товара,' +
      'ürün,ürün adı,nazwa produktu,商品,商品名,商品名称,産品名称,상품명',
  ),
  price: words(
    'unit price,item price,price each,price per unit,sale price,lineitem price,product price,preis,einzelpreis,stückpreis,' +
      'verkaufspreis,preço,preço unitário,valor unitário,precio,precio unitario,prix,prix unitaire,prezzo,prezzo unitario,prijs,' +
      'stukprijs,eenheidsprijs,pris,цена,fiyat,birim fiyat,cena,cena jednostkowa,価格,単価,价格,单价,가격',
  ),
};
const POSSIBLE = {
  product: words(
    'name,title,description,titel,bezeichnung,beschreibung,nome,título,descrição,nombre,descripción,nom,titre',
  ),
  price: words(
    'amount,total,cost,value,betrag,summe,valor,total price,line total,importe,montant,importo,bedrag,сумма',
  ),
};

/** Whether a column is named by its position, as in `#3`. */
export const isPosition = (name: string): boolean => /^#\d{1,4}$/.test(name);

/** Finds columns by exact name, then by position (`#3` is the third column), then by name ignoring case and punctuation. */
function columnsNamed(names: readonly string[], wanted: string): number[] {
  const exact = names.flatMap((name, index) => (name === wanted ? [index] : []));
  if (exact.length > 0) return exact;
  const number = isPosition(wanted) ? Number(wanted.slice(1)) : 0;
  if (number > 0) return number <= names.length ? [number - 1] : [];
  return plain(wanted) === '' ? [] : columnsIn(names, new Set([plain(wanted)]));
}

const columnsIn = (names: readonly string[], wanted: ReadonlySet<string>): number[] =>
  names.flatMap((name, index) => (wanted.has(plain(name)) ? [index] : []));

/** Matches the currency suffix in names such as `Price (EUR)` and `Preis in CHF`. */
const IN_CURRENCY = new RegExp(`[\\s([/,-]+(?:in )?(?:${Intl.supportedValuesOf('currency').join('|')})[\\s)\\]]*$`);

/** Finds the requested columns in a header. Ambiguous names are ignored. */
export function findColumns(names: readonly string[], wanted: WantedColumns): Columns {
  const positions: Columns['positions'] = {};
  for (const role of ROLES) {
    const name = wanted[role];
    const isNeeded = role === 'product' || role === 'price';
    const found =
      name !== undefined
        ? columnsNamed(names, name)
        : isNeeded
          ? [names, role === 'price' ? names.map((one) => one.replace(IN_CURRENCY, '')) : []]
              .flatMap((some) => [columnsNamed(some, role), columnsIn(some, CERTAIN[role])])
              .find((some) => some.length > 0)
          : undefined;
    if (found?.[0] !== undefined && found.length === 1) positions[role] = found[0];
  }
  const key = keyNames(wanted).flatMap((name) => {
    const found = columnsNamed(names, name);
    return found.length === 1 ? found : [];
  });
  return { positions, key };
}

const keyNames = ({ key }: WantedColumns): string[] => key?.split(',').map((name) => name.trim()) ?? [];

/** If a required column is missing or ambiguous, throws an `UnreadableFileError` that lists the candidates. */
export function requireColumns(names: readonly string[], wanted: WantedColumns, { positions, key }: Columns): void {
  const missing: (Role | 'key')[] = ROLES.filter(
    (role) => positions[role] === undefined && (wanted[role] !== undefined || role === 'product' || role === 'price'),
  );
  if (key.length < keyNames(wanted).length) missing.push('key');

  if (missing.length === 0) return;
  const repeated = missing.find((role) => columnsNamed(names, wanted[role] ?? role).length > 1);
  if (repeated !== undefined) {
    const choices = columnsNamed(names, wanted[repeated] ?? repeated).map((index) => `#${index + 1}`);
    throw new UnreadableFileError(
      `the file has more than one column ${shown(wanted[repeated] ?? repeated)}. Name one by its position, for example ` +
        `${repeated}=${encodeURIComponent(choices[0] ?? '')}`,
      {
        questions: [{ parameter: repeated, choices }],
        notes: [note('repeated_column', { name: shown(wanted[repeated] ?? repeated) })],
      },
    );
  }
  const known = names.slice(0, 30).map(shown).join(', ') || 'no column names';
  const more = names.length > 30 ? ` and ${names.length - 30} more` : '';
  const parameters = names.map((_, index) => parameterOf(names, index));
  const remedies = missing.map((role) => {
    const possible = role === 'product' || role === 'price' ? [...POSSIBLE[role], ...CERTAIN[role]] : [];
    const likely = parameters.find((_, index) => possible.includes(plain(names[index] ?? '')));
    return `${role}=${likely === undefined ? '...' : encodeURIComponent(likely)}`;
  });
  const hint =
    names.length === 1
      ? '. Several columns have to be separated by commas, semicolons, tabs or pipes'
      : names.every(isPosition)
        ? '. No line has column names, so name columns by position, such as price=%232, or name that line, as in header=1'
        : '';
  throw new UnreadableFileError(
    `the file has no column ${missing.map((role) => shown(wanted[role] ?? role)).join(' and ')}; it has ${known}${more}. ` +
      `Name the columns in the query: ${remedies.join('&')}${hint}`,
    { questions: missing.map((parameter) => ({ parameter, choices: parameters })), notes: [note('no_column')] },
  );
}

/** Returns the query parameter value that selects a column: its name, or its position if the name is missing or ambiguous. */
export function parameterOf(names: readonly string[], index: number): string {
  const name = names[index] ?? '';
  const isUnique = plain(name) !== '' && names.filter((other) => plain(other) === plain(name)).length === 1;
  return isUnique && !name.includes(',') ? name : `#${index + 1}`;
}
