import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { startTeams, type TeamDesk } from '../../desk/teams/teams.fixture.ts';
import { eventually } from '../harness/eventually.ts';
import { OPERATOR } from '../harness/secret.ts';
import { expectAccessible, expectNothingCutOff, expectNoTextOverAnother } from './browser.ts';
import { fillLogin } from './desk/parts-of-the-desk.ts';
import { describeInChromium } from './in-chromium.ts';

describeInChromium('the known causes of a queue', (chromium) => {
  let desk: TeamDesk;
  beforeAll(async () => {
    desk = await startTeams();
  });
  afterEach(() => chromium.closePages());
  afterAll(() => desk.stop());

  test('an operator adds a cause, sees its note on a letter, and removes it', async () => {
    const [id] = await desk.park('billing.invoices', 2);
    const { page, errors } = await chromium.visit(`${desk.url}/desk?queue=billing.invoices`);
    await fillLogin(page, OPERATOR.name, OPERATOR.password);
    const section = page.locator('#known-causes');
    await section.getByRole('button', { name: 'Add a known cause' }).click();
    const form = page.getByRole('dialog', { name: 'Add a known cause' });
    await form.getByLabel('Conditions').fill('body.billingField=billing-value');
    await form.getByLabel('Note').fill('<b>OPS-12</b>');
    await expectAccessible(page);
    await page.keyboard.press('Enter');
    await eventually(async () => expect(await section.innerText()).toMatch(/<b>OPS-12<\/b>[^]*Dead: 2\./));
    await page.locator('[data-figure=dead]').getByText('2 known').waitFor();
    await expectAccessible(page);
    await expectNothingCutOff(page);
    await expectNoTextOverAnother(page);

    await page.evaluate(`location.hash = 'message=${id}'`);
    await page.getByRole('dialog').getByText('Known cause: <b>OPS-12</b>').waitFor();
    await page.keyboard.press('Escape');
    await section.getByRole('button', { name: 'Remove' }).click();
    await page.getByRole('dialog', { name: 'Remove' }).getByRole('button', { name: 'Remove' }).click();
    await section.getByText('None.').waitFor();
    expect(errors()).toEqual([]);
  });
});
