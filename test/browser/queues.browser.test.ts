import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { startService } from '../../desk/service.fixture.ts';
import { startSystem } from '../../desk/system.fixture.ts';
import { eventually } from '../harness/eventually.ts';
import { OPERATOR } from '../harness/secret.ts';
import { installedBroker } from '../harness/vhosts.ts';
import { expectAccessible, expectNothingCutOff, expectNoTextOverAnother } from './browser.ts';
import { logIn, operation, rows } from './desk/parts-of-the-desk.ts';
import { describeInChromium } from './in-chromium.ts';

const HOSTILE = `<img src=x onerror=alert(1)> a/../b?c#d ${'x'.repeat(150)}`;
const PHONE = { viewport: { width: 390, height: 844 } };
/** The words of jobs, tables and our own queues. */
const FOREIGN_WORDS =
  /\b(kinds?|lanes?|jobs?|tables?|sender|stored|rebuild|destination|attempts exhausted|primary_queue)\b/i;

describeInChromium('the pages of a desk for 200 queues', (chromium) => {
  let system: Awaited<ReturnType<typeof startSystem>>;
  let isFixed = false;
  const send = (queue: string, name: string, more = {}) =>
    system.channel.publish('events', `to.${queue}`, Buffer.from(JSON.stringify({ name })), {
      ...{ messageId: name, correlationId: `order-${name}`, appId: 'shop', contentType: 'application/json' },
      ...more,
    });
  const settled = (name: string, figures: object) =>
    eventually(async () =>
      expect(await system.get(`/v0/queue?name=${encodeURIComponent(name)}`)).toMatchObject(figures),
    );

  beforeAll(async () => {
    const retries = { attempts: 3, delays: ['50ms', '1h'] };
    // The hostile queue has never had a reader, so its dead-letter queue needs its exact name.
    const patterns = ['*.failed', `${HOSTILE}.failed`];
    system = await startSystem(installedBroker(), {
      kinds: [deadLettersOf('dead-letters', { patterns, watch: '1s', retries })],
      async prepare(channel) {
        const idle = Array.from({ length: 196 }, (_, n) => `service-${n}`);
        for (const queue of ['billing', 'billing archive', 'mail', HOSTILE, ...idle]) {
          const deadLetterQueue = queue.startsWith('billing') ? 'billing.failed' : `${queue}.failed`;
          await channel.assertQueue(deadLetterQueue);
          await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: deadLetterQueue });
          await channel.bindQueue(queue, 'events', `to.${queue}`);
        }
        for (const queue of idle) await channel.consume(queue, () => undefined);
        return undefined;
      },
    });
    const { channel } = system;
    for (const name of ['late-1', 'late-2', 'late-3']) send('billing', name, { expiration: '0' });
    send('billing archive', 'old', { expiration: '0' });
    send(HOSTILE, '<b>bold</b>', { expiration: '0' });
    await channel.waitForConfirms();
    await startService(channel, 'billing', (name, nth) =>
      isFixed || (name.startsWith('flaky') && nth > 1) ? 'ack' : 'reject',
    );
    await startService(channel, 'mail', () => 'ack');
    for (let n = 1; n <= 9; n += 1) send('billing', `${n > 3 ? 'flaky' : 'invoice'}-${n}`);
    const headers = {
      'x-exception-message': 'The tax service answered 503',
      'x-original-exchange': '',
      'x-original-routingKey': 'billing',
    };
    for (const n of [1, 2])
      channel.sendToQueue('billing.failed', Buffer.from(`{"name":"tax-${n}"}`), { messageId: `tax-${n}`, headers });
    await settled('billing', { dead: 5, retrying: 3, retries: { succeeded: 6, failed: 0 }, consumers: 1 });
    for (const queue of ['mail', 'service-99']) await settled(queue, { consumers: 1 });
  });
  afterEach(() => chromium.closePages());
  afterAll(() => system.stop());

  async function expectTidy(page: Page) {
    await page.evaluate(`scrollTo({ top: 0, behavior: 'instant' })`);
    expect(await page.locator('body').innerText()).not.toMatch(FOREIGN_WORDS);
    await expectAccessible(page);
    await expectNoTextOverAnother(page);
  }

  test.each([{}, PHONE])('the first page ranks them, and leads to the page of each, at %j', async (options) => {
    const { page, errors } = await chromium.visit(system.url, options);
    const names = page.locator('#ranking .kind-name');
    await page.getByRole('heading', { name: '3 queues need attention' }).waitFor();
    expect((await names.allInnerTexts()).slice(0, 4)).toEqual(['billing', HOSTILE, 'billing archive', 'mail']);
    const billing = page.locator('#ranking tr', { has: page.getByRole('link', { name: 'billing', exact: true }) });
    expect(await billing.innerText()).toMatch(
      /Expired: 3 · Given up by its service: 2 \(first .* ago, last .*\s5\s+3\s+100%\s+6 of 6 messages in 24 hours\s+1/s,
    );
    await page.getByRole('button', { name: 'Show 175 more queues' }).click();
    await eventually(async () => expect(await names.count()).toBe(200));
    await expectNothingCutOff(page);
    await expectTidy(page);

    await page.getByRole('searchbox', { name: 'Filter by queue' }).fill('onerror');
    await eventually(async () => expect(await names.count()).toBe(1));
    await names.click();
    await page.locator('#queue-head').getByText('has no consumer').waitFor();
    await eventually(async () =>
      expect(await rows(page).allInnerTexts()).toEqual([expect.stringContaining('<b>bold</b>')]),
    );
    expect(await page.locator('#queue-name').innerText()).toBe(HOSTILE);
    await expectTidy(page);
    expect(errors()).toEqual([]);
  });

  test("the page of a queue explains its letters in RabbitMQ's words, and redrives only them", async () => {
    const { page, errors } = await chromium.visit(`${system.url}/desk?queue=billing`, {
      viewport: { width: 1280, height: 860 },
    });
    await logIn(page, OPERATOR.name, OPERATOR.password);
    await eventually(async () => expect(await rows(page).count()).toBe(5));
    await page.locator('#who').getByText(OPERATOR.name).first().waitFor();
    await eventually(async () => expect(await page.locator('#retrying li').count()).toBe(3));
    await expectTidy(page);

    const dialog = page.locator('#message-dialog');
    await page.locator('#retrying').getByRole('link', { name: 'invoice-1' }).click();
    await dialog.getByText('Next retry').waitFor();
    expect(await dialog.locator('.attempt strong').allInnerTexts()).toEqual([
      ...['Died, delivery 1 of 3', 'Sent back, delivery 2 of 3', 'Died, delivery 2 of 3'],
      expect.stringMatching(/^Next retry: in /),
    ]);
    expect(await dialog.innerText()).not.toMatch(FOREIGN_WORDS);
    await page.keyboard.press('Escape');

    await page.locator('.letter-row', { hasText: 'late-1' }).click();
    await dialog.getByText('A redrive sends it to billing, which has 1 consumer.').waitFor();
    expect(await dialog.locator('.message-state').innerText()).toContain('Expired');
    expect((await dialog.locator('.facts').first().innerText()).split('\n').slice(0, 14)).toEqual([
      ...['Message ID', 'late-1', 'Correlation ID', 'order-late-1', 'Queue', 'billing'],
      ...['Dead-letter queue', 'billing.failed', 'Original exchange', 'events'],
      ...['Original routing key', 'to.billing', 'App ID', 'shop'],
    ]);
    expect(await dialog.innerText()).not.toMatch(FOREIGN_WORDS);
    await page.keyboard.press('Escape');

    isFixed = true;
    await page.getByRole('button', { name: 'Select all matching (5)' }).click();
    await page.locator('#letter-actions').getByRole('button', { name: 'Redrive' }).click();
    const confirm = page.getByRole('dialog', { name: /Redrive/ });
    await confirm.getByRole('row', { name: 'billing 1 5' }).waitFor();
    expect(await confirm.innerText()).not.toMatch(FOREIGN_WORDS);
    await confirm.getByRole('button', { name: /^Redrive/ }).click();
    await eventually(async () =>
      expect(await operation(page).innerText()).toMatch(/Queue: billing.*sent back, and not seen again\s+5/s),
    );
    await settled('billing', { dead: 0 });
    await settled('billing archive', { dead: 1 });

    for (const path of ['/desk', '/kind']) {
      await page.goto(system.url + path);
      await page.getByText('billing archive old').first().waitFor();
      await expectTidy(page);
    }
    expect(errors()).toEqual([]);
  });
});
