import { expect } from 'vitest';
import { freePort } from '../../local/services/ports.ts';
import { eventually } from '../harness/eventually.ts';
import { call, type System } from '../harness/system.ts';
import { numberIn } from './browser.ts';
import type { Chromium } from './in-chromium.ts';

/** Number of orders per source that succeed and that become dead letters. */
export const POSITIVE = 50;
export const NEGATIVE = 10;

/** Starts all services of a system and opens the storefront's page. */
export async function openLivePage(chromium: Chromium, system: System) {
  const port = String(await freePort());
  const startStorefront = () => system.startStorefront({ WEB_HTTP_PORT: port });
  const apis = await Promise.all([system.embedSource(0), system.embedSource(1)]);
  await system.embedConsumer();
  const storefront = await startStorefront();
  const opened = await chromium.visit(`http://127.0.0.1:${port}/`);
  const { page } = opened;
  await page.locator('#connection[data-state=live]').waitFor();
  return {
    ...opened,
    storefront,
    /** Starts the storefront again on the same port. */
    startStorefront,
    insertAndRun: async (): Promise<void> => {
      for (const api of apis) {
        await call(api, 'POST', '/v0/insert-data', { positive_inserts: POSITIVE, negative_inserts: NEGATIVE });
        expect((await call(api, 'POST', '/v0/process/run')).status).toBe(202);
      }
    },
    /** Waits until the page shows the same numbers as the destination database, and resolves with them. */
    expectExact: async (): Promise<{ stored: number; dead: number }> => {
      const books = await system.untilBalanced();
      const stored = books.reduce((sum, book) => sum + book.stored, 0);
      const dead = books.reduce((sum, book) => sum + book.dead, 0);
      const [revenue] = await system.endput<{ sum: string }>('select sum(price)::text as sum from orders');
      await eventually(async () => {
        expect(await numberIn(page, '#total-stored')).toBe(stored);
        expect(await numberIn(page, '#total-dead')).toBe(dead);
        expect(await numberIn(page, '#total-waiting')).toBe(0);
        const worth = await page.locator('#total-stored-note').innerText();
        expect(worth.replaceAll(',', '')).toBe(`worth ${Number(revenue?.sum).toFixed(2)}`);
      });
      return { stored, dead };
    },
  };
}
