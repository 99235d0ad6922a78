import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { expectAccessible, loadsDespite, numberIn } from '../browser.ts';
import { fakeTotals } from '../fake-shop.ts';
import { describeStorefront } from './describe-storefront.ts';

const noticeOf = (page: Page, words: RegExp) =>
  page.locator('.notice').filter({ has: page.locator('p', { hasText: words }) });

/** The button disappears if the page reconnects automatically before the click. */
const tryNow = (page: Page) =>
  page
    .getByRole('button', { name: 'Try now' })
    .click({ timeout: 5_000 })
    .catch(() => undefined);

const SUMMARY = /^Reconnected after .* In the meantime: 20 orders stored, 1 dead letter\./;

describeStorefront((shop, chromium) => {
  test('shows outages of the destination database and of the broker', async () => {
    shop.fill();
    const { page } = await shop.open();
    shop.feed.connection('endput', 'away', Date.now());
    await noticeOf(page, /^The destination database has been unavailable since/).waitFor();
    shop.feed.connection('broker', 'away', Date.now());
    await noticeOf(page, /^The message broker has been unavailable since/).waitFor();
    await expectAccessible(page);
    expect(await numberIn(page, '#total-stored')).toBe(280);
    shop.feed.connection('endput', 'up', Date.now());
    shop.feed.connection('broker', 'up', Date.now());
    await noticeOf(page, /has been unavailable/)
      .first()
      .waitFor({ state: 'hidden' });
  });

  test('reconnects after a lost connection and summarizes what it missed', async () => {
    shop.fill();
    const { page, errors } = await shop.open();
    await eventually(async () => expect(await numberIn(page, '#total-stored')).toBe(280));
    await shop.stop();
    await noticeOf(page, /^Connection to the storefront lost/).waitFor();
    await page.getByText(/Trying again in \d+ s/).waitFor();
    await expectAccessible(page);
    await shop.startAgain();
    shop.feed.connection('endput', 'up', Date.now());
    shop.feed.totals(fakeTotals({ stored: 300, dead: 4 }));
    // The summary disappears after a while, so we watch for it during the click.
    await Promise.all([noticeOf(page, SUMMARY).waitFor(), tryNow(page)]);
    await eventually(async () => expect(await numberIn(page, '#total-stored')).toBe(300));
    expect(await numberIn(page, '#total-dead')).toBe(4);
    expect(errors()).toEqual([]);
  });

  test('reports the gap if it polls a restarted server before that has totals', async () => {
    shop.fill();
    const { page } = await shop.open();
    await eventually(async () => expect(await numberIn(page, '#total-stored')).toBe(280));
    await shop.stop();
    await shop.startAgain({ hasSockets: false });
    await Promise.all([page.waitForResponse((one) => one.url().includes('/ws/frames') && one.ok()), tryNow(page)]);
    shop.feed.totals(fakeTotals({ stored: 300, dead: 4 }));
    expect(await noticeOf(page, /^Reconnected/).textContent()).toMatch(/In the meantime: 20 orders stored/);
  });

  test('says that the feed is unreachable from the start, and recovers', async () => {
    await shop.stop();
    await shop.startAgain({ maxClients: 0 });
    const { page, errors } = await shop.visit();
    const notice = noticeOf(page, /^The live feed is unreachable/);
    await notice.getByText(/Trying again in \d+ s/).waitFor();
    await expectAccessible(page);
    await shop.stop();
    await shop.startAgain();
    shop.fill();
    await tryNow(page);
    await notice.waitFor({ state: 'detached' });
    await eventually(async () => expect(await numberIn(page, '#total-stored')).toBe(280));
    await page.locator('#flow[aria-busy=false]').waitFor();
    expect(await noticeOf(page, /Reconnected/).count()).toBe(0);
    expect(errors()).toEqual([]);
  });

  test('reloads itself if a module fails to load', async () => {
    shop.fill();
    const context = await chromium.newContext();
    try {
      const page = await context.newPage();
      // The script of the shop does not import this module. Otherwise, it would ask for it once more.
      expect(await loadsDespite(page, `${shop.url}/`, '**/live/overview.js')).toBe(2);
    } finally {
      await context.close();
    }
  });
});
