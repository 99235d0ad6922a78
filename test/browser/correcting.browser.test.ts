import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { startTeams, type TeamDesk } from '../../desk/teams/teams.fixture.ts';
import { eventually } from '../harness/eventually.ts';
import { OPERATOR } from '../harness/secret.ts';
import { expectAccessible, expectNothingCutOff } from './browser.ts';
import { fillLogin } from './desk/parts-of-the-desk.ts';
import { describeInChromium } from './in-chromium.ts';

describeInChromium('the retrying letters of a queue', (chromium) => {
  let desk: TeamDesk;
  beforeAll(async () => {
    desk = await startTeams();
  });
  afterEach(() => chromium.closePages());
  afterAll(() => desk.stop());

  test('an operator finds them in their tab, previews a rule, and corrects them', async () => {
    await desk.park('billing.invoices', 1);
    await desk.park('billing.invoices', 3, { isRetried: true });
    const { page } = await chromium.visit(`${desk.url}/desk?queue=billing.invoices`);
    await fillLogin(page, OPERATOR.name, OPERATOR.password);
    await page.getByRole('button', { name: 'Dead 1' }).waitFor();
    await page.getByRole('button', { name: 'Retrying 3' }).click();
    await eventually(async () => expect(await page.locator('#letter-list .letter').count()).toBe(3));

    await page.locator('#letter-where').fill('body.amount:missing');
    await page.keyboard.press('Enter');
    await page.locator('#letters-hint').getByText('No letter shows the field "body.amount"').waitFor();
    await page.getByRole('button', { name: 'Select all matching' }).click();
    await page.locator('#letter-actions').getByRole('button', { name: 'Correct' }).click();

    const form = page.getByRole('dialog', { name: 'Correct and redrive letters' });
    await form.getByLabel('Rename fields').fill('body.billingField');
    await form.getByText('write OLD=NEW, as in').waitFor();
    await form.getByLabel('Rename fields').fill('');
    await form.getByLabel('Set fields').fill('body.amount=<b>1</b>');
    await form.getByText('3 of them are retrying').waitFor();
    await form.getByText('"<b>1</b>"').first().waitFor();
    await expectAccessible(page);
    await expectNothingCutOff(page);
    await form.getByLabel('Start with a canary').uncheck();
    await form.getByRole('button', { name: 'Correct and redrive 3' }).click();

    await page.locator('#operations').getByText('set body.amount').waitFor();
    await eventually(() => expect(desk.delivered('billing.invoices')).toBe(3));
    await page.getByRole('button', { name: 'Retrying 0' }).waitFor();
  });
});
