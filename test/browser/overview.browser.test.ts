import { randomUUID } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { ApiError } from '../../apis/http/errors.ts';
import { webPages } from '../../apis/pages/markup.ts';
import { eventually } from '../harness/eventually.ts';
import { expectAccessible, expectNothingCutOff } from './browser.ts';
import { ID } from './fake-id.ts';
import { fakeJob, waitingOrder } from './fake-orders.ts';
import { fakeKind, fakeTable } from './fake-overview.ts';
import { fakeAttempt, fakeTotals } from './fake-shop.ts';
import { startMadeUpStorefront } from './fake-storefront.ts';
import { describeInChromium } from './in-chromium.ts';

const CAUSE = 'new row for relation "customers" violates check constraint "customers_email_is_lowercase"';
const PHONE = { viewport: { width: 390, height: 844 } };

describeInChromium('the first page of a project with 50 kinds', (chromium) => {
  async function startWeb() {
    const web = await startMadeUpStorefront({ pages: webPages(undefined, []) });
    onTestFinished(async () => {
      await chromium.closePages();
      await web.stop();
    });
    web.feed.connection('endput', 'up', Date.now());
    web.feed.connection('broker', 'up', Date.now());
    web.feed.totals(fakeTotals({ stored: 3_500 }));
    web.overview.kinds = Array.from({ length: 48 }, (_, index) => fakeKind(`report_${index + 10}`));
    web.overview.kinds.push(fakeKind('customers', { stored: 3_500 }), fakeKind('welcome_mail'));
    web.overview.tables = [fakeTable('public.customers', { kind: 'customers' })];
    return web;
  }

  test('says whether anything is wrong, puts trouble first, and cuts nothing off on a phone', async () => {
    const web = await startWeb();
    const { page, errors } = await chromium.visit(web.url, PHONE);
    const verdict = page.locator('#verdict');
    const names = page.locator('.kind-name');
    await verdict.getByText('Checked: 50 kinds, 1 table.').waitFor();
    await verdict.getByRole('heading', { name: 'Nothing is wrong' }).waitFor();
    await page.getByText('Table public.customers of crm · 3,500 rows').waitFor();
    // The rows were copied before the feed started, which must not look as if nothing had happened.
    await page.locator('#message-stream').getByText('The totals include earlier messages.').waitFor();

    const causeKey = randomUUID();
    web.overview.verdict = 'problem';
    web.overview.kinds[49] = fakeKind('welcome_mail', {
      ...{ verdict: 'problem', rate: 12_345, waiting: 2_345_678, running: 7, retrying: 83_612, dead: 1_000_000 },
      oldest_waiting_at: new Date(Date.now() - 7_200_000).toISOString(),
      problems: [{ code: 'dead_letters', severity: 'problem', text: 'Dead letters.', count: 1_000_000 }],
      top_cause: { cause_key: causeKey, cause: CAUSE, count: 999_000 },
    });
    const dead = { kind: 'welcome_mail', outcome: 'dead', reason: 'refused_by_endput' } as const;
    web.feed.attempt('crm', 'dead', () => fakeAttempt(dead));
    web.feed.attempt('crm', 'succeeded', () => fakeAttempt({ kind: 'customers' }));
    await verdict.getByRole('heading', { name: '1 kind needs attention' }).waitFor();
    expect((await names.allInnerTexts()).slice(0, 2)).toEqual(['welcome_mail', 'customers']);
    expect(await page.locator('.kinds tbody tr').first().locator('td').allInnerTexts()).toEqual([
      '12,345/s',
      '2,345,678',
      '2 hr',
      '7',
      '83,612',
      '1,000,000',
    ]);
    expect(await page.getByRole('link', { name: CAUSE }).getAttribute('href')).toBe(
      `desk?kind=welcome_mail&cause_key=${causeKey}#groups`,
    );
    await page.locator('#total-waiting', { hasText: '2,345,678' }).waitFor();
    await page.getByText('7 running · 83,612 retrying').waitFor();
    const attempts = page.locator('#message-stream .row');
    await attempts.getByText('Rejected by destination').waitFor();
    await attempts.getByText('customers · ').waitFor();
    await expectNothingCutOff(page);
    await expectAccessible(page);

    await page.getByRole('button', { name: 'Show 35 more, all without problems' }).click();
    await eventually(async () => expect(await names.count()).toBe(50));
    await page.getByRole('searchbox', { name: 'Filter by kind or table' }).fill('public.');
    await eventually(async () => expect(await names.allInnerTexts()).toEqual(['customers']));
    await page.getByLabel('Show the attempts of').selectOption('customers');
    await eventually(async () => expect(await attempts.count()).toBe(1));

    web.answers.failure = new ApiError(503, 'ENDPUT_UNAVAILABLE', 'Unavailable.');
    await verdict.getByRole('heading', { name: 'The status is unknown' }).waitFor();
    web.answers.failure = new ApiError(401, 'NOT_LOGGED_IN', 'This needs a login.');
    await verdict.getByRole('button', { name: 'Log in' }).waitFor();
    expect(await names.count()).toBe(0);
    expect(errors()).toEqual([]);
  });

  test('keeps the first place for the kinds while the script and the overview are loading', async () => {
    const web = await startWeb();
    const { page, errors } = await chromium.visit(web.url);
    await page.locator('.kind-name').first().waitFor();
    const held: (() => Promise<void>)[] = [];
    await page.route(/\/(main\.js|v0\/overview)$/, (route) => void held.push(() => route.continue()));
    const release = () => eventually(() => held.pop()?.() ?? Promise.reject(new Error('no request')));
    const first = page.locator('main section:visible').first();
    await page.reload({ waitUntil: 'commit' });
    await page.locator('#totals').waitFor();
    expect(await first.innerText()).toMatch(/^Kinds/);
    await release();
    await page.locator('#total-stored', { hasText: '3,500' }).waitFor();
    expect(await first.innerText()).toMatch(/^Kinds/);
    expect(await first.getAttribute('aria-busy')).toBe('true');
    await release();
    await page.locator('#overview[aria-busy=false] .kind-name').first().waitFor();
    expect(await first.locator('.bone').count()).toBe(0);
    expect(errors()).toEqual([]);
  });

  test('finds a waiting message, and shows its stack and the attempts that have left the log', async () => {
    const web = await startWeb();
    const found = { kind: 'welcome_mail', source: 'crm', state: 'waiting', matched: 'title', attempt: 1 } as const;
    const times = {
      changed_at: new Date().toISOString(),
      next_attempt_at: null,
      reason: null,
      job: fakeJob('retrying'),
    };
    web.overview.findable = [
      { ...found, ...times, message_id: randomUUID(), title: 'Welcome, Rui' },
      { ...found, ...times, message_id: ID, title: 'Welcome, Ana' },
      { ...found, ...times, message_id: randomUUID(), title: 'Goodbye, Ana' },
    ];
    const timeline = waitingOrder().timeline.map((attempt) => ({ ...attempt, record: 'kept' as const }));
    web.answers.details.set(ID, waitingOrder({ timeline, stack: 'Error: timeout\n    at send (mail.ts:12:11)' }));
    const { page, errors } = await chromium.visit(web.url, PHONE);
    const box = page.getByRole('searchbox', { name: 'Find any message' });
    await box.fill('Ana');
    await box.press('Enter');
    await page.getByText('1 on this page, after searching 66% of the messages.').waitFor();
    await page.getByRole('button', { name: 'Continue the search' }).click();
    await page.getByRole('link', { name: 'Goodbye, Ana' }).waitFor();
    await page.goBack();
    await expectNothingCutOff(page);
    await expectAccessible(page);
    await page.getByRole('link', { name: 'Welcome, Ana' }).click();
    const dialog = page.locator('#message-dialog');
    await dialog.locator('.attempt[data-record=kept]').getByText('simulated failure').waitFor();
    await dialog.getByText('Stack trace').click();
    await dialog.getByText('at send (mail.ts:12:11)').waitFor();

    // The rows stay in place while one has the focus, and messages in the broker are only counted.
    web.overview.findable = [];
    web.overview.kinds = [fakeKind('welcome_mail', { waiting: 200, waiting_in_broker: 194, waiting_is_exact: false })];
    await page.getByText('194 waiting messages are still in the broker').waitFor();
    await page.keyboard.press('Escape');
    await page.getByRole('link', { name: 'Waiting ≥ 200' }).waitFor();
    await page.getByRole('link', { name: 'Welcome, Ana has left this page' }).waitFor();
    await page.getByRole('link', { name: 'Welcome, Ana' }).blur();
    await page.mouse.move(0, 0);
    await page.getByText('No message matches.').waitFor();
    expect(errors()).toEqual([]);
  });
});
