import type { BrowserContextOptions, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { silent } from '../../apis/web/dead-letters/letters.fixture.ts';
import { runCommand } from '../../cli/desk/desk.fixture.ts';
import { startSystem } from '../../desk/system.fixture.ts';
import { deadLettersOf, type DeadLettersOptions, startConsumer } from '../../index.ts';
import { logIn } from '../harness/desk-login.ts';
import { eventually } from '../harness/eventually.ts';
import { privateRabbitmq } from '../harness/private-services.ts';
import { installedBroker, type RunningBroker } from '../harness/vhosts.ts';
import { expectAccessible } from './browser.ts';
import { asOperator } from './desk/parts-of-the-desk.ts';
import { describeInChromium } from './in-chromium.ts';

const HALF_AN_HOUR = 1_800_000;

/** Starts a desk whose services reject everything. A pattern takes most dead-letter queues, and the config names that of `mail`. */
async function startDesk(broker: RunningBroker, queues: string[], retries: NonNullable<DeadLettersOptions['retries']>) {
  const system = await startSystem(broker, {
    hasOwnQueues: false,
    kinds: [deadLettersOf('dead-letters', { patterns: ['*.failed'], retries }), deadLettersOf('mail.dlq')],
    async prepare(channel) {
      for (const queue of [...queues, 'mail']) {
        const deadLetterQueue = queue === 'mail' ? 'mail.dlq' : `${queue}.failed`;
        await channel.assertQueue(deadLetterQueue);
        await channel.assertQueue(queue, { deadLetterExchange: '', deadLetterRoutingKey: deadLetterQueue });
        await channel.consume(queue, (delivery) => delivery && channel.reject(delivery, false));
      }
      return undefined;
    },
  });
  return { ...system, loggedIn: await asOperator(system) };
}
type Desk = Awaited<ReturnType<typeof startDesk>>;

const untilQueue = (desk: Desk, name: string, figures: object) =>
  eventually(async () => expect(await desk.get(`/v0/queue?name=${name}`)).toMatchObject(figures));

function publish({ channel }: Desk, queue: string, count: number, properties = {}) {
  for (let n = 0; n < count; n += 1)
    channel.sendToQueue(queue, Buffer.from(`{"n":${n}}`), { messageId: crypto.randomUUID(), ...properties });
  return channel.waitForConfirms();
}

const warnings = (page: Page) => page.locator('#queue-warnings .warning');
const figure = (page: Page, name: string) => page.locator(`[data-figure=${name}] .big`).innerText();

describeInChromium('the state of a queue', (chromium) => {
  afterEach(() => chromium.closePages());
  const visit = async (desk: Desk, path: string, options: BrowserContextOptions = {}) =>
    (await chromium.visit(desk.url + path, { ...desk.loggedIn, ...options })).page;

  describe('while RabbitMQ is stopped', () => {
    let server: Awaited<ReturnType<typeof privateRabbitmq>>;
    let desk: Desk;
    beforeAll(async () => {
      server = await privateRabbitmq(installedBroker().serverDir);
      const broker = { ...installedBroker(), url: server.url, managementUrl: server.managementUrl };
      desk = await startDesk(broker, ['billing', 'shipping', 'search'], { attempts: 2, delays: ['1h'] });
      await publish(desk, 'billing', 2);
      await untilQueue(desk, 'billing', { retrying: 2, consumers: 1 });
      await untilQueue(desk, 'shipping', { consumers: 1 });
      await server.stop();
    });
    afterAll(async () => {
      await server.start();
      await desk.stop();
      await server.remove();
    });

    test('its page has one warning, and claims neither to be live nor to have a consumer', async () => {
      const page = await visit(desk, '/desk?queue=billing');
      await page.locator('#connection[data-state=waiting]').getByText('RabbitMQ is down').waitFor();
      await eventually(async () => {
        expect(await warnings(page).allInnerTexts()).toEqual([expect.stringMatching(/^RabbitMQ does not respond\./)]);
        expect(await figure(page, 'consumers')).toBe('–');
      });
      expect(await page.locator('#queue-state').innerText()).toBe('Has a problem');
      await expectAccessible(page);
    });

    test('the ranking has one problem, and calls no queue healthy', async () => {
      const page = await visit(desk, '/queues');
      await page.getByRole('heading', { name: 'RabbitMQ is down' }).waitFor();
      expect(await page.locator('#verdict p').allInnerTexts()).toEqual([
        'Dead: 0. Retrying: 2.',
        'The message broker is unavailable.',
      ]);
      expect(await page.locator('#ranking tr', { hasText: 'shipping' }).getAttribute('data-tone')).toBe('none');
      expect(await page.locator('#ranking').innerText()).not.toMatch(/ECONNREFUSED|management/);
    });

    test('the desk of all queues warns, too', async () => {
      const page = await visit(desk, '/desk');
      await page.locator('#outage').getByText('RabbitMQ does not respond.').waitFor();
    });

    test('the command status reports one problem, and gives no advice about the management plugin', async () => {
      const settings = { ...desk.env, INGESTION_URL: desk.url, INGESTION_TOKEN: (await logIn(desk)).token };
      await eventually(async () =>
        expect((await desk.get('/v0/overview')).problems).toMatchObject([{ code: 'broker_unavailable' }]),
      );
      const printed = await runCommand('status', settings).catch(
        (error: unknown) => (error as { stdout: string }).stdout,
      );
      expect(printed).toContain('The broker does not respond.');
      expect(printed).not.toMatch(/unreachable|management|ECONNREFUSED/);
    });

    test('its page recovers once RabbitMQ is back', async () => {
      const page = await visit(desk, '/desk?queue=billing');
      await page.locator('#outage').waitFor();
      await server.start();
      await page.locator('#connection[data-state=live]').waitFor();
      await page.locator('#outage').waitFor({ state: 'detached' });
      await eventually(async () => expect(await figure(page, 'consumers')).toBe('0'));
    });
  });

  describe('while RabbitMQ runs', () => {
    let desk: Desk;
    beforeAll(async () => {
      desk = await startDesk(installedBroker(), ['shipping', 'search', 'quiet'], {
        attempts: 3,
        delays: ['50ms', '1h'],
      });
    });
    afterAll(() => desk.stop());

    test("a service that rejects its retries is a problem on its own page, and not on another queue's", async () => {
      await publish(desk, 'shipping', 20);
      const page = await visit(desk, '/desk?queue=shipping');
      await warnings(page).getByText('The service of queue shipping has rejected many messages.').waitFor();
      await page.locator('#queue-state').getByText('Has a problem').waitFor();

      const other = await visit(desk, '/desk?queue=quiet');
      await other.locator('#queue-state').getByText('Nothing is wrong').waitFor();
      expect(await warnings(other).count()).toBe(0);
    });

    test('a death that we read late has the time of RabbitMQ in the chart, the list, a period and the timeline', async () => {
      const diedAt = Math.floor((Date.now() - HALF_AN_HOUR) / 1_000) * 1_000;
      const time = { '!': 'timestamp', value: diedAt / 1_000 };
      const death = { count: 1, reason: 'rejected', queue: 'search', exchange: '', 'routing-keys': ['search'], time };
      await publish(desk, 'search.failed', 1, { headers: { 'x-death': [death] } });
      await untilQueue(desk, 'search', { next_retries: [{ deaths: 2 }] });

      const page = await visit(
        desk,
        `/desk?queue=search&state=retrying&died_before=${new Date(diedAt + 1_000).toISOString()}`,
        { timezoneId: 'UTC' },
      );
      await page.getByText('Show the numbers').click();
      const barBegins = Date.parse(`${(await page.locator('#deaths tbody th').innerText()).replace(/\s/g, ' ')} UTC`);
      expect(diedAt - barBegins).toBeGreaterThanOrEqual(0);
      expect(diedAt - barBegins).toBeLessThan(HALF_AN_HOUR / 6);
      const timeIn = (part: string) => page.locator(`${part} time`).first().getAttribute('datetime');
      expect(await timeIn('.letter')).toBe(new Date(diedAt).toISOString());
      await page.locator('.letter-row').click();
      expect(await timeIn('#message-dialog .attempt')).toBe(new Date(diedAt).toISOString());
    });

    // This test comes last, because it stops the reader.
    test('the page and the ranking count the unread letters, until the desk has caught up', async () => {
      await publish(desk, 'mail', 30);
      await untilQueue(desk, 'mail', { dead: 30 });
      await desk.consumer.stop();
      await publish(desk, 'mail', 85);

      const unread = 'We have not read 85 letters in mail.dlq yet';
      const page = await visit(desk, '/desk?queue=mail');
      await warnings(page).getByText(unread).waitFor();
      expect(await figure(page, 'dead')).toBe('30');
      const ranking = await visit(desk, '/queues');
      await ranking.locator('#ranking tr', { hasText: 'mail' }).getByText(unread).waitFor();

      const consumer = await startConsumer(desk.config, { env: desk.env, logger: silent });
      try {
        await warnings(page).getByText('We have not read').waitFor({ state: 'detached' });
        await eventually(async () => expect(await figure(page, 'dead')).toBe('115'));
      } finally {
        await consumer.stop();
      }
    });
  });
});
