import { gzipSync } from 'node:zlib';
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { deadLettersOf } from '../../index.ts';
import { recordDeploy } from '../../desk/store/deploys.ts';
import { startSystem } from '../../desk/system.fixture.ts';
import { eventually } from '../harness/eventually.ts';
import { callManagement } from '../harness/management.ts';
import { OPERATOR } from '../harness/secret.ts';
import { installedBroker } from '../harness/vhosts.ts';
import { expectAccessible, expectNothingCutOff, expectNoTextOverAnother } from './browser.ts';
import { logIn, rows } from './desk/parts-of-the-desk.ts';
import { describeInChromium } from './in-chromium.ts';

const HOSTILE = `<img src=x onerror=alert(1)>${'x'.repeat(120)}`;
const TRACE = 'ab'.repeat(16);
const [DESKTOP, PHONE] = [
  { width: 1280, height: 860 },
  { width: 390, height: 844 },
];

const paymentOf = (n: number) => ({
  key: n % 3 === 0 ? 'order.refunded' : 'order.paid',
  tenant: ['acme', 'globex', 'initech', 'umbrella'][n % 4],
  body: { invoice: 7_000 + n, currency: n % 11 === 5 ? 'CHF' : ['EUR', 'USD'][n % 2], amount: (n * 37) % 90 },
});
const NUMBERS = Array.from({ length: 400 }, (_, n) => n);
const SWISS = NUMBERS.filter((n) => paymentOf(n).body.currency === 'CHF');
const REFUNDS = NUMBERS.filter((n) => n % 12 === 0);
const DEAD = new Set([...SWISS, ...REFUNDS]);
const FLAKY = NUMBERS.filter((n) => n % 5 === 1 && !DEAD.has(n));

describeInChromium('the page of a queue', (chromium) => {
  let system: Awaited<ReturnType<typeof startSystem>>;
  let isFixed = false;
  const afterFix: number[] = [];

  beforeAll(async () => {
    const links = { Logs: 'https://logs.example/?q={traceId}' };
    system = await startSystem(installedBroker(), {
      hasOwnQueues: false,
      kinds: [deadLettersOf('billing.dlq', { watch: '1s', retries: { attempts: 2, delays: ['50ms'] }, links })],
    });
    const { channel } = system;
    await channel.assertExchange('payments', 'fanout');
    await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
    await channel.bindQueue('billing', 'payments', '');
    const failsOnce = new Set(FLAKY);
    await channel.consume('billing', (delivery) => {
      if (!delivery) return;
      const n = Number(String(delivery.properties.messageId).slice('pay-'.length));
      if (isFixed) afterFix.push(n);
      if (!isFixed && (DEAD.has(n) || failsOnce.delete(n))) channel.reject(delivery, false);
      else channel.ack(delivery);
    });
    for (const n of NUMBERS) {
      const { key, tenant, body } = paymentOf(n);
      const headers = { tenant, traceparent: `00-${TRACE}-${String(n).padStart(16, '1')}-01` };
      const properties = { messageId: `pay-${n}`, contentEncoding: 'gzip', headers };
      channel.publish('payments', key, gzipSync(JSON.stringify(body)), properties);
    }
    await system.declare('mail', 'billing.dlq');
    for (const body of [HOSTILE, HOSTILE, Buffer.from([8, 0xff])])
      channel.publish('events', 'to.mail', Buffer.from(body), { expiration: '0', contentType: 'x/y' });
    const figures = { dead: DEAD.size, retries: { succeeded: FLAKY.length } };
    await eventually(async () => expect(await system.get('/v0/queue?name=billing')).toMatchObject(figures));
  });
  afterEach(() => chromium.closePages());
  afterAll(() => system.stop());

  async function visit(queue: string, viewport = DESKTOP) {
    const visited = await chromium.visit(`${system.url}/desk?queue=${queue}`, { viewport });
    await visited.page.locator('#explanation').getByText('needs a login').waitFor();
    await logIn(visited.page, OPERATOR.name, OPERATOR.password);
    await visited.page.locator('#explanation li.group').first().waitFor();
    await visited.page.locator('.letter-start').first().waitFor();
    await visited.page.locator('#deaths svg').waitFor();
    return visited;
  }
  async function expectTidy(page: Page) {
    await page.evaluate(`scrollTo({ top: 0, behavior: 'instant' })`);
    await expectAccessible(page);
    await expectNothingCutOff(page);
    await expectNoTextOverAnother(page);
  }
  const untilRows = (page: Page, count: number) => eventually(async () => expect(await rows(page).count()).toBe(count));

  test.each([DESKTOP, PHONE])('leads with the groups, and a click on one filters, at %j', async (viewport) => {
    const { page, errors } = await visit('billing', viewport);
    const groups = page.locator('#explained li');
    expect((await groups.allInnerTexts()).map((text) => text.split(/\s+/).slice(0, -2).join(' '))).toEqual([
      expect.stringMatching(`^${SWISS.length} body.currency=CHF Recovered letters with this: 0`),
      expect.stringMatching(`^${REFUNDS.length} header.tenant=acme key=order.refunded`),
    ]);
    const { y = NaN, height = NaN } = (await groups.last().boundingBox()) ?? {};
    expect(y + height).toBeLessThan(viewport.height);
    await expectTidy(page);

    await page.locator('#explained').getByRole('button', { name: 'body.currency=CHF', exact: true }).click();
    await untilRows(page, SWISS.length);
    const line = await rows(page).first().innerText();
    expect(line).toMatch(/order\.\w+ · pay-\d+.*"currency":"CHF"/s);
    expect(line).not.toContain('billing');

    await page.locator('#letter-where').fill('header.tenant=acme');
    await page.keyboard.press('Enter');
    await untilRows(page, SWISS.filter((n) => n % 4 === 0).length);
    await page.reload();
    await untilRows(page, SWISS.filter((n) => n % 4 === 0).length);
    expect(errors()).toEqual([]);

    await page.locator('#letter-where').fill('body.curency=CHF');
    await page.keyboard.press('Enter');
    await page.locator('#letters-hint').getByText('The nearest one is "body.currency"').waitFor();
  });

  test('a letter shows its unpacked body and its link', async () => {
    const { page, errors } = await visit('billing');
    await page.locator('.letter-row').first().click();
    await page.locator('#message-data').getByText('"currency"').waitFor();
    expect(await page.getByRole('link', { name: 'Logs' }).getAttribute('href')).toBe(
      `https://logs.example/?q=${TRACE}`,
    );
    await expectAccessible(page);
    expect(errors()).toEqual([]);
  });

  test('text stays text, and a binary body can be downloaded', async () => {
    const { page, errors } = await visit('mail', PHONE);
    expect(await page.locator('#explanation').innerText()).toContain('compared with the bindings');
    expect(await page.locator('#frequent').innerText()).toContain(`body=${HOSTILE}`);
    await expectTidy(page);
    await page.locator('#letter-search').fill('onerror');
    await page.locator('#letters-unread').getByText('could not look into 1 letter.').waitFor();
    await untilRows(page, 2);
    await page.locator('#letter-search').fill('');
    await page.locator('.letter-row', { hasText: 'Binary' }).click();
    await page.locator('#message-data').getByText('Binary · x/y · 2 bytes').waitFor();
    const download = page.waitForEvent('download');
    await page.locator('#message-data').getByRole('button', { name: 'Download' }).click();
    expect(await (await (await download).createReadStream()).toArray()).toEqual([Buffer.from([8, 0xff])]);
    expect(errors()).toEqual([]);
  });

  test('a sample finds a group that began at the mark of a deploy', async () => {
    const { channel } = system;
    await channel.assertExchange('orders', 'topic');
    await channel.assertQueue('shop', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
    for (const key of ['order.*', 'spare']) await channel.bindQueue('shop', 'orders', key);
    await channel.consume('shop', (delivery) => {
      if (delivery?.fields.routingKey === 'order.refunded') channel.reject(delivery, false);
      else if (delivery) channel.ack(delivery);
    });
    const publish = () => {
      for (const { key, body } of NUMBERS.map(paymentOf))
        channel.publish('orders', key, Buffer.from(JSON.stringify(body)), { appId: 'shop' });
      return channel.waitForConfirms();
    };
    await recordDeploy(system.pool, { queue: 'shop', at: Date.now() - 5_000, connections: ['new'] });
    await publish();
    const { page, errors } = await visit('shop');
    await page.locator('#deploys').getByText('The consumers were replaced on').waitFor();
    expect(await page.locator('#deaths svg line.deploy').count()).toBe(1);

    await page.getByRole('button', { name: 'Sample live traffic' }).click();
    await page.getByRole('progressbar', { name: 'A sample is being taken.' }).waitFor();
    const path = `/exchanges${new URL(system.env.RABBITMQ_URL).pathname}/orders/bindings/source`;
    await eventually(async () => expect(await callManagement(installedBroker().managementUrl, path)).toHaveLength(4));
    await publish();
    await eventually(async () =>
      expect(await system.get('/v0/dead-letters/explanation?queue=shop')).toMatchObject({ letters: 268 }),
    );
    // The sample ends early once the queue has lost a binding.
    await channel.unbindQueue('shop', 'orders', 'spare');
    await page
      .locator('#explanation')
      .getByText(/a sample of \d+ live messages/)
      .waitFor();
    expect(await page.locator('#explained li').allInnerTexts()).toEqual([
      expect.stringMatching(/key=order.refunded.*Sampled messages with this: \d+.*began just after a deploy/s),
    ]);
    await expectTidy(page);
    expect(errors()).toEqual([]);
  });

  test('the Redrive of a group sends only its letters', async () => {
    const { page, errors } = await visit('billing');
    isFixed = true;
    await page
      .locator('#explained li')
      .first()
      .getByRole('button', { name: /^Redrive/ })
      .click();
    const confirm = page.getByRole('dialog', { name: /Redrive/ });
    await confirm.getByRole('row', { name: `billing 1 ${SWISS.length}` }).waitFor();
    await confirm.getByRole('checkbox').uncheck();
    await confirm.getByRole('button', { name: /^Redrive/ }).click();
    await eventually(() => expect(afterFix.toSorted((a, b) => a - b)).toEqual(SWISS));
    await eventually(async () => expect(await page.locator('#explained li').count()).toBe(1));
    expect(errors()).toEqual([]);
  });
});
