import { expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { expectAccessible } from '../browser.ts';
import { ID } from '../fake-id.ts';
import { ALIVE, fakeLetter } from '../fake-letters.ts';
import { describeDesk } from './describe-desk.ts';
import { group, rows } from './parts-of-the-desk.ts';

describeDesk((desk) => {
  test('groups 120 dead letters by cause, and selecting a group filters the list', async () => {
    const { page } = await desk.open();
    await page.getByText('3 causes, most frequent first').waitFor();
    expect(await page.locator('.group-count').allInnerTexts()).toEqual(['60', '30', '30']);
    const invalid = group(page, 'invalid order: price … is not a positive number');
    await invalid.getByText('system_1 (20) · system_2 (10)').waitFor();
    await invalid.getByText('Linen shirt: invalid order: price "-1.00"').waitFor();
    await invalid.locator('.entry-name').click();
    await page.getByText('Select all matching (30)').waitFor();
    await eventually(async () => expect(await rows(page).count()).toBe(30));
    expect(await invalid.locator('.entry-name').getAttribute('aria-pressed')).toBe('true');
    expect(await page.locator('.group').count()).toBe(3);
    // The filter is in the URL.
    await page.reload();
    await eventually(async () => expect(await rows(page).count()).toBe(30));
    await page.getByRole('button', { name: /^Remove filter “Cause: invalid order/ }).click();
    await eventually(async () => expect(await rows(page).count()).toBe(50));
    await page.getByRole('button', { name: 'More', exact: true }).click();
    await eventually(async () => expect(await rows(page).count()).toBe(100));
    await page.getByRole('button', { name: 'More', exact: true }).click();
    await eventually(async () => expect(await rows(page).count()).toBe(120));
    expect(await page.getByRole('button', { name: 'More', exact: true }).isVisible()).toBe(false);
  });

  test('filters by source, kind, reason, title and time, and finds a message by its ID', async () => {
    const [last] = desk.state.letters.slice(-1);
    Object.assign(last ?? {}, { kind: 'invoice' });
    const { page, errors } = await desk.open();
    await page.getByLabel('Kind').selectOption('invoice');
    await eventually(async () => expect(await rows(page).count()).toBe(1));
    await page.getByText('No operations for this kind.').waitFor();
    await page.locator('.group-kinds').getByRole('button', { name: 'invoice', exact: true }).waitFor();
    expect(new URL(page.url()).search).toBe('?kind=invoice');
    await page.getByRole('button', { name: 'Remove filter “Kind: invoice”' }).click();
    await page.getByLabel('Source').selectOption('system_2');
    await eventually(async () => expect(await rows(page).count()).toBe(40));
    await page.getByLabel('Reason').selectOption('invalid_message');
    await eventually(async () => expect(await rows(page).count()).toBe(10));
    const search = page.getByRole('searchbox', { name: 'Filter by title, data, error or message ID' });
    await search.fill('oak');
    await eventually(async () => expect(await rows(page).count()).toBe(2));
    await page.getByLabel('Died before').fill('2020-01-01T00:00');
    await page.getByText('No dead letters match these filters.').waitFor();
    expect(new URL(page.url()).searchParams.get('search')).toBe('oak');
    await page.getByRole('button', { name: 'Clear all filters' }).click();
    await eventually(async () => expect(await rows(page).count()).toBe(50));
    await search.fill(last?.message_id ?? '');
    await eventually(async () => expect(await rows(page).count()).toBe(1));
    await search.fill(ID);
    await page.getByText('No dead letters match these filters.').waitFor();
    await search.press('Escape');
    await eventually(async () => expect(await rows(page).count()).toBe(50));
    // A redriven message is no longer listed, but it can be found by its ID.
    const [first] = desk.state.letters;
    Object.assign(first ?? {}, { ...ALIVE, state: 'stored', cycle: 1, attempt: 1 });
    await search.fill(first?.message_id ?? '');
    await page.getByRole('button', { name: 'Open the timeline of this message' }).click();
    await page.getByRole('dialog', { name: 'Dead letter' }).locator('.message-state', { hasText: 'Stored' }).waitFor();
    await page.keyboard.press('Escape');
    await search.press('Escape');
    await page.getByRole('button', { name: 'Discarded' }).click();
    await page.getByText('No discarded messages.').waitFor();
    expect(errors()).toEqual([]);
  });

  test('can list the oldest first', async () => {
    const { page } = await desk.open();
    const first = () => rows(page).first().locator('.row-time').getAttribute('datetime');
    const times = desk.state.letters.map(({ died_at }) => died_at).sort();
    expect(await first()).toBe(times.at(-1));
    await page.getByRole('button', { name: 'Oldest first' }).click();
    await eventually(async () => expect(await first()).toBe(times[0]));
    await page.getByRole('button', { name: 'More', exact: true }).click();
    await eventually(async () => expect(await rows(page).count()).toBe(100));
    await page.getByRole('button', { name: 'Oldest first' }).click();
    await eventually(async () => expect(await first()).toBe(times.at(-1)));
  });

  test('deselects letters that are no longer listed', async () => {
    const { page } = await desk.open();
    for (const row of [0, 1]) await rows(page).nth(row).getByRole('checkbox').check();
    await page.getByText('2 selected.').waitFor();
    // Someone else discards one of them. The list does not update while rows are selected.
    Object.assign(desk.state.letters[0] ?? {}, { state: 'discarded' });
    await page.getByText('The list has changed.').waitFor();
    await page.getByText('2 selected.').waitFor();
    await page.locator('#letters').getByRole('button', { name: 'Update' }).click();
    await page.getByText('1 selected.').waitFor();
    await page.getByText('The list has changed.').waitFor({ state: 'hidden' });
  });

  test('holds still while the user points at it, and catches up afterward', async () => {
    const { page } = await desk.open();
    await rows(page).first().hover();
    desk.state.letters = desk.state.letters.slice(0, 3);
    await page.getByText('The list has changed.').waitFor();
    await page.mouse.move(0, 0);
    await eventually(async () => expect(await rows(page).count()).toBe(3));
  });

  test('does not hold still for a pointer that a closed dialog has left over it', async () => {
    const { page } = await desk.open();
    await page.setViewportSize({ width: 1280, height: 2000 });
    await page.locator('#who').getByRole('button', { name: 'Log in' }).press('Enter');
    await page.getByRole('dialog').waitFor();
    const { x = NaN, y = NaN } = (await rows(page).nth(2).boundingBox()) ?? {};
    await page.mouse.move(x + 100, y + 10);
    await page.keyboard.press('Escape');
    await page.locator('#letter-list:hover').waitFor();
    desk.state.letters = desk.state.letters.slice(0, 3);
    await eventually(async () => expect(await rows(page).count()).toBe(3));
  });

  test('shows an empty state, and new dead letters without a reload', async () => {
    desk.state.letters = [];
    const { page, allErrors } = await desk.open();
    await page.getByText('No dead letters.', { exact: true }).waitFor();
    await page.getByText('Messages that cannot be processed appear here automatically.').waitFor();
    await page.getByText('No operations yet.').waitFor();
    for (const list of ['#group-list', '#letter-list', '#operations .list'])
      expect([list, await page.locator(list).isVisible()]).toEqual([list, false]);
    await expectAccessible(page);
    desk.state.letters = [fakeLetter()];
    await rows(page).first().waitFor();
    await group(page, 'simulated failure').waitFor();
    expect(allErrors()).toEqual([]);
  });
});
