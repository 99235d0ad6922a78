import type { Page } from 'playwright-core';
import { expect, onTestFinished, test } from 'vitest';
import { expectAccessible, expectNoTextOverAnother } from './browser.ts';
import { describeInChromium } from './in-chromium.ts';
import { eventually } from '../harness/eventually.ts';
import { startPaymentProvider } from '../harness/payment-provider.ts';
import { createSharedSystem } from '../harness/system.ts';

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
  test('when two customers buy the last piece at the same moment, one gets it and the other is notified and not charged', async () => {
    const [system, provider] = await Promise.all([createSharedSystem(), startPaymentProvider()]);
    onTestFinished(async () => {
      await chromium.closePages();
      await provider.stop();
      await system.stop();
    });
    await system.startConsumer({ PAYMENT_URL: provider.url });
    const { url } = await system.embedStorefront();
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
    expect(await provider.payments()).toHaveLength(1);
    const loser = statuses[0] === 'paid' ? rui : ana;
    const winner = statuses[0] === 'paid' ? ana : rui;
    await loser.page.locator('.my-order', { hasText: /You were not charged|Nada foi cobrado/ }).waitFor();
    await winner.page
      .locator('#catalogue')
      .getByText(/Sold out|Esgotado/)
      .waitFor();
    const saving = winner.page.waitForEvent('download');
    await winner.page.getByRole('button', { name: /^(Invoice|Fatura)/ }).click();
    expect((await saving).suggestedFilename()).toMatch(/^(Invoice|Fatura) 1\.pdf$/);
    for (const { page, errors } of [ana, rui]) {
      await expectAccessible(page);
      await expectNoTextOverAnother(page);
      expect(errors()).toEqual([]);
    }
  });
});
