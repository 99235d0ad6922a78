import { expect, test } from 'vitest';
import { emptyResult } from '../../../tables/verify/result.ts';
import { expectAccessible } from '../browser.ts';
import { describeDesk } from './describe-desk.ts';
import { book } from './parts-of-the-desk.ts';

describeDesk((desk) => {
  test('highlights a difference in the balance and lists the unaccounted rows', async () => {
    desk.state.books.set('system_2', { rows: 3_540, stored: 3_500, missing: 3 });
    const { page, allErrors } = await desk.open();
    const link = book(page, 'system_2').getByRole('button', { name: '3 rows unaccounted for' });
    await link.click();
    const dialog = page.getByRole('dialog', { name: 'Unaccounted rows of system_2' });
    await dialog.getByText('3 found after checking all rows (3,543).').waitFor();
    expect(await dialog.locator('tbody tr').count()).toBe(3);
    await expectAccessible(page);
    await page.keyboard.press('Escape');
    desk.state.books.set('system_2', { rows: 3_540, stored: 3_500, missing: 0 });
    await book(page, 'system_2').getByText('Balanced').waitFor();
    expect(allErrors()).toEqual([]);
  });

  test.each([
    ['en', '1 table stopped', 'public.users lacks a column. Add it again'],
    ['pt-BR', '1 tabela parada', 'Falta uma coluna em public.users. Recrie'],
  ])('names a stopped table, a missing queue and their remedies (%s)', async (locale, verdict, remedy) => {
    const stopped = [{ table: 'public.users', problem: 'column', reason: 'public.users has no column fax' }];
    desk.state.books.set('system_2', { rows: 3_540, stored: 3_500, missing: 0, stopped });
    const counts = { received: 5, duplicates: 2, ignored: 1, waiting: 0, stored: 5, dead: 0, discarded: 0 };
    desk.state.received = [
      { source: 'queue:billing', ...counts, queues: [{ name: 'billing', state: 'missing', backlog: null }] },
      { source: 'webhook:payment', ...counts, stored: 4, queues: [] },
    ];
    const { page, allErrors } = await desk.open({ locale });
    await book(page, 'queue:billing')
      .getByText(/billing (does not exist|não existe)/)
      .waitFor();
    expect(await book(page, 'queue:billing').locator('dd').allInnerTexts()).toEqual(['–', '0', '5', '0', '0']);
    expect(await book(page, 'webhook:payment').getAttribute('data-verdict')).toBe('unaccounted');
    for (const text of [verdict, remedy, 'has no column fax']) await book(page, 'system_2').getByText(text).waitFor();
    await expectAccessible(page);
    expect(allErrors()).toEqual([]);
  });

  test.each([
    ['en', '5 rows differ', '2 missing, 3 different, 1 surplus.', 'not compared yet'],
    ['pt-BR', '5 linhas divergem', 'ausentes: 2, diferentes: 3, excedentes: 1.', 'ainda não comparada'],
  ])('shows what the comparison of each table has found (%s)', async (locale, verdict, found, never) => {
    const verified = { ...emptyResult(), missing: 2, different: 3, surplus: 1, dead: 1 };
    desk.state.books.set('system_2', { rows: 3_540, stored: 3_500, missing: 0, verified });
    const { page, allErrors } = await desk.open({ locale });
    for (const text of [verdict, found, 'verify --repair']) await book(page, 'system_2').getByText(text).waitFor();
    await book(page, 'system_1').getByText(never).waitFor();
    await expectAccessible(page);
    expect(allErrors()).toEqual([]);
  });

  test('shows how many rows were deleted, and that they cannot be listed', async () => {
    desk.state.books.set('system_2', { rows: 3_540, stored: 3_502, missing: 0 });
    const { page, allErrors } = await desk.open();
    const tooMany = book(page, 'system_2').getByRole('button', { name: '2 more orders than rows' });
    await tooMany.waitFor();
    expect(await book(page, 'system_2').getAttribute('data-verdict')).toBe('unaccounted');
    expect(await book(page, 'system_2').locator('dd').allInnerTexts()).toEqual(['0', '0', '3,502', '40', '0']);
    await tooMany.click();
    const dialog = page.getByRole('dialog', { name: 'Unaccounted rows of system_2' });
    await dialog
      .getByText(/^There are 2 more orders than the source has rows\. .* Deleted rows cannot be listed/)
      .waitFor();
    await dialog.getByText('None: every existing row is accounted for.').waitFor();
    expect(await dialog.locator('tbody tr').count()).toBe(0);
    expect(allErrors()).toEqual([]);
  });
});
