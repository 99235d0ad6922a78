import { expect, test } from 'vitest';
import { ApiError } from '../../../apis/http/errors.ts';
import { eventually } from '../../harness/eventually.ts';
import { ID } from '../fake-id.ts';
import { fakeLetter } from '../fake-letters.ts';
import { describeDesk } from './describe-desk.ts';
import { fillLogin } from './parts-of-the-desk.ts';

describeDesk((desk) => {
  test('says why a job cannot be edited, instead of offering an edit', async () => {
    desk.state.letters = [{ ...fakeLetter({ message_id: ID }), not_editable: 'STEPS_DONE' }];
    const { page } = await desk.open({}, `/desk#letter=${ID}`);
    const letter = page.getByRole('dialog', { name: 'Dead letter' });
    await letter.getByRole('button', { name: 'Log in' }).click();
    await fillLogin(page, 'ana', 'right');
    await letter.getByText('Log in as an operator').waitFor({ state: 'hidden' });
    await letter.getByText('so it can no longer be edited').waitFor();
    await letter.getByRole('button', { name: 'Redrive', exact: true }).waitFor();
    expect(await letter.getByRole('button', { name: 'Edit and redrive' }).count()).toBe(0);
  });

  test('edits an order, shows validation errors, and lists the changes in the history', async () => {
    desk.state.letters = [
      fakeLetter({ message_id: ID, price: '-1.00', reason: 'invalid_message', error_kind: 'invalid_message' }),
    ];
    const { page, errors } = await desk.open({}, `/desk#letter=${ID}`);
    const letter = page.getByRole('dialog', { name: 'Dead letter' });
    await letter.getByText('Log in as an operator').waitFor();
    await letter.getByRole('button', { name: 'Log in' }).click();
    await fillLogin(page, 'ana', 'right');
    await letter.getByRole('button', { name: 'Edit and redrive' }).click();
    const edit = page.getByRole('dialog', { name: 'Edit and redrive' });
    const json = edit.getByLabel('Full message');
    const send = edit.getByRole('button', { name: 'Save and redrive' });
    await send.click();
    await edit.locator('.field', { hasText: 'Price' }).getByText('is not a positive number').waitFor();
    expect(await page.evaluate('document.activeElement.getAttribute("aria-invalid")')).toBe('true');
    await edit.getByLabel('Price').fill('19.90');
    expect(await json.inputValue()).toContain('"price": "19.90"');
    await json.fill((await json.inputValue()).replace('White mug', 'Blue mug'));
    expect(await edit.getByLabel('Product').inputValue()).toBe('Blue mug');
    await json.fill('{');
    await edit.getByText('The message must be a JSON object.').waitFor();
    expect(await edit.getByLabel('Product').isDisabled()).toBe(true);
    await json.press('Control+z');
    await edit.getByLabel('Comment').fill('price from the shop');
    desk.state.refusal = new ApiError(400, 'ORDER_INVALID', 'invalid order: product is not sold any more');
    await send.click();
    await edit.locator('.field', { hasText: 'Product' }).getByText('product is not sold any more').waitFor();
    // Some errors cannot be resolved by another edit.
    desk.state.refusal = new ApiError(409, 'LETTER_IS_COPY', 'This is a copy of message 1: discard this one.');
    await send.click();
    await edit.getByText('the same data is stored twice. Discard it instead.').waitFor();
    expect(await edit.getByRole('button', { name: 'Check its current state and keep my text' }).count()).toBe(0);
    // After a conflict, the typed text stays.
    const [stored] = desk.state.letters;
    if (stored) stored.cycle = 3;
    await send.click();
    await edit.getByText('this dead letter changed while').waitFor();
    await edit.getByRole('button', { name: 'Check its current state and keep my text' }).click();
    await edit.getByText('It is a dead letter again, after rerun 3.').waitFor();
    expect(await edit.getByLabel('Price').inputValue()).toBe('19.90');
    await send.click();
    await edit.waitFor({ state: 'hidden' });
    await letter.locator('.message-state', { hasText: 'Stored' }).waitFor();
    await letter.getByText('price from the shop').waitFor();
    expect(await letter.locator('[data-diff=removed] code').allInnerTexts()).toEqual([
      '    "product": "White mug",',
      '    "price": "-1.00",',
    ]);
    expect(await letter.locator('[data-diff=added] code').allInnerTexts()).toEqual([
      '    "product": "Blue mug",',
      '    "price": "19.90",',
    ]);
    await page.keyboard.press('Escape');
    // The `close` event fires asynchronously.
    await eventually(async () => expect(await page.evaluate('location.hash')).toBe(''));
    expect(errors()).toEqual([]);
  });
});
