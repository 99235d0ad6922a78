import { afterEach, beforeEach, expect, test } from 'vitest';
import { expectAccessible } from '../browser/browser.ts';
import { describeInChromium } from '../browser/in-chromium.ts';
import { NEGATIVE, openLivePage, POSITIVE } from '../browser/live-page.ts';
import { eventually } from '../harness/eventually.ts';
import { createSharedSystem } from '../harness/system.ts';

describeInChromium('with a system behind it, the page', (chromium) => {
  let system: Awaited<ReturnType<typeof createSharedSystem>>;
  beforeEach(async () => {
    system = await createSharedSystem({ sources: 2, env: { RETRY_DELAYS: '500ms' } });
  });
  afterEach(async () => {
    await chromium.closePages();
    await system.stop();
  });

  test('shows new orders and exact totals without a reload', async () => {
    const { page, allErrors, insertAndRun, expectExact } = await openLivePage(chromium, system);
    await page.getByRole('heading', { name: 'No orders yet' }).waitFor();
    await page.evaluate('window.wasNotReloaded = true');
    await insertAndRun();
    await page.locator('#message-stream .row[data-outcome=retrying]').first().waitFor();
    expect(await expectExact()).toEqual({ stored: POSITIVE * 2, dead: NEGATIVE * 2 });

    // A dead letter shows its reason in the list, and in its timeline each of its five attempts.
    const dead = page.locator('#message-stream .row[data-outcome=dead]').first();
    await dead.getByText('Attempts exhausted').waitFor();
    await dead.click();
    const dialog = page.getByRole('dialog');
    await dialog.getByText('Attempts exhausted').waitFor();
    await eventually(async () => {
      const attempts = dialog.locator('.attempt[data-record=recorded]');
      expect(await attempts.count()).toBe(5);
      expect(await attempts.locator('.error').allInnerTexts()).toEqual(
        [1, 2, 3, 4, 5].map(() => expect.stringContaining('simulated failure') as string),
      );
      expect(
        await page.evaluate(
          '[...document.querySelectorAll(".attempt[data-record=recorded]")].map((row) => row.dataset.outcome)',
        ),
      ).toEqual([...['retrying', 'retrying', 'retrying', 'retrying'], 'dead']);
    });
    await expectAccessible(page);
    await page.keyboard.press('Escape');

    // The products are taken from the stored orders.
    const [best] = await system.endput<{ product: string; orders: number }>(
      'select product, count(*)::int as orders from orders group by product order by orders desc, product limit 1',
    );
    await page.getByRole('searchbox', { name: 'Search products' }).fill(best?.product ?? '');
    await page
      .locator('.card', { hasText: best?.product ?? '' })
      .filter({ hasText: new RegExp(`\\b${best?.orders ?? 0} orders?`) })
      .first()
      .waitFor();
    expect(await page.evaluate('window.wasNotReloaded')).toBe(true);
    expect(allErrors()).toEqual([]);
  });
});
