import { readFile } from 'node:fs/promises';
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { openWorld, runCommand, startDesk } from '../../cli/desk/desk.fixture.ts';
import { startTeams, type TeamDesk } from '../../desk/teams/teams.fixture.ts';
import { eventually } from '../harness/eventually.ts';
import { queryOnce } from '../harness/query-once.ts';
import { OPERATOR } from '../harness/secret.ts';
import { expectAccessible, expectNothingCutOff, expectNoTextOverAnother } from './browser.ts';
import { fillLogin, rows } from './desk/parts-of-the-desk.ts';
import { describeInChromium } from './in-chromium.ts';

const PHONE = { viewport: { width: 390, height: 844 } };

/** Resolves with the user's password. */
async function addUser(settings: NodeJS.ProcessEnv, name: string, role: string): Promise<string> {
  const printed = await runCommand('desk-user', settings, 'add', name, '--role', role, '--team', 'billing');
  return /\S+$/.exec(printed.trim())?.[0] ?? '';
}

async function expectTidy(page: Page) {
  await expectAccessible(page);
  await expectNothingCutOff(page);
  await expectNoTextOverAnother(page);
}

describeInChromium('the pages of a desk with teams', (chromium) => {
  let desk: TeamDesk;
  const passwords: Record<string, string> = { [OPERATOR.name]: OPERATOR.password };

  beforeAll(async () => {
    desk = await startTeams();
    const settings = { DESTINATION_DATABASE_URL: desk.env.DESTINATION_DATABASE_URL };
    passwords.ada = await addUser(settings, 'ada', 'operator');
    passwords.vic = await addUser(settings, 'vic', 'viewer');
    await desk.park('billing.invoices', 2);
    await desk.park('billing.invoices', 3, { isRetried: true });
    await desk.park('zebra.mail', 7);
  });
  afterEach(() => chromium.closePages());
  afterAll(() => desk.stop());

  async function visitAs(name: string, path: string, options = {}) {
    const opened = await chromium.visit(desk.url + path, options);
    await fillLogin(opened.page, name, passwords[name] ?? '');
    return opened;
  }
  const untilQueues = (page: Page, expected: string[]) =>
    eventually(async () => expect(await page.locator('#ranking .kind-name').allInnerTexts()).toEqual(expected));

  test.each([{}, PHONE])("a member's first page has their queues, and no way to the rest, at %j", async (options) => {
    const { page, errors } = await visitAs('ada', '/', options);
    await untilQueues(page, ['billing.invoices', 'billing.refunds']);
    expect(await page.locator('body').innerText()).not.toMatch(/zebra/);
    const links = page.locator('.sections a:visible');
    await eventually(async () => expect(await links.allInnerTexts()).toEqual(['Dead-letter desk']));
    await expectTidy(page);

    await page.getByRole('link', { name: 'Dead-letter desk' }).click();
    await eventually(async () => expect(await rows(page).count()).toBe(2));
    expect(await page.locator('body').innerText()).not.toMatch(/zebra/);
    expect(errors()).toEqual([]);
  });

  test("the page of another team's queue does not claim that it has no dead letters", async () => {
    const { page } = await visitAs('ada', '/desk?queue=zebra.mail');
    await page.getByText('You only see the queues of your teams').waitFor();
    expect(await page.locator('main').innerText()).not.toMatch(/no (dead )?letters/i);
  });

  test('a global user sees the owner of each queue, and finds those without one', async () => {
    const { page } = await visitAs(OPERATOR.name, '/queues');
    await page.locator('#ranking tr', { hasText: 'zebra.mail' }).getByText('Team zebra').waitFor();
    await expectTidy(page);
    await page.getByLabel('Team').selectOption({ label: '1 without a team' });
    await untilQueues(page, ['zebras']);
  });

  test('an operator pauses, resumes and stops retries on the page of a queue, and a viewer cannot', async () => {
    const path = '/desk?queue=billing.invoices';
    const viewer = await visitAs('vic', path);
    await eventually(async () => expect(await rows(viewer.page).count()).toBe(2));
    expect(await viewer.page.getByRole('button', { name: 'Pause retries' }).isDisabled()).toBe(true);

    const { page, errors } = await visitAs('ada', path);
    async function press(name: string, comment = '') {
      await page.locator('#retry-controls').getByRole('button', { name }).click();
      await page.getByRole('dialog', { name }).getByLabel('Reason').fill(comment);
      await page.keyboard.press('Enter');
    }
    await press('Pause retries', '<b>a deploy</b>');
    await page.getByText(/ada paused the retries on .*<b>a deploy<\/b>/).waitFor();
    await viewer.page.getByText('ada paused the retries').waitFor();
    await expectTidy(page);
    await press('Resume retries');
    await press('Stop retries');
    await eventually(async () => expect(await rows(page).count()).toBe(5));
    expect(errors()).toEqual([]);
  });

  test('with a login link, a shared link to a letter leads through the form or that link, and back', async () => {
    const { env, channel, database, untilStates } = await openWorld();
    await channel.assertQueue('billing.dlq');
    await channel.assertQueue('billing', { deadLetterExchange: '', deadLetterRoutingKey: 'billing.dlq' });
    channel.sendToQueue('billing', Buffer.from('{"invoice":"A-1042"}'), { expiration: '0' });
    const running = await startDesk(env, ['--take', 'billing.dlq', '--team', 'billing=billing']);
    const password = await addUser(env, 'ada', 'operator');
    await untilStates('dead');
    const [letter] = await queryOnce<{ id: string }>(database.url, 'select message_id as id from ingestion.letters');
    const shared = `${running.url}/desk?queue=billing#message=${letter?.id}`;
    const untilLetter = (page: Page) => page.locator('#message-dialog').getByText('A-1042').first().waitFor();

    const byName = await chromium.visit(shared);
    await fillLogin(byName.page, 'ada', password);
    await untilLetter(byName.page);

    const { page } = await chromium.visit(shared);
    await page.getByRole('dialog', { name: 'Log in' }).waitFor();
    await page.goto(await readFile(/link is in (\S+)\. /.exec(running.lastLines())?.[1] ?? '', 'utf8'));
    await untilLetter(page);
    expect(page.url()).toBe(shared);
  });
});
