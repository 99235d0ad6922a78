import { afterEach, beforeEach, expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { createPrivateSystem, type PrivateSystem } from '../../harness/private-system.ts';
import { describeInChromium } from '../in-chromium.ts';
import { NEGATIVE, openLivePage, POSITIVE } from '../live-page.ts';

describeInChromium('during outages of a real system, the page', (chromium) => {
  let system: PrivateSystem;
  beforeEach(async () => {
    system = await createPrivateSystem({ RETRY_DELAYS: '500ms' });
  });
  afterEach(async () => {
    await chromium.closePages();
    await system.stop();
  });

  test('recovers with exact totals after the storefront was killed under load', async () => {
    const live = await openLivePage(chromium, system);
    const { page, errors, insertAndRun, expectExact } = live;
    await insertAndRun();
    await page.locator('#message-stream .row').first().waitFor();
    await live.storefront.kill();
    await page.locator('.notice', { hasText: 'Connection to the storefront lost' }).waitFor();
    await system.untilBalanced();
    await live.startStorefront();
    await page.locator('#connection[data-state=live]').waitFor();
    await page.locator('.notice', { hasText: 'Reconnected after' }).waitFor();
    expect(await expectExact()).toEqual({ stored: POSITIVE * 2, dead: NEGATIVE * 2 });
    expect(errors()).toEqual([]);
  });

  test('continues without the attempt log, and says that the history is unavailable', async () => {
    const { page, errors, insertAndRun, expectExact } = await openLivePage(chromium, system);
    await system.servers.attemptLog.stop();
    await insertAndRun();
    await expectExact();
    const [letter] = await system.endput<{ message_id: string }>(
      "select message_id from messages where state = 'dead' limit 1",
    );
    await page.evaluate(`location.hash = '#message=${letter?.message_id ?? ''}'`);
    await page.getByText('The attempt log is unavailable, so the timeline is incomplete').waitFor();
    await page.getByRole('dialog').getByText('Attempts exhausted').waitFor();
    await system.servers.attemptLog.start();
    await eventually(async () => {
      expect(await page.locator('.attempt[data-record=recorded]').count()).toBe(5);
    });
    expect(errors()).toEqual([]);
  });

  test('shows an outage of the destination database, and recovers', async () => {
    const { page, errors, insertAndRun, expectExact } = await openLivePage(chromium, system);
    await insertAndRun();
    await expectExact();
    await system.servers.endput.stop();
    await page.locator('.notice', { hasText: 'The destination database has been unavailable since' }).waitFor();
    await page.getByRole('searchbox', { name: 'Search products' }).fill('product');
    await page.getByText(/^Search failed: The destination database is unavailable/).waitFor();
    await system.servers.endput.start();
    await page
      .locator('.notice', { hasText: 'The destination database has been unavailable since' })
      .waitFor({ state: 'detached' });
    await insertAndRun();
    expect(await expectExact()).toEqual({ stored: POSITIVE * 4, dead: NEGATIVE * 4 });
    expect(errors()).toEqual([]);
  });
});
