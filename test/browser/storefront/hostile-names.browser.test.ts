import { expect, test } from 'vitest';
import { bestSellers } from '../../../plugins/orders/web/products.ts';
import { expectAccessible, expectNoneHigher, expectNothingOver } from '../browser.ts';
import { HOSTILE } from '../hostile-names.ts';
import { ID } from '../fake-id.ts';
import { waitingOrder } from '../fake-orders.ts';
import { fakeAttempt, fakeProduct, fakeTotals } from '../fake-shop.ts';
import { describeStorefront } from './describe-storefront.ts';

describeStorefront((shop) => {
  test('shows any name as plain text without breaking the layout', async () => {
    shop.feed.totals(fakeTotals({ stored: HOSTILE.length }));
    shop.feed.lists(
      bestSellers(
        HOSTILE.map((name, index) => fakeProduct(name, 9 - index)),
        HOSTILE.length,
      ),
    );
    for (const product of HOSTILE) {
      const source = product.slice(0, 60);
      shop.feed.attempt(source, 'dead', () =>
        fakeAttempt({
          title: product,
          source,
          price: product.slice(0, 40),
          outcome: 'dead',
          reason: product.slice(0, 200),
        }),
      );
    }
    const [longest = ''] = [...HOSTILE].sort((a, b) => b.length - a.length);
    shop.answers.details.set(
      ID,
      waitingOrder({
        order: { source_id: 1, product: longest, price: '<b>1</b>', created_at: '' },
        error: { kind: '<i>', message: HOSTILE.join(' ') },
        source: HOSTILE[2] ?? '',
      }),
    );
    for (const [width, colorScheme] of [
      [390, 'light'],
      [1440, 'dark'],
    ] as const) {
      const { page, allErrors, close } = await shop.open({ colorScheme, viewport: { width, height: 900 } });
      page.on('dialog', () => expect.unreachable('a name was executed'));
      await page.locator('#message-stream .row').nth(4).waitFor();
      await page.locator('.entry-name').nth(4).waitFor();
      const names = await page.locator('.entry-name').allInnerTexts();
      expect(names).toContain(HOSTILE[0]);
      expect(names).toContain(HOSTILE[4]);
      // Each name has its own text direction.
      const directions = await page.evaluate<[string, string][]>(
        `[...document.querySelectorAll('.entry-name bdi')].map((name) => [name.textContent, getComputedStyle(name).direction])`,
      );
      for (const [name, direction] of directions)
        expect([name, direction]).toEqual([name, name === HOSTILE[2] ? 'rtl' : 'ltr']);
      expect(directions).toHaveLength(HOSTILE.length);
      expect(await page.locator('main img, main script, main b, main i[class=""] b').count()).toBe(0);
      await page.evaluate(`location.hash = '#message=${ID}'`);
      await page.locator('.message-title').waitFor();
      expect((await page.locator('.message-title').innerText()).length).toBe(10_000);
      await expectNothingOver(page, ['html', '#message-dialog .dialog-body', '#message-stream']);
      await expectNoneHigher(page, '.card', 160);
      await expectAccessible(page);
      expect(allErrors()).toEqual([]);
      await close();
    }
  });
});
