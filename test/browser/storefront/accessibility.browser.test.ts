import { expect, test } from 'vitest';
import { expectAccessible, expectNothingCutOff, expectNoTextOverAnother, WIDTHS } from '../browser.ts';
import { ID } from '../fake-id.ts';
import { waitingOrder } from '../fake-orders.ts';
import { describeStorefront } from './describe-storefront.ts';

describeStorefront((shop) => {
  for (const colorScheme of ['light', 'dark'] as const) {
    for (const width of WIDTHS) {
      test(`is accessible in ${colorScheme} at ${width} pixels, without overflow or overlapping text`, async () => {
        shop.fill();
        shop.answers.details.set(ID, waitingOrder());
        const { page, allErrors } = await shop.open({ colorScheme, viewport: { width, height: 900 } });
        await page.locator('#message-stream .row').first().waitFor();
        await expectAccessible(page);
        expect(await page.evaluate<number>('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width);
        await expectNoTextOverAnother(page);
        await expectNothingCutOff(page);
        await page.locator('#message-stream .row').first().click();
        await page.locator('.attempt').getByText('simulated failure: succeeds at attempt 2').waitFor();
        await expectAccessible(page);
        await expectNoTextOverAnother(page);
        expect(allErrors()).toEqual([]);
      });
    }
  }
});
