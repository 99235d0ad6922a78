import { expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { numberIn, WITH_MOTION } from '../browser.ts';
import { startBusyShop } from '../fake-shop.ts';
import { describeStorefront } from './describe-storefront.ts';

interface Changes {
  frames: number;
  /** Most list rows and cards added within one animation frame. */
  mostRows: number;
  mostCards: number;
}

/** Measures changes per animation frame. It is a string because test files are type-checked without DOM types. */
const NOTE_CHANGES = `
  window.changes = { frames: 0, mostRows: 0, mostCards: 0 };
  let rows = 0;
  let cards = 0;
  const isElement = ({ nodeType }) => nodeType === 1;
  const count = (records) =>
    records.reduce((sum, { addedNodes }) => sum + [...addedNodes].filter(isElement).length, 0);
  const stream = new MutationObserver((records) => (rows += count(records)));
  stream.observe(document.querySelector('#message-stream'), { childList: true });
  const products = new MutationObserver((records) => (cards += count(records)));
  products.observe(document.querySelector('#product-cards'), { childList: true });
  // After a reconnect, the page draws a whole snapshot, which has no limit.
  let hasReconnected = false;
  const connection = document.querySelector('#connection');
  new MutationObserver(() => (hasReconnected ||= connection.dataset.state !== 'live')).observe(connection, { attributes: true });
  const frame = () => {
    if (hasReconnected && rows > 0) [hasReconnected, rows, cards] = [connection.dataset.state !== 'live', 0, 0];
    const { changes } = window;
    if (rows + cards > 0) changes.frames += 1;
    changes.mostRows = Math.max(changes.mostRows, rows);
    changes.mostCards = Math.max(changes.mostCards, cards);
    rows = cards = 0;
    // Like the answer to a poll, each of these redraws the whole page, in addition to the paced updates.
    for (const id of ['order-search', 'product-search']) document.getElementById(id).dispatchEvent(new Event('input'));
    requestAnimationFrame(frame);
  };
  requestAnimationFrame(frame);`;

describeStorefront((shop) => {
  test('limits its work per frame and shows a sample at 20,000 attempts per second', async () => {
    const busy = startBusyShop(shop, 20_000);
    try {
      const { page, allErrors } = await shop.open(WITH_MOTION);
      // The amount of change per frame is limited. The benchmark measures the time it takes.
      await page.evaluate(NOTE_CHANGES);
      await page.getByText(/^showing \d+ of \d[\d,]+ attempts per second$/).waitFor();
      await eventually(async () => expect(await numberIn(page, '#total-stored')).toBeGreaterThan(50_000));
      expect(await page.evaluate<number>('document.querySelectorAll("*").length')).toBeLessThan(2_500);
      expect(await page.locator('#message-stream .row').count()).toBeLessThanOrEqual(40);
      const changes = () => page.evaluate<Changes>('window.changes');
      await page.evaluate('window.changes = { frames: 0, mostRows: 0, mostCards: 0 }');
      await eventually(async () => expect((await changes()).frames).toBeGreaterThan(10));
      const { mostRows, mostCards } = await changes();
      expect(mostRows).toBeGreaterThan(0);
      expect(mostRows).toBeLessThanOrEqual(5);
      expect(mostCards).toBeLessThanOrEqual(48);
      busy.stop();
      // At rest, the page shows the exact numbers.
      await eventually(async () => {
        const sum = (await numberIn(page, '#total-stored')) + (await numberIn(page, '#total-dead'));
        expect(sum).toBe(busy.attempts() - Math.floor(busy.attempts() / 10) + Math.floor(busy.attempts() / 100));
      });
      expect(allErrors()).toEqual([]);
    } finally {
      busy.stop();
    }
  });
});
