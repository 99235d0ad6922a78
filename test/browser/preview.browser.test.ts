import { expect, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { startService } from '../../desk/service.fixture.ts';
import { systemFor } from '../../plugins/queues/hazards.fixture.ts';
import { eventually } from '../harness/eventually.ts';
import { OPERATOR } from '../harness/secret.ts';
import { installedBroker } from '../harness/vhosts.ts';
import { logIn, operation } from './desk/parts-of-the-desk.ts';
import { describeInChromium } from './in-chromium.ts';

describeInChromium('the dialog of a cause', (chromium) => {
  test('takes as many letters as its button says, although the service keeps failing', async () => {
    const system = await systemFor(installedBroker(), {
      kinds: [deadLettersOf('billing.dlq', { watch: '0s' })],
      async prepare(channel) {
        await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
        return undefined;
      },
    });
    await startService(system.channel, 'billing', () => 'reject');
    const untilDead = (dead: number) =>
      eventually(async () =>
        expect((await system.letters('')).filter(({ state }) => state === 'dead')).toHaveLength(dead),
      );
    async function fail(names: string[], dead: number) {
      for (const name of names) system.channel.sendToQueue('billing', Buffer.from(JSON.stringify({ name })));
      await untilDead(dead);
    }
    await fail(['a', 'b'], 2);

    const { page, errors } = await chromium.visit(`${system.url}/desk`);
    await logIn(page, OPERATOR.name, OPERATOR.password);
    await page.locator('.group-actions').getByRole('button', { name: 'Discard' }).click();
    const dialog = page.getByRole('dialog', { name: 'Discard dead letters' });
    await dialog.getByText('2 will be discarded.').waitFor();
    await fail(['c', 'd', 'e'], 5);
    await dialog.getByLabel('Reason').fill('test data');
    await dialog.getByRole('button', { name: 'Discard 2' }).click();
    await operation(page).getByText('Done', { exact: true }).waitFor();
    await untilDead(3);

    // One of the remaining letters gets an unknown fate.
    await system.pool.query(`
      insert into ingestion.letter_sends (message_id, cycle, origin, state, queue)
      select message_id, cycle, 'redrive', 'unknown', returns_to from ingestion.messages join ingestion.letters using (message_id)
       where state = 'dead' limit 1`);
    await page.locator('.group-actions').getByRole('button', { name: 'Redrive' }).click();
    await page.getByText('1 letter of unknown fate is left out').waitFor();
    await page.getByLabel('Start with a canary').uncheck();
    await page.getByRole('button', { name: 'Redrive 2' }).click();
    await eventually(async () =>
      expect((await system.get('/v0/operations?limit=1')).operations).toMatchObject([
        { kind: 'redrive', state: 'done', messages: { total: 2, sent: 2 } },
      ]),
    );
    expect(errors()).toEqual([]);
    await chromium.closePages();
  });
});
