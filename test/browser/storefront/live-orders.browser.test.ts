import { expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { expectAccessible, numberIn, WITH_MOTION } from '../browser.ts';
import { ID } from '../fake-id.ts';
import { waitingOrder } from '../fake-orders.ts';
import { fakeAttempt, fakeTotals } from '../fake-shop.ts';
import { describeStorefront } from './describe-storefront.ts';

describeStorefront((shop) => {
  test('shows how to load sample orders if there are none, and continues without a reload', async () => {
    shop.feed.totals(fakeTotals());
    const { page, allErrors } = await shop.open(WITH_MOTION);
    await page.getByRole('heading', { name: 'No orders yet' }).waitFor();
    expect(await page.locator('.command code').innerText()).toBe('make sample');
    await expectAccessible(page);
    shop.fill();
    await page.getByRole('heading', { name: 'No orders yet' }).waitFor({ state: 'hidden' });
    await page.getByRole('button', { name: 'White mug' }).first().waitFor();
    expect(await numberIn(page, '#total-stored')).toBe(280);
    expect(allErrors()).toEqual([]);
  });

  test('groups notifications of new orders, and can turn them off', async () => {
    shop.fill();
    const { page } = await shop.open(WITH_MOTION);
    const stored = (times: number) => {
      for (let n = 0; n < times; n += 1)
        shop.feed.attempt('system_1', 'succeeded', () => fakeAttempt({ title: 'Kettle', message_id: `${ID}${n}` }));
    };
    shop.feed.attempt('app', 'succeeded', () => fakeAttempt({ kind: 'mail', title: 'Welcome' }));
    await page.locator('#message-stream .row', { hasText: 'Welcome' }).waitFor();
    expect(await page.locator('.toast').count()).toBe(0);
    stored(1);
    await page.locator('.toast', { hasText: 'New order' }).waitFor();
    stored(500);
    await page.locator('.toast', { hasText: /50[0-9] new orders/ }).waitFor();
    await page.getByRole('button', { name: 'Notifications of new orders' }).click();
    await page.locator('.toast').waitFor({ state: 'detached' });
    await page.reload();
    await page.locator('#connection[data-state=live]').waitFor();
    stored(3);
    await page.locator('#message-stream .row', { hasText: 'Kettle' }).first().waitFor();
    expect(await page.locator('.toast').count()).toBe(0);
  });

  test('pauses the list and counts new attempts', async () => {
    shop.fill();
    const { page } = await shop.open();
    await page.locator('#message-stream .row').nth(2).waitFor();
    await page.getByRole('button', { name: 'Pause the list' }).click();
    for (let n = 0; n < 7; n += 1) shop.feed.attempt('system_1', 'succeeded', () => fakeAttempt({ title: 'Kettle' }));
    await page.getByText('paused, 7 new attempts').waitFor();
    expect(await page.locator('#message-stream .row', { hasText: 'Kettle' }).count()).toBe(0);
    await page.getByRole('button', { name: 'Pause the list' }).click();
    // The list shows all of them afterwards.
    await eventually(async () =>
      expect(await page.locator('#message-stream .row', { hasText: 'Kettle' }).count()).toBe(7),
    );
    await page.getByText('all attempts, newest first').waitFor();
  });

  test('shows the steps of purchases, and why one ended without success', async () => {
    shop.feed.totals(fakeTotals({ stored: 3 }));
    const steps = { step: 'store', step_number: 5, steps: 5, step_attempt: 1, attempt: 5 };
    const soldOut = { ...steps, step: 'reserveStock', step_number: 2, attempt: 2, result: 'out_of_stock' };
    const failed = { ...steps, step: 'takePayment', step_number: 3, step_attempt: 2, attempt: 4 };
    shop.feed.attempt('storefront', 'succeeded', () => fakeAttempt({ ...steps, title: 'Kettle' }));
    shop.feed.attempt('storefront', 'succeeded', () => fakeAttempt({ ...soldOut, title: 'Teapot' }));
    shop.feed.attempt('storefront', 'retrying', () => fakeAttempt({ ...failed, title: 'Mug', outcome: 'retrying' }));
    const { page } = await shop.open();
    const row = (product: string) => page.locator('#message-stream .row', { hasText: product });
    await row('Kettle').getByText('5 steps').waitFor();
    await row('Teapot').getByText('Sold out').waitFor();
    expect(await row('Teapot').getAttribute('data-outcome')).toBe('ended');
    await row('Mug').getByText('Payment 2/5').waitFor();
  });

  test('shows a burst completely, a few attempts at a time', async () => {
    shop.fill();
    const { page } = await shop.open(WITH_MOTION);
    await page.locator('#message-stream .row').nth(2).waitFor();
    for (let n = 0; n < 17; n += 1) shop.feed.attempt('system_1', 'succeeded', () => fakeAttempt({ title: 'Kettle' }));
    await eventually(async () =>
      expect(await page.locator('#message-stream .row', { hasText: 'Kettle' }).count()).toBe(17),
    );
    expect(await page.locator('#messages-note').innerText()).toBe('all attempts, newest first');
  });

  test('resumes the list after an order was closed, and pauses it during keyboard navigation', async () => {
    shop.fill();
    shop.answers.details.set(ID, waitingOrder());
    const { page } = await shop.open();
    const kettles = page.locator('#message-stream .row', { hasText: 'Kettle' });
    let cycle = 0;
    const kettle = () => {
      cycle += 1;
      shop.feed.attempt('system_1', 'succeeded', () => fakeAttempt({ title: 'Kettle', message_id: ID, cycle }));
    };
    for (const close of ['Escape', 'click']) {
      await page.locator('#message-stream .row').first().click();
      await page.getByRole('dialog').getByText('Waiting for a retry').waitFor();
      if (close === 'Escape') await page.keyboard.press('Escape');
      else await page.getByRole('button', { name: 'Close' }).click();
      await page.getByRole('dialog').waitFor({ state: 'hidden' });
      await page.mouse.move(5, 5);
      const before = await kettles.count();
      kettle();
      await eventually(async () => expect(await kettles.count()).toBe(before + 1));
    }
    await page.getByRole('searchbox', { name: 'Search orders' }).focus();
    await page.keyboard.press('Tab');
    await page.keyboard.press('Tab');
    expect(await page.evaluate('document.activeElement.matches("#message-stream .row")')).toBe(true);
    kettle();
    await page.getByText('paused, 1 new attempt').waitFor();
    expect(await kettles.count()).toBe(2);
  });
});
