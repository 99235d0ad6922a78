import { expect, onTestFinished, test } from 'vitest';
import { OPERATOR } from '../harness/secret.ts';
import { startWaits } from '../jobs/waits.fixture.ts';
import { expectAccessible } from './browser.ts';
import { logIn } from './desk/parts-of-the-desk.ts';
import { describeInChromium } from './in-chromium.ts';

describeInChromium('a dead letter that holds a wait', (chromium) => {
  test('leads to its waiter, whose wait an operator ends', async () => {
    const { url, sendBatch, until, continued } = await startWaits();
    onTestFinished(() => chromium.closePages());
    const { message_id: id } = await sendBatch('block');
    const { page } = await chromium.visit(`${url}/desk`);
    await logIn(page, OPERATOR.name, OPERATOR.password);
    await page.getByText('Holds a wait').click();
    const dialog = page.getByRole('dialog');
    await dialog.getByText('This dead letter holds a wait').waitFor();
    await dialog
      .getByRole('link', { name: id.slice(-8) })
      .first()
      .click();
    await dialog.getByText('1 of 3 ended').waitFor();
    await dialog.getByText('Has not arrived · key invoice-7').waitFor();
    await dialog.getByRole('button', { name: 'Cancel message' }).waitFor();
    await expectAccessible(page);
    await dialog.getByRole('button', { name: 'End the wait' }).click();
    await page.getByRole('dialog', { name: 'End this wait?' }).getByRole('button', { name: 'End the wait' }).click();
    await until(`messages/${id}`, { state: 'stored' });
    expect(continued).toMatchObject([{ timedOut: true }]);
  });
});
