import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { expectAccessible, expectNoTextOverAnother } from './browser.ts';
import { describeInChromium } from './in-chromium.ts';
import { eventually } from '../harness/eventually.ts';
import { type RunningShop, startShop } from '../harness/shop.ts';

const LAST_PIECE = 'Bule de porcelana';

/** Creates an account in the dialog that a button opens. */
async function signUp(page: Page, name: string, [ask, change, done]: [ask: string, change: string, done: string]) {
  await page.getByRole('button', { name: ask }).first().click();
  await page.getByRole('button', { name: change }).click();
  await page.getByRole('dialog', { name: done }).waitFor();
  await page.locator('[name=name]').fill(`${name} é`);
  await page.locator('[name=password]').fill('a long password');
  await page.getByRole('button', { name: done, exact: true }).click();
  await page.locator('[name=name][aria-invalid]').fill(name);
  await expectAccessible(page);
  await page.getByRole('button', { name: done, exact: true }).click();
  await page.locator('.who-name', { hasText: name }).waitFor();
}

describeInChromium('the shop', (chromium) => {
  let shop: RunningShop;
  beforeAll(async () => {
    shop = await startShop();
  });
  afterEach(() => chromium.closePages());
  afterAll(() => shop.stop());

  /** Opens the shop as a new customer. */
  async function visitAs(name: string) {
    const { page } = await chromium.visit(`${shop.storefront.url}/shop`);
    const signedUp = page.waitForResponse((answer) => answer.url().endsWith('/sign-up') && answer.ok());
    await signUp(page, name, ['Log in', 'New here?', 'Create account']);
    const { token } = (await (await signedUp).json()) as { token: string };
    return { page, token };
  }

  test('when two customers buy the last piece at the same moment, one gets it and the other is notified and not charged', async () => {
    const { url } = shop.storefront;
    const earlierPayments = (await shop.provider.payments()).length;
    const ana = await chromium.visit(`${url}/shop`);
    const phone = { locale: 'pt-BR', colorScheme: 'dark', viewport: { width: 390, height: 844 } } as const;
    const rui = await chromium.visit(`${url}/shop`, phone);
    await signUp(ana.page, 'ana', ['Log in', 'New here?', 'Create account']);
    await signUp(rui.page, 'rui', ['Entrar', 'É novo aqui?', 'Criar conta']);

    await ana.page.getByRole('button', { name: `Add to cart: ${LAST_PIECE}` }).click();
    await rui.page.getByRole('button', { name: `Adicionar ao carrinho: ${LAST_PIECE}` }).click();
    const ordering = [
      ana.page.getByRole('button', { name: 'Order and pay' }),
      rui.page.getByRole('button', { name: 'Comprar e pagar' }),
    ];
    await Promise.all(ordering.map((button) => button.waitFor()));
    for (const { page } of [ana, rui]) {
      await expectAccessible(page);
      await expectNoTextOverAnother(page);
    }
    await Promise.all(ordering.map((button) => button.click()));

    const statuses = await eventually(async () => {
      const shown = await Promise.all(
        [ana, rui].map(({ page }) => page.locator('.my-order').getAttribute('data-status', { timeout: 1_000 })),
      );
      expect([...shown].sort()).toEqual(['out_of_stock', 'paid']);
      return shown;
    });
    expect(await shop.provider.payments()).toHaveLength(earlierPayments + 1);
    const loser = statuses[0] === 'paid' ? rui : ana;
    const winner = statuses[0] === 'paid' ? ana : rui;
    await loser.page.locator('.my-order', { hasText: /You were not charged|Nada foi cobrado/ }).waitFor();
    await winner.page
      .locator('#catalogue')
      .getByText(/Sold out|Esgotado/)
      .waitFor();
    const saving = winner.page.waitForEvent('download');
    await winner.page.getByRole('button', { name: /^(Invoice|Fatura)/ }).click();
    expect((await saving).suggestedFilename()).toMatch(/^(Invoice|Fatura) \d+\.pdf$/);
    for (const { page, errors } of [ana, rui]) {
      await expectAccessible(page);
      await expectNoTextOverAnother(page);
      expect(errors()).toEqual([]);
    }
  });

  test('refuses a quantity that it cannot sell, says why, and only orders what the cart shows', async () => {
    await shop.restock(997);
    const { page } = await visitAs('ida');
    await page.getByRole('button', { name: 'Add to cart: Caneca branca' }).click();
    const quantity = page.getByLabel('Quantity of Caneca branca');
    const pay = page.getByRole('button', { name: 'Order and pay' });
    for (const [typed, why] of [
      ['2000', 'Only 997 left.'],
      ['1.5', 'Enter a whole number'],
      ['', 'Enter a whole number'],
    ] as const) {
      await quantity.fill(typed);
      await pay.click();
      await page.getByRole('alert').getByText('Nothing was ordered').waitFor();
      await page.locator('#basket').getByText(why).waitFor();
      expect(await quantity.inputValue()).toBe(typed);
    }
    await expectAccessible(page);
    await expectNoTextOverAnother(page);
    await quantity.fill('3');
    await pay.click();
    await page.locator('.my-order', { hasText: /Paid\s+R\$29\.70/ }).waitFor();
    expect(await shop.stock()).toBe(994);
  });

  test('shows more than 20 orders on request', async () => {
    const { page, token } = await visitAs('eva');
    // Nothing is in stock, so these orders end quickly.
    await shop.restock(0);
    await Promise.all(Array.from({ length: 21 }, () => shop.buy(1, token)));
    await page.reload();
    const older = page.getByRole('button', { name: 'Show older orders' });
    await older.waitFor();
    expect(await page.locator('.my-order').count()).toBe(20);
    await older.click();
    await older.waitFor({ state: 'hidden' });
    expect(await page.locator('.my-order').count()).toBe(21);
  });

  test('remembers that a failed order was canceled, and does so at its redrive', async () => {
    await shop.restock(5);
    const { page, token } = await visitAs('leo');
    const id = await shop.failToBuy(1, token);
    await page.reload();
    const cancel = page.getByRole('button', { name: 'Cancel order' });
    await cancel.click();
    await cancel.waitFor({ state: 'hidden' });
    await page.reload();
    await page.getByText('You asked to cancel this order. We will do so once the problem is solved').waitFor();
    expect(await cancel.count()).toBe(0);
    await shop.operate('redrive', id);
    await page.reload();
    await page.locator('.my-order', { hasText: /Canceled\s+You were not charged/ }).waitFor();
  });

  test('does not claim that a discarded order was not charged, and offers its goods again', async () => {
    await shop.restock(5);
    const { page, token } = await visitAs('lia');
    await shop.operate('discard', await shop.failToBuy(2, token));
    await page.reload();
    await page.getByText('If you were charged, ask us for a refund.').waitFor();
    await page.locator('.card', { hasText: 'Caneca branca' }).getByText('5 left').waitFor();
  });
});
