import { expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { expectAccessible } from '../browser.ts';
import { describeDesk } from './describe-desk.ts';
import { book, group, loggedIn, operation, rows } from './parts-of-the-desk.ts';

describeDesk((desk) => {
  test('redrives a group with a canary, which stops after the first message and says why', async () => {
    const { page, allErrors } = await desk.open();
    await loggedIn(page);
    await rows(page).filter({ hasText: 'Rejected by destination' }).first().getByRole('checkbox').check();
    await group(page, 'simulated failure').getByRole('button', { name: 'Redrive' }).click();
    const dialog = page.getByRole('dialog', { name: 'Redrive dead letters' });
    await dialog.getByText('All with this cause').waitFor();
    await dialog.getByText('60 will be redriven.').waitFor();
    await dialog.getByLabel('Maximum rate').fill('0');
    await dialog.getByRole('button', { name: 'Redrive 60' }).click();
    await dialog.getByText('Enter a whole number from 1 to 100,000, or leave the field empty.').waitFor();
    await dialog.getByLabel('Maximum rate').fill('500');
    await dialog.getByLabel('Comment').fill('after the fix');
    await dialog.getByRole('button', { name: 'Redrive 60' }).click();
    await operation(page).getByText('Stopped by canary').waitFor();
    await operation(page)
      .getByText(
        '1 of 1 message in this batch died again (100%, limit 0%); most frequent error: simulated failure: never succeeds · ' +
          'canary batch of 1, stops above 0%',
      )
      .waitFor();
    await operation(page).getByText('after the fix').waitFor();
    expect(await operation(page).locator('[data-progress=waiting] dd').innerText()).toBe('59');
    expect(await operation(page).locator('[data-progress=dead_again] dd').innerText()).toBe('1');
    await page.locator('.notice', { hasText: 'The canary stopped a redrive' }).waitFor();
    expect(await page.locator('.notice', { hasText: 'Redriving' }).count()).toBe(0);
    expect(desk.state.letters.filter(({ cycle }) => cycle === 1).length).toBe(1);
    // Canceling needs a confirmation. The selection in the list stays.
    await operation(page).getByRole('button', { name: 'Cancel' }).click();
    const asked = page.getByRole('dialog', { name: 'Cancel this operation?' });
    await asked.getByText('59 messages have not been processed yet and will stay unchanged.').waitFor();
    await expectAccessible(page);
    await asked.getByRole('button', { name: 'Keep it' }).click();
    await asked.waitFor({ state: 'hidden' });
    await operation(page).getByText('Stopped by canary').waitFor();
    await page.getByText('1 selected.').waitFor();
    await operation(page).getByRole('button', { name: 'Cancel' }).click();
    await asked.getByRole('button', { name: 'Cancel operation' }).click();
    await operation(page).getByText('Canceled').waitFor();
    expect(await operation(page).locator('.operation-controls').getByRole('button').count()).toBe(0);
    // Messages that died again are listed with links.
    await operation(page).getByRole('button', { name: '1 dead again: show' }).click();
    const list = page.getByRole('dialog', { name: 'Redrive: messages that died again' });
    await list.getByText('1 message.').waitFor();
    await expectAccessible(page);
    await list.locator('tbody').getByRole('button').click();
    await page.getByRole('dialog', { name: 'Dead letter' }).getByText('History of changes').waitFor();
    expect(allErrors()).toEqual([]);
  });

  test('a redrive is not done while its letters are in flight', async () => {
    Object.assign(desk.state, { atOnce: 120, holdsOutcomes: true });
    const { page } = await desk.open();
    await loggedIn(page);
    await page.getByText('Select all matching (120)').click();
    await page.locator('#letter-actions').getByRole('button', { name: 'Redrive' }).click();
    await page.getByLabel('Start with a canary').uncheck();
    await page.getByRole('button', { name: 'Redrive 120' }).click();
    await operation(page).getByText('All sent').waitFor();
    desk.state.holdsOutcomes = false;
    await operation(page).getByText('Done').waitFor();
  });

  test('shows, pauses and resumes a redrive without a canary, and keeps the balance exact', async () => {
    Object.assign(desk.state, { atOnce: 5, holdsOutcomes: true });
    for (const letter of desk.state.letters) if (letter.reason === 'invalid_message') letter.ifRedriven = 'stored';
    const { page, allErrors } = await desk.open();
    await loggedIn(page);
    await book(page, 'system_1').getByText('Balanced').waitFor();
    await page.getByText('Select all matching (120)').click();
    await page.locator('#letter-actions').getByRole('button', { name: 'Redrive' }).click();
    await page.getByLabel('Start with a canary').uncheck();
    await page.getByRole('button', { name: 'Redrive 120' }).click();
    await operation(page).getByRole('button', { name: 'Pause' }).click();
    await operation(page).getByText('Paused').waitFor();
    await book(page, 'system_1').getByText('In progress').waitFor();
    // Messages in flight are settled, then nothing happens until the operation is resumed.
    Object.assign(desk.state, { atOnce: 120, holdsOutcomes: false });
    await book(page, 'system_1').getByText('Balanced').waitFor();
    await operation(page).getByRole('button', { name: 'Resume' }).click();
    await operation(page).getByText('Done').waitFor();
    await eventually(async () =>
      expect(await operation(page).locator('[data-progress=stored] dd').innerText()).toBe('30'),
    );
    await book(page, 'system_1').getByText('Balanced').waitFor();
    await book(page, 'system_1').locator('[data-progress=stored] dd', { hasText: '5,420' }).waitFor();
    // Stored messages are no longer listed.
    await page.getByRole('button', { name: /^Dead 90$/ }).waitFor();
    await page.getByText('2 causes, most frequent first').waitFor();
    expect(allErrors()).toEqual([]);
  });

  test('requires a reason to discard, and restores discarded messages', async () => {
    const { page, allErrors } = await desk.open();
    await loggedIn(page);
    await rows(page).nth(0).getByRole('checkbox').check();
    await rows(page).nth(1).getByRole('checkbox').check();
    await page.locator('#letter-actions').getByRole('button', { name: 'Discard' }).click();
    const dialog = page.getByRole('dialog', { name: 'Discard dead letters' });
    await dialog.getByText('2 will be discarded.').waitFor();
    await dialog.getByRole('button', { name: 'Discard 2' }).click();
    await dialog.getByText('Enter a reason.').waitFor();
    await dialog.getByLabel('Reason').fill('test orders');
    await dialog.getByRole('button', { name: 'Discard 2' }).click();
    await page.locator('.notice', { hasText: 'Discarding 2 messages.' }).waitFor();
    await page.getByRole('button', { name: /^Discarded 2$/ }).click();
    await eventually(async () => expect(await rows(page).count()).toBe(2));
    await page.getByRole('checkbox', { name: 'Select all listed' }).check();
    await page.locator('#letter-actions').getByRole('button', { name: 'Restore' }).click();
    await page.getByRole('button', { name: 'Restore 2' }).click();
    await page.getByText('No discarded messages.').waitFor();
    await page.getByRole('button', { name: /^Dead 120$/ }).waitFor();
    const restored = desk.state.letters.find(({ history }) => history.length === 2);
    expect(restored?.history.map(({ action, actor }) => `${actor} ${action}`)).toEqual([
      'ana discarded',
      'ana restored',
    ]);
    expect(allErrors()).toEqual([]);
  });

  test('says that a redrive is waiting for the broker, and how many letters it skipped', async () => {
    desk.state.holdsOutcomes = true;
    const { page, allErrors } = await desk.open();
    await loggedIn(page);
    await page.getByText('Select all matching (120)').click();
    await page.locator('#letter-actions').getByRole('button', { name: 'Redrive' }).click();
    await page.getByRole('button', { name: 'Redrive 120' }).click();
    // The canary is waiting for the outcome of the first message.
    await operation(page).locator('[data-progress=on_the_way] dd', { hasText: /^1$/ }).waitFor();
    const away = operation(page).getByText(
      'waiting: the message broker is unavailable (connect ECONNREFUSED) · canary batch of 1',
    );
    for (const redrive of desk.state.operations) redrive.waitsFor = 'connect ECONNREFUSED';
    await away.waitFor();
    for (const redrive of desk.state.operations) redrive.waitsFor = null;
    await away.waitFor({ state: 'detached' });
    for (const letter of desk.state.letters) {
      letter.ifRedriven = 'stored';
      if (letter.state === 'dead' && letter.reason !== 'attempts_exhausted') letter.state = 'discarded';
    }
    desk.state.holdsOutcomes = false;
    await operation(page).getByText('Done').waitFor();
    await operation(page).locator('[data-progress=stored] dd', { hasText: /^61$/ }).waitFor();
    expect(await operation(page).locator('[data-progress=skipped] dd').innerText()).toBe('59');
    expect(allErrors()).toEqual([]);
  });
});
