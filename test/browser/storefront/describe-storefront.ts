import { afterEach, beforeEach } from 'vitest';
import { bestSellers } from '../../../plugins/orders/web/products.ts';
import { describeInChromium, type Chromium, type Visits } from '../in-chromium.ts';
import { ID } from '../fake-id.ts';
import { fakeAttempt, fakeProduct, fakeTotals } from '../fake-shop.ts';
import { startMadeUpStorefront, type MadeUpStorefront } from '../fake-storefront.ts';

/** The fake storefront of the current test. It starts empty. */
export interface StorefrontOfTest extends MadeUpStorefront, Visits {
  /** Adds some activity of every kind. */
  fill: () => void;
  /** Starts a new, empty storefront on the same port after a stop. */
  startAgain: (options?: { maxClients?: number; hasSockets?: boolean }) => Promise<void>;
}

/** Describes tests of the storefront's page, each with its own fake storefront. */
export function describeStorefront(tests: (shop: StorefrontOfTest, chromium: Chromium) => void): void {
  describeInChromium('the page', (chromium) => {
    let running: MadeUpStorefront;

    beforeEach(async () => {
      running = await startMadeUpStorefront();
      running.feed.connection('endput', 'up', Date.now());
      running.feed.connection('broker', 'up', Date.now());
    });
    afterEach(async () => {
      await chromium.closePages();
      await running.stop();
    });

    const visit: StorefrontOfTest['visit'] = (options, path = '/') => chromium.visit(`${running.url}${path}`, options);
    const shop: StorefrontOfTest = {
      get url() {
        return running.url;
      },
      get port() {
        return running.port;
      },
      get feed() {
        return running.feed;
      },
      get answers() {
        return running.answers;
      },
      get overview() {
        return running.overview;
      },
      stop: () => running.stop(),
      async startAgain(options) {
        running = await startMadeUpStorefront({ ...options, port: running.port });
      },
      fill() {
        const { feed } = running;
        feed.totals(fakeTotals({ stored: 280, dead: 3, waiting: 2, revenue: '71234.50' }));
        feed.lists(bestSellers([fakeProduct('White mug', 9), fakeProduct('Oak desk', 3)], 2));
        for (const [attempt, outcome] of (['dead', 'retrying', 'succeeded'] as const).entries())
          feed.attempt('system_1', outcome, () => fakeAttempt({ outcome, message_id: ID, attempt: attempt + 1 }));
      },
      visit,
      async open(options, path) {
        const opened = await visit(options, path);
        await opened.page.locator('#connection[data-state=live]').waitFor();
        return opened;
      },
    };
    tests(shop, chromium);
  });
}
