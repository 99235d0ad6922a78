import { expect, test } from 'vitest';
import { bestSellers } from '../../../plugins/orders/web/products.ts';
import { eventually } from '../../harness/eventually.ts';
import { expectAccessible } from '../browser.ts';
import { HOSTILE } from '../hostile-names.ts';
import { ID } from '../fake-id.ts';
import { storedOrder } from '../fake-orders.ts';
import { fakeProduct, fakeTotals } from '../fake-shop.ts';
import { describeStorefront } from './describe-storefront.ts';

describeStorefront((shop) => {
  test('searches products and orders, and returns to the live list', async () => {
    shop.fill();
    shop.answers.products = [fakeProduct('Rare vase', 1)];
    shop.answers.orders = [storedOrder('Rare vase', { message_id: ID })];
    const { page, allErrors } = await shop.open();
    await page.getByRole('searchbox', { name: 'Search products' }).fill('vase');
    await page.getByText('1 product found').waitFor();
    await page.getByRole('button', { name: 'Rare vase' }).click();
    await page.getByText('1 order found').waitFor();
    await expectAccessible(page);
    const orders = page.getByRole('searchbox', { name: 'Search orders' });
    await orders.fill('system_2#7');
    await page.locator('#order-found').getByText('3/5', { exact: true }).waitFor();
    await orders.fill('nothing');
    await page.getByText('No stored orders match “nothing”.').waitFor();
    await orders.press('Escape');
    await page.locator('#message-stream .row').first().waitFor();
    shop.answers.products = Array.from({ length: 49 }, (_, index) => fakeProduct(`Vase ${index}`, 1));
    await page.getByRole('searchbox', { name: 'Search products' }).fill('vase ');
    await page.getByText('There are more matches. Type more of the name to narrow them down.').waitFor();
    await page.getByRole('searchbox', { name: 'Search products' }).fill('');
    await page.getByRole('button', { name: 'Oak desk' }).waitFor();
    expect(allErrors()).toEqual([]);
  });

  test('shows only the orders of the selected product, whatever its name', async () => {
    const names = ['Product 228', 'Product 2280', 'Lamp#5', ...HOSTILE];
    shop.feed.totals(fakeTotals({ stored: names.length }));
    shop.feed.lists(
      bestSellers(
        names.map((name) => fakeProduct(name, 1)),
        names.length,
      ),
    );
    shop.answers.orders = names.map((name) => storedOrder(name));
    const { page, allErrors } = await shop.open();
    const cards = page.locator('#product-cards .entry-name');
    await cards.nth(names.length - 1).waitFor();
    for (const [index, name] of names.entries()) {
      await cards.nth(index).click();
      const found = page.locator('#order-found .row');
      await page.locator('#orders-state', { hasText: '1 order found' }).waitFor();
      expect(await found.count()).toBe(1);
      expect(await found.locator('.row-title').textContent()).toBe(name);
      await page.getByRole('searchbox', { name: 'Search orders' }).press('Escape');
      await page.locator('#order-results').waitFor({ state: 'hidden' });
    }
    // On a phone the list is far below the products. It scrolls into view, with the filter above it.
    await page.setViewportSize({ width: 390, height: 800 });
    await cards.first().click();
    await eventually(async () =>
      expect(
        await page.evaluate<number>(`document.querySelector('#messages').getBoundingClientRect().top`),
      ).toBeLessThan(400),
    );
    await page.getByRole('button', { name: 'Remove filter “Product 228”' }).click();
    await page.locator('#order-results').waitFor({ state: 'hidden' });
    // Typing replaces the selected product with a text search.
    await cards.first().click();
    shop.answers.leftOut = ['older_orders'];
    await page.getByRole('searchbox', { name: 'Search orders' }).fill('Product 228');
    await page.getByText('Only the latest orders of popular products are listed.').waitFor();
    await eventually(async () => expect(await page.locator('#order-found .row').count()).toBe(2));
    await expectAccessible(page);
    expect(allErrors()).toEqual([]);
  });
});
