// Order lines as messages, and faults to plant in them.
import { existsSync, readFileSync } from 'node:fs';
import { parse } from 'csv-parse/sync';

export interface Line {
  key: string;
  tenant: string;
  body: {
    invoice: string;
    code: string;
    name: string;
    quantity: number | string;
    time: string;
    price: number;
    customer: { id?: number; country: string };
  };
}

export function seededRandom(seed: number) {
  let state = (seed * 7_919 + 104_729) % 2_147_483_647;
  return () => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647;
}

/** Part of the data set Online Retail (Chen 2015, UCI Machine Learning Repository, CC BY 4.0), if it lies beside the repository. */
const REAL = new URL('../../../shared/data/online_retail_first4days.csv', import.meta.url);
export const HAS_REAL_LINES = existsSync(REAL);

/** Like the real ones, the lines of an invoice follow each other, and share a customer and a time. */
function madeUpRows(random: () => number): string[][] {
  const rows: string[][] = [];
  for (let invoice = 0; rows.length < 10_000; invoice += 1) {
    const country = invoice % 25 === 0 ? 'Germany' : invoice % 25 === 12 ? 'France' : 'United Kingdom';
    const customer = random() < 0.15 ? '' : String(12_000 + Math.floor(random() * 400));
    const time = new Date(Date.UTC(2026, 0, 1, 0, invoice * 7)).toISOString();
    for (let lines = 1 + Math.floor(random() * 30); lines > 0; lines -= 1) {
      const code = Math.floor(random() ** 2 * 1_500);
      const quantity = random() < 0.015 ? -1 - Math.floor(random() * 20) : Math.ceil(random() ** -1.1);
      const name = `Article ${code}${code % 60 === 7 ? ', large' : ''}`;
      rows.push([invoice, code, name, quantity, time, ((code * 37) % 900) / 100, customer, country].map(String));
    }
  }
  return rows;
}

export function orderLines(random: () => number, isMadeUp = !HAS_REAL_LINES): Line[] {
  const pick = (all: string[]) => all[Math.floor(random() * all.length)] ?? '';
  const rows: string[][] = isMadeUp ? madeUpRows(random) : parse(readFileSync(REAL), { from: 2 });
  return rows.map(([invoice = '', code = '', name = '', quantity, time = '', price, id, country = '']) => ({
    key: pick(['order.placed', 'order.placed', 'order.paid', 'order.refunded']),
    tenant: pick(['acme', 'globex', 'initech', 'umbrella']),
    body: {
      ...{ invoice, code, name, quantity: Number(quantity), time, price: Number(price) },
      customer: { ...(id && { id: Number(id) }), country },
    },
  }));
}

/** Returns an invoice with at least 25 lines, which is not among the first. */
export function longInvoiceIn(lines: readonly Line[]): string {
  const first = lines.find(({ body }, n) => n > 1_000 && body.invoice === lines[n + 24]?.body.invoice);
  return first?.body.invoice ?? '';
}

export type Fault = (line: Line) => boolean;

export const FAULTS = {
  country: ({ body }) => body.customer.country === 'Germany',
  otherCountry: ({ body }) => body.customer.country === 'France',
  negative: ({ body }) => Number(body.quantity) < 0,
  missing: ({ body }) => body.customer.id === undefined,
  large: ({ body }) => Number(body.quantity) >= 48,
  tenantAndKey: ({ tenant, key }) => tenant === 'acme' && key === 'order.refunded',
  tenantAndLimit: ({ tenant, body }) => tenant === 'globex' && body.price > 7.3,
  comma: ({ body }) => body.name.includes(','),
} satisfies Record<string, Fault>;
