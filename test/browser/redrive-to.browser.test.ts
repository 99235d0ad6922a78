import { expect, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { startService } from '../../desk/service.fixture.ts';
import { systemFor } from '../../plugins/queues/hazards.fixture.ts';
import { eventually } from '../harness/eventually.ts';
import { OPERATOR } from '../harness/secret.ts';
import { installedBroker } from '../harness/vhosts.ts';
import { expectAccessible, expectNoTextOverAnother } from './browser.ts';
import { logIn, operation } from './desk/parts-of-the-desk.ts';
import { describeInChromium } from './in-chromium.ts';

describeInChromium('the redrive dialog for letters whose queue is unclear', (chromium) => {
  test('offers the candidates first, refuses a wrong queue, and sends the letters to the chosen one', async () => {
    const system = await systemFor(installedBroker(), {
      kinds: [deadLettersOf('billing.dlq', { watch: '0s' })],
      async prepare(channel) {
        await channel.assertQueue('archive');
        for (const queue of ['billing', 'invoices'])
          await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
        return undefined;
      },
    });
    const service = await startService(system.channel, 'invoices', () => 'ack');
    for (const name of ['a', 'b']) system.channel.sendToQueue('billing.dlq', Buffer.from(JSON.stringify({ name })));
    await system.untilLetters('', [{ state: 'dead' }, { state: 'dead' }]);

    const { page, errors } = await chromium.visit(`${system.url}/desk`);
    await logIn(page, OPERATOR.name, OPERATOR.password);
    await page.getByRole('button', { name: 'Select all matching (2)' }).click();
    await page.locator('#letter-actions').getByRole('button', { name: 'Redrive' }).click();
    const dialog = page.getByRole('dialog', { name: /Redrive/ });
    const field = dialog.getByLabel('Send to another queue');
    const submit = dialog.getByRole('button', { name: /^Redrive/ });
    const candidates = dialog.getByRole('group', { name: 'Possible queues:' }).getByRole('button');
    await candidates.first().waitFor();
    expect(await candidates.allInnerTexts()).toEqual(['billing', 'invoices']);
    expect(await dialog.locator('datalist option').first().getAttribute('value')).toBe('billing');

    await field.fill('invoice');
    await dialog.getByText('queue invoice does not exist').waitFor();
    expect([await submit.isDisabled(), await field.getAttribute('aria-invalid')]).toEqual([true, 'true']);
    await expectAccessible(page);

    await candidates.last().click();
    await dialog.getByRole('row', { name: 'invoices 1 2' }).waitFor();
    expect(await field.inputValue()).toBe('invoices');
    await expectAccessible(page);
    await expectNoTextOverAnother(page);
    await dialog.getByLabel('Start with a canary').uncheck();
    await submit.click();
    await eventually(async () =>
      expect(await operation(page).innerText()).toMatch(/To queue invoices.*not seen again\s+2/s),
    );
    expect(service.counts()).toEqual({ a: 1, b: 1 });
    expect(errors()).toEqual([]);
    await chromium.closePages();
  });
});
