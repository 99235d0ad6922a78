import { expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { expectAccessible } from '../browser.ts';
import { ID } from '../fake-id.ts';
import { waitingOrder } from '../fake-orders.ts';
import { fakeAttempt, fakeTotals } from '../fake-shop.ts';
import { describeStorefront } from './describe-storefront.ts';

describeStorefront((shop) => {
  test('opens an order from its URL, counts down, updates, and restores the focus', async () => {
    shop.fill();
    shop.answers.details.set(ID, waitingOrder());
    const { page } = await shop.open({}, `/#message=${ID}`);
    const dialog = page.getByRole('dialog');
    await dialog.getByText('Waiting for a retry').waitFor();
    await dialog.getByText(/^in (9|10) min\.$/).waitFor();
    expect(await page.evaluate('document.activeElement.matches("#message-dialog h2")')).toBe(true);
    shop.answers.details.set(ID, waitingOrder({ state: 'dead', reason: 'attempts_exhausted', next_attempt_at: null }));
    shop.feed.attempt('system_1', 'dead', () => fakeAttempt({ message_id: ID, attempt: 2, outcome: 'dead' }));
    await dialog.getByText('Attempts exhausted').waitFor();
    await page.keyboard.press('Escape');
    await dialog.waitFor({ state: 'hidden' });
    // The `close` event fires asynchronously.
    await eventually(async () => expect(await page.evaluate('location.hash')).toBe(''));
    // The focus returns to the same row, even if the list has moved on.
    const row = page.locator('#message-stream .row').first();
    await row.focus();
    await page.evaluate('void (window.chosen = document.activeElement)');
    await page.keyboard.press('Enter');
    await dialog.waitFor();
    await page.keyboard.press('Escape');
    await dialog.waitFor({ state: 'hidden' });
    expect(await page.evaluate('document.activeElement === window.chosen')).toBe(true);
    await row.click();
    await dialog.waitFor();
    await page.goBack();
    await dialog.waitFor({ state: 'hidden' });
  });

  test('says whether the attempt log is unavailable or has expired, and that an order does not exist', async () => {
    shop.feed.totals(fakeTotals({ stored: 1 }));
    const [attempt] = waitingOrder().timeline;
    if (!attempt) throw new Error('no attempt');
    const bare = { ...attempt, at: null, duration_ms: null, info: null, error: null, consumer: null };
    shop.answers.details.set(
      ID,
      waitingOrder({ history: 'unavailable', timeline: [{ ...bare, record: 'unavailable' as const }] }),
    );
    const { page } = await shop.open({}, `/#message=${ID}`);
    await page.getByText('The attempt log is unavailable, so the timeline is incomplete').waitFor();
    await page.getByText('The attempt log is unavailable.').waitFor();
    // The dialog polls.
    shop.answers.details.set(
      ID,
      waitingOrder({ history: 'expired', timeline: [{ ...bare, record: 'expired' as const }] }),
    );
    await page.locator('.attempt').getByText('Expired from the attempt log.').waitFor();
    await expectAccessible(page);
    shop.answers.details.delete(ID);
    await page.reload();
    await page.getByText('No message with this ID was found').waitFor();
  });
});
