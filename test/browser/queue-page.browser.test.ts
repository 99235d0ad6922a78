import { text as readText } from 'node:stream/consumers';
import type { BrowserContextOptions, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { runCommand } from '../../cli/desk/desk.fixture.ts';
import { eventually } from '../harness/eventually.ts';
import { OPERATOR } from '../harness/secret.ts';
import { expectAccessible, expectNothingCutOff, expectNoTextOverAnother, pollNow } from './browser.ts';
import { asOperator, rows } from './desk/parts-of-the-desk.ts';
import { describeInChromium } from './in-chromium.ts';
import { type Incident, startIncident, uuidOf } from './incident.ts';

/** Set this to the path of a PNG file to save the README's screenshot. */
const { SCREENSHOT } = process.env;
const LAPTOP = { width: 1280, height: 800 };
const PHONE = { width: 390, height: 844 };
const SWISS = 'body.currency=CHF';

describeInChromium('the page of a queue', (chromium) => {
  let desk: Incident;
  let loggedIn: BrowserContextOptions;
  beforeAll(async () => {
    desk = await startIncident();
    loggedIn = await asOperator(desk);
  });
  afterEach(() => chromium.closePages());
  afterAll(() => desk.stop());

  async function visit(query: string, options: BrowserContextOptions = {}) {
    const visited = await chromium.visit(`${desk.url}/desk?${query}`, { viewport: LAPTOP, ...loggedIn, ...options });
    await visited.page.locator('#sampling').waitFor();
    await visited.page.locator('.letter-start').first().waitFor();
    await visited.page.locator('#deaths svg').waitFor();
    return visited;
  }
  const groupOf = (page: Page, name: string) => page.locator('#explanation').getByRole('button', { name, exact: true });
  const untilRows = (page: Page, count: number) => eventually(async () => expect(await rows(page).count()).toBe(count));
  async function addCondition(page: Page, condition: string) {
    await page.locator('#letter-where').fill(condition);
    await page.keyboard.press('Enter');
  }

  describe('its layout', () => {
    /** Expects the state, all groups, the first three letters and the three actions within the window, without scrolling. */
    async function expectAboveTheFold(page: Page, ...more: Locator[]) {
      const actions = ['Redrive all', 'Correct all', 'Discard all'].map((name) =>
        page.getByRole('button', { name, exact: true, disabled: false }),
      );
      const parts = [
        page.locator('#queue-state'),
        page.locator('#explanation'),
        rows(page).nth(2),
        ...actions,
        ...more,
      ];
      for (const part of parts) {
        const { y = NaN, height = NaN } = (await part.boundingBox()) ?? {};
        expect(y + height, String(part)).toBeLessThanOrEqual(LAPTOP.height);
      }
      expect(await page.evaluate('scrollY')).toBe(0);
    }

    test('a laptop shows the state, four groups, the first letters and the actions at once', async () => {
      const { page, errors } = await visit('queue=billing');
      await page.locator('#queue-state').getByText('Needs attention').waitFor();
      expect(await page.locator('#explained .group').count()).toBe(4);
      if (SCREENSHOT) await page.screenshot({ path: SCREENSHOT });
      await expectAboveTheFold(page);
      expect(errors()).toEqual([]);
    });

    test('they still fit below a warning', async () => {
      await desk.post('/v0/retries/pause', { queue: 'billing', comment: 'We are rolling back 4.12' });
      try {
        const { page } = await visit('queue=billing');
        await page.locator('#retry-note').waitFor();
        await expectAboveTheFold(page, page.locator('#retry-note'));
      } finally {
        await desk.post('/v0/retries/resume', { queue: 'billing' });
      }
    });

    test("they also fit with a framework's errors", async () => {
      const { page } = await visit('queue=mail');
      await page.locator('#groups h3').getByText('The mailbox is full').waitFor();
      await expectAboveTheFold(page, page.locator('#groups'));
    });

    test.each([
      ['billing', 'light', LAPTOP, 'en-US'],
      ['mail', 'dark', LAPTOP, 'pt-BR'],
      ['billing', 'dark', PHONE, 'en-US'],
      ['mail', 'light', PHONE, 'pt-BR'],
    ] as const)(
      'queue %s is accessible and tidy in the %s theme, at %j, in %s',
      async (queue, colorScheme, viewport, locale) => {
        const { page } = await visit(`queue=${queue}`, { colorScheme, viewport, locale });
        await page.locator('#known-causes').waitFor();
        await expectAccessible(page);
        await expectNothingCutOff(page);
        await expectNoTextOverAnother(page);
      },
    );

    test('it does not repeat that a consumer has rejected the letters', async () => {
      const { page } = await visit('queue=billing');
      await page.getByRole('button', { name: `Select all matching (${desk.dead.length})` }).waitFor();
      expect(await page.locator('body').innerText()).not.toMatch(/rejected it|Causes/);
    });

    test('it says that the groups overlap', async () => {
      const { page } = await visit('queue=billing');
      await page.locator('#explanation').getByText('Some letters are in several groups.').waitFor();
    });

    test("the browser's tab names the queue", async () => {
      const { page } = await visit('queue=billing');
      expect(await page.title()).toBe('billing · Dead-letter desk');
    });
  });

  describe('its filter', () => {
    test("a search for a service's own UUID finds its letter", async () => {
      const { page } = await visit('queue=billing');
      const [n = NaN] = desk.dead;
      await page.locator('#letter-search').fill(uuidOf(n));
      await untilRows(page, 1);
      await rows(page).getByText(`pay-${n}`).waitFor();
    });

    test.each(['billing CHF', 'currency CHF', '"currency":"CHF"'])('a search for %s finds the group', async (words) => {
      const { page } = await visit('queue=billing');
      await page.locator('#letter-search').fill(words);
      await page.getByRole('button', { name: `Dead ${desk.swiss.length}` }).waitFor();
      await untilRows(page, desk.swiss.length);
    });

    test.each(['body.currency==CHF', 'body.currency="CHF"'])(
      'the condition %s selects the group',
      async (condition) => {
        const { page } = await visit('queue=billing');
        await addCondition(page, condition);
        await page.getByRole('button', { name: `Dead ${desk.swiss.length}` }).waitFor();
        await untilRows(page, desk.swiss.length);
      },
    );

    test('a mistyped condition shows the mistake, and no rows or buttons of the previous filter', async () => {
      const { page } = await visit('queue=mail');
      await page.locator('#groups .group').first().waitFor();
      await addCondition(page, 'currency CHF');
      await page.getByRole('alert').getByText('This filter has a mistake.').waitFor();
      await eventually(async () => expect(await page.locator('.group, .letter, #letter-actions').count()).toBe(0));
      await expectAccessible(page);

      await page.getByRole('button', { name: 'Remove filter “currency CHF”' }).click();
      await page.locator('#groups .group').first().waitFor();
      await rows(page).first().waitFor();
    });

    test('an empty period says that nothing matches, and not that no letters are dead', async () => {
      const { page } = await visit('queue=mail');
      await page.getByRole('button', { name: 'Period' }).click();
      await page.getByLabel('Died before').fill('2020-01-01T00:00');
      await page.locator('#explanation').getByText('No letters match these filters.').waitFor();
      await page.locator('#letters').getByText('No dead letters match these filters.').waitFor();
      await page.getByRole('button', { name: 'Dead 0' }).waitFor();
      await eventually(async () => expect(await page.locator('.group, .letter, #letter-actions').count()).toBe(0));
    });

    test('the groups say that they ignore a search', async () => {
      const { page } = await visit('queue=billing');
      await page.locator('#letter-search').fill('pay-5');
      await page.locator('#explanation').getByText('ignore your search').waitFor();
    });

    test('clearing all filters stays on the page of the queue', async () => {
      const { page } = await visit(`queue=billing&search=pay&where=${SWISS}`);
      await page.getByRole('button', { name: 'Clear all filters' }).click();
      expect(page.url()).toBe(`${desk.url}/desk?queue=billing`);
    });

    test('going back undoes the choice of a group, and going forward repeats it', async () => {
      const { page } = await visit('queue=billing');
      await groupOf(page, SWISS).click();
      await untilRows(page, desk.swiss.length);
      await page.goBack();
      await untilRows(page, 50);
      expect(await groupOf(page, SWISS).getAttribute('aria-pressed')).toBe('false');
      await page.goForward();
      await untilRows(page, desk.swiss.length);
    });

    test('typing a search is one step in the history', async () => {
      const { page } = await visit('queue=billing');
      for (const words of ['pay', 'pay-1']) {
        await page.locator('#letter-search').fill(words);
        await page.waitForURL(`**search=${words}`);
      }
      await page.goBack();
      await eventually(async () => expect(await page.locator('#letter-search').inputValue()).toBe(''));
      expect(page.url()).toBe(`${desk.url}/desk?queue=billing`);
    });

    test('a shared URL shows the same letters in the same order', async () => {
      const titlesOf = (of: Page) => of.locator('.letter .row-title').allInnerTexts();
      const { page } = await visit(`queue=billing&where=${SWISS}`);
      await untilRows(page, desk.swiss.length);
      const oldestFirst = (await titlesOf(page)).toReversed();
      await page.getByRole('button', { name: 'Oldest first' }).click();
      await eventually(async () => expect(await titlesOf(page)).toEqual(oldestFirst));

      const other = await visit(new URL(page.url()).search.slice(1));
      await eventually(async () => expect(await titlesOf(other.page)).toEqual(oldestFirst));
      await other.page.getByRole('button', { name: 'Oldest first', pressed: true }).waitFor();
    });
  });

  describe('its export', () => {
    async function exportFrom(page: Page) {
      const download = page.waitForEvent('download');
      await page.getByRole('button', { name: 'Export' }).click();
      return readText(await (await download).createReadStream());
    }
    const exportByCommand = async (...args: string[]) =>
      runCommand('dead-letters', { ...desk.env, ...(await desk.settingsOfClient()) }, 'export', ...args);

    test.each([
      [`queue=billing&where=${SWISS}`, ['--queue', 'billing', '--where', SWISS]],
      ['queue=mail', ['--queue', 'mail']],
    ])('the file of %s is the one that the command writes', async (query, args) => {
      const { page } = await visit(query);
      expect(await exportFrom(page)).toBe(await exportByCommand(...args));
    });

    test('it has only the selected letters, if there are any', async () => {
      const { page } = await visit('queue=billing');
      for (const n of [0, 2]) await rows(page).nth(n).getByRole('checkbox').check();
      expect((await exportFrom(page)).trim().split('\n')).toHaveLength(2);
    });
  });

  // This test comes last, because it redrives a group.
  test('an operator gets from the ranking to a redriven group with the keyboard alone', async () => {
    const { page, errors } = await chromium.visit(`${desk.url}/queues`, { viewport: LAPTOP });
    const hasFocus = async (target: Locator) => (await target.and(page.locator(':focus')).count()) > 0;
    async function expectVisibleFocus(target: Locator) {
      await eventually(async () => expect(await hasFocus(target), String(target)).toBe(true));
      expect(await page.evaluate(IS_FOCUS_VISIBLE), String(target)).toBe(true);
    }
    async function tabTo(target: Locator, key = 'Tab') {
      await target.waitFor();
      for (let presses = 0; presses < 60 && !(await hasFocus(target)); presses += 1) await page.keyboard.press(key);
      await expectVisibleFocus(target);
    }
    async function activate(target: Locator, key = 'Tab') {
      await tabTo(target, key);
      await page.keyboard.press('Enter');
    }

    await activate(page.locator('#who').getByRole('button', { name: 'Log in' }));
    await tabTo(page.getByLabel('Name'));
    await page.keyboard.type(OPERATOR.name);
    await tabTo(page.getByLabel('Password'));
    await page.keyboard.type(`${OPERATOR.password}\n`);
    await expectVisibleFocus(page.getByRole('button', { name: 'Log out' }));
    await activate(page.getByRole('link', { name: 'billing', exact: true }));

    await activate(groupOf(page, SWISS));
    await untilRows(page, desk.swiss.length);
    const answered = page.waitForResponse(/\/explanation/);
    await pollNow(page);
    await answered;
    await expectVisibleFocus(groupOf(page, SWISS));

    const letter = page.locator('.letter-row').first();
    await activate(letter);
    await tabTo(page.locator('#message-dialog').getByRole('button', { name: 'Discard' }));
    await page.keyboard.press('Escape');
    await expectVisibleFocus(letter);

    const group = page.locator('#explained .group', { hasText: SWISS });
    for (const name of [/^Discard/, /^Correct/]) {
      await activate(group.getByRole('button', { name }), 'Shift+Tab');
      await tabTo(page.getByRole('dialog').getByRole('button', { name: 'Cancel' }));
      await page.keyboard.press('Escape');
      await expectVisibleFocus(group.getByRole('button', { name }));
    }

    desk.fix();
    await activate(group.getByRole('button', { name: /^Redrive/ }), 'Shift+Tab');
    const dialog = page.getByRole('dialog', { name: /Redrive/ });
    await dialog.getByRole('row', { name: `billing 1 ${desk.swiss.length}` }).waitFor();
    await tabTo(dialog.getByLabel('Start with a canary'));
    await page.keyboard.press('Space');
    await activate(dialog.getByRole('button', { name: /^Redrive/ }));
    await eventually(() => expect(desk.afterFix.toSorted((a, b) => a - b)).toEqual(desk.swiss));
    await group.waitFor({ state: 'detached' });
    await expectVisibleFocus(page.locator('#explanation-title'));
    expect(errors()).toEqual([]);
  });
});

/** The focused element has an outline, and nothing covers it. The outline of a group is on its `::after`. */
const IS_FOCUS_VISIBLE = `(() => {
  const focused = document.activeElement;
  const hasOutline = [null, '::after'].some((part) => getComputedStyle(focused, part).outlineStyle !== 'none');
  const { x, y, width, height } = focused.getBoundingClientRect();
  return hasOutline && focused.contains(document.elementFromPoint(x + width / 2, y + height / 2));
})()`;
