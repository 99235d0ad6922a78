import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { buffer } from 'node:stream/consumers';

/** The languages of the shop's pages. */
export const LANGUAGES = ['pt-BR', 'en'] as const;
type Language = (typeof LANGUAGES)[number];

/** The currency of the catalog. */
export const CURRENCY = 'BRL';

const TEXTS = {
  'pt-BR': { title: 'Fatura', customer: 'Cliente', date: 'Data', total: 'Total' },
  en: { title: 'Invoice', customer: 'Customer', date: 'Date', total: 'Total' },
};

export interface Invoice {
  number: number;
  language: Language;
  customer: string;
  date: Date;
  /** `amount` is a decimal string. */
  lines: readonly { text: string; amount: string }[];
  total: string;
}

/** In order of preference. The last font covers almost every script, in simple shapes. */
const FONTS = [
  ...['latin', 'latin-ext', 'cyrillic', 'cyrillic-ext'].map((part) => `pt-sans/files/pt-sans-${part}-400-normal.woff`),
  'unifontex/files/unifontex-latin-400-normal.woff',
].map((file) => createRequire(import.meta.url).resolve(`@fontsource/${file}`));

const [MAIN_FONT = 'Helvetica'] = FONTS;

type FontChoice = (character: string) => string;
let fontChoice: FontChoice | undefined;

/** Creates a function that returns the first font that has a glyph for a character. */
async function loadFonts(): Promise<FontChoice> {
  const { create } = await import('fontkit');
  const fonts = FONTS.map((file) => {
    const font = create(readFileSync(file));
    return { file, characters: new Set('characterSet' in font ? font.characterSet : []) };
  });
  return (character) =>
    (fonts.find(({ characters }) => characters.has(character.codePointAt(0) ?? 0)) ?? fonts.at(-1))?.file ?? MAIN_FONT;
}

/** Splits text into runs of the same font. Drops control characters, which fonts would show as boxes. */
function partsOf(text: string, fontOf: FontChoice): { font: string; text: string }[] {
  const parts: { font: string; text: string }[] = [];
  for (const character of text.normalize('NFC').replace(/[\p{Cc}\p{Cf}\p{Variation_Selector}]/gu, '')) {
    const last = parts.at(-1);
    if (last && (character === ' ' || fontOf(character) === last.font)) last.text += character;
    else parts.push({ font: fontOf(character), text: character });
  }
  return parts;
}

const MARGIN = 56;
const AMOUNT_WIDTH = 110;

/** Draws an invoice as a PDF, which only embeds the glyphs that it uses. */
export async function drawInvoice({ number, language, customer, date, lines, total }: Invoice): Promise<Buffer> {
  // Loaded on first use, because they need more memory than all other packages together.
  const { default: Pdf } = await import('pdfkit');
  const fontOf = (fontChoice ??= await loadFonts());
  const texts = TEXTS[language];
  const title = `${texts.title} ${number}`;
  const pdf = new Pdf({ size: 'A4', margin: MARGIN, font: MAIN_FONT, info: { Title: title }, lang: language });
  const written = buffer(pdf);
  const width = pdf.page.width - 2 * MARGIN;
  const write = (text: string, options: PDFKit.Mixins.TextOptions = {}) => {
    for (const part of partsOf(text, fontOf))
      pdf.font(part.font).text(part.text, { ...options, baseline: 'alphabetic', continued: true });
    // Ends the line, whose height is that of the main font.
    pdf.font(MAIN_FONT).text(' ', { ...options, baseline: 'alphabetic' });
  };
  const money = new Intl.NumberFormat(language, { style: 'currency', currency: CURRENCY });
  const writeLine = (text: string, amount: string) => {
    const options = { width: width - AMOUNT_WIDTH };
    if (pdf.y + pdf.heightOfString(text, options) > pdf.page.height - MARGIN) pdf.addPage();
    const { y } = pdf;
    write(money.format(amount as Intl.StringNumericLiteral), { align: 'right', width });
    pdf.y = y;
    write(text, options);
  };

  pdf.fontSize(20).moveDown();
  write(title);
  pdf.fontSize(11).moveDown();
  write(`${texts.customer}: ${customer}`);
  const day = { day: 'numeric', month: 'long', year: 'numeric' } as const;
  const time = { hour: '2-digit', minute: '2-digit', timeZone: 'UTC', timeZoneName: 'short' } as const;
  write(`${texts.date}: ${new Intl.DateTimeFormat(language, { ...day, ...time }).format(date)}`);
  pdf.moveDown();
  for (const { text, amount } of lines) writeLine(text, amount);
  pdf.moveDown().fontSize(14);
  writeLine(texts.total, total);
  pdf.end();
  return written;
}

/** The title of an invoice in its language, such as "Fatura 12". Works for all PDFs made by pdfkit. */
export const titleOfInvoice = (pdf: Buffer): string =>
  /\n\(((?:Fatura|Invoice) \d+)\)\n/.exec(pdf.toString('latin1'))?.[1] ?? 'Fatura';
