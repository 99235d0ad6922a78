import { expect, test } from 'vitest';
import { expectAccessible, expectNothingCutOff, WIDTHS } from '../browser.ts';
import { describeDesk } from './describe-desk.ts';
import { fillLogin, group, loggedIn, operation, rows } from './parts-of-the-desk.ts';

describeDesk((desk) => {
  for (const colorScheme of ['light', 'dark'] as const) {
    for (const width of WIDTHS) {
      test(`is accessible in ${colorScheme} at ${width} pixels with all its dialogs, without horizontal overflow`, async () => {
        const { page, allErrors } = await desk.open({ colorScheme, viewport: { width, height: 900 } });
        const check = async (what: string) => {
          await expectAccessible(page);
          expect(await page.evaluate<number>('document.documentElement.scrollWidth'), what).toBeLessThanOrEqual(width);
          const overflowing = await page.evaluate<string[]>(
            `[...document.querySelectorAll('dialog[open] .dialog-body, .list, .book')]
              .filter((box) => box.scrollWidth > box.clientWidth + 1).map((box) => box.className)`,
          );
          expect([what, overflowing]).toEqual([what, []]);
        };
        await rows(page).nth(40).waitFor();
        await check('logged out');
        await expectNothingCutOff(page);
        await page.locator('#who').getByRole('button', { name: 'Log in' }).click();
        await check('the login');
        await fillLogin(page, 'ana', 'right');
        await page.locator('#who').getByText('ana').waitFor();
        await page.getByRole('checkbox', { name: 'Select all listed' }).check();
        await check('a selection');
        await page.locator('#letter-actions').getByRole('button', { name: 'Redrive' }).click();
        await page.getByText('will be redriven').waitFor();
        await check('the redrive');
        await page.getByRole('button', { name: 'Redrive 50' }).click();
        await operation(page).getByText('Stopped by canary').waitFor();
        await check('the operation');
        await group(page, 'invalid order').getByRole('button', { name: 'invalid order' }).first().click();
        await page.locator('#filter-chips .chip').waitFor();
        await rows(page).first().locator('.letter-row').click();
        const letter = page.getByRole('dialog', { name: 'Dead letter' });
        await letter.getByText('Body', { exact: true }).click();
        await letter.getByText('Headers', { exact: true }).click();
        await check('the letter');
        await letter.getByRole('button', { name: 'Edit and redrive' }).click();
        await page.getByLabel('Full message').fill('{');
        await page.getByRole('button', { name: 'Save and redrive' }).click();
        await page.getByText('The message must be a JSON object.').waitFor();
        await check('the edit');
        expect(allErrors()).toEqual([]);
      });
    }
  }

  test('restores the focus when dialogs close, also if they are nested', async () => {
    const { page } = await desk.open();
    await loggedIn(page);
    const first = rows(page).first().locator('.letter-row');
    await first.focus();
    await page.keyboard.press('Enter');
    const letter = page.getByRole('dialog', { name: 'Dead letter' });
    const discard = letter.getByRole('button', { name: 'Discard' });
    await discard.focus();
    await page.keyboard.press('Enter');
    await page.getByRole('dialog', { name: 'Discard dead letters' }).waitFor();
    await page.keyboard.press('Escape');
    await letter.waitFor();
    expect(await page.evaluate('document.activeElement.textContent.trim()')).toBe('Discard');
    await page.keyboard.press('Escape');
    await letter.waitFor({ state: 'hidden' });
    expect(await page.evaluate('document.activeElement === document.querySelector(".letter-row")')).toBe(true);
    await first.click();
    await letter.waitFor();
    await page.goBack();
    await letter.waitFor({ state: 'hidden' });
  });
});
