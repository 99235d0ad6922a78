import { expect, test } from 'vitest';
import { expectAccessible, expectNoneHigher, expectNothingOver, WIDTHS } from '../browser.ts';
import { HOSTILE } from '../hostile-names.ts';
import { ID } from '../fake-id.ts';
import { fakeLetter } from '../fake-letters.ts';
import { describeDesk } from './describe-desk.ts';
import { rows } from './parts-of-the-desk.ts';

describeDesk((desk) => {
  test('shows any text as plain text without breaking the layout', async () => {
    const [longest = ''] = [...HOSTILE].sort((a, b) => b.length - a.length);
    desk.state.letters = HOSTILE.map((name, index) =>
      fakeLetter({
        title: name,
        source: name.slice(0, 60),
        error_message: name,
        error_kind: name.slice(0, 40),
        minutesAgo: index,
        ...(name === longest && { message_id: ID }),
        history: [
          {
            at: new Date().toISOString(),
            actor: name.slice(0, 100),
            action: 'edited',
            operation_id: null,
            comment: name,
            before: { cycle: 0, attempt: 5, reason: name.slice(0, 60), error_kind: 'transient', error_message: name },
            body_before: JSON.stringify({ order: { product: 'before' } }),
            body_after: JSON.stringify({ order: { product: name } }),
          },
        ],
        headers: { [name.slice(0, 200)]: name },
      }),
    );
    desk.state.books = new Map([[HOSTILE[2]?.slice(0, 60) ?? '', { rows: 3, stored: 2, missing: 0 }]]);
    for (const width of WIDTHS) {
      const { page, allErrors, close } = await desk.open({ viewport: { width, height: 900 } });
      page.on('dialog', () => expect.unreachable('a text was executed'));
      await rows(page).nth(4).waitFor();
      expect(await page.locator('#letter-list .row-title').allInnerTexts()).toContain(HOSTILE[0]);
      expect(await page.locator('main img, main script, main b').count()).toBe(0);
      await page.evaluate(`location.hash = '#letter=${ID}'`);
      await page.locator('.message-title').waitFor();
      expect((await page.locator('.message-title').innerText()).length).toBe(10_000);
      await page.locator('#letter-body summary').click();
      await page.locator('#letter-headers summary').click();
      await expectNothingOver(page, ['html', 'dialog[open] .dialog-body', '#letter-list', '#group-list']);
      await expectNoneHigher(page, '.letter', 260);
      // A cause is never cut off, and has up to 300 characters.
      await expectNoneHigher(page, '.group', 600);
      await expectAccessible(page);
      expect(allErrors()).toEqual([]);
      await close();
    }
  });
});
