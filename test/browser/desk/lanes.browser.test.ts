import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { expectAccessible, WIDTHS } from '../browser.ts';
import { calmLane } from '../fake-lanes.ts';
import { expectNoEnglish } from '../left-over-english.ts';
import { describeDesk } from './describe-desk.ts';
import { fillLogin, loggedIn } from './parts-of-the-desk.ts';

describeDesk((desk) => {
  test('says which lane waits for what, and lets an operator pause and resume a lane', async () => {
    const purchase = calmLane('purchase');
    Object.assign(purchase, { waits_for: 'the payment provider', waits_since: '2026-01-01T10:00:00Z', ready: 12_000 });
    desk.state.lanes.push(purchase, { ...calmLane('retired', []), ready: null, unacknowledged: null });
    // Notifications link to the desk.
    const { page, allErrors } = await desk.visit({}, '/desk#lanes');
    const lane = (name: string) => page.locator('.lane', { hasText: name });
    await lane('purchase')
      .getByText(/^Waiting for the payment provider since Jan 1, 2026, .* No attempts are used up\.$/)
      .waitFor();
    await lane('purchase').getByText('RabbitMQ: 12,000 ready, 0 unacknowledged').waitFor();
    await lane('retired').getByText('no kind uses it').waitFor();
    expect(await lane('primary').locator('.pill').count()).toBe(0);
    const pause = page.getByRole('button', { name: 'Pause purchase' });
    expect(await pause.getAttribute('aria-disabled')).toBe('true');
    await loggedIn(page);
    await pause.focus();
    await page.keyboard.press('Enter');
    await lane('purchase')
      .getByText(/^Paused by ana on /)
      .waitFor();
    await page.locator('#announcer', { hasText: /^purchase: Paused\. Paused by ana/ }).waitFor();
    const resume = page.getByRole('button', { name: 'Resume purchase' });
    expect(await page.evaluate<string>('document.activeElement.textContent')).toMatch(/Resume\s+purchase/);
    await expectAccessible(page);
    await resume.click();
    await pause.waitFor();
    expect(purchase.paused_at).toBeNull();
    desk.state.lanes.pop();
    await page.getByRole('button', { name: 'Pause retired' }).waitFor({ state: 'detached' });
    await page.getByRole('link', { name: 'Dead-letter desk' }).click();
    await page.locator('#audit').getByRole('button', { name: 'Show' }).click();
    await page.getByRole('row', { name: /ana Lane paused lane: purchase/ }).waitFor();
    expect(allErrors()).toEqual([]);
  });

  test('shows a blocked group with the messages behind it, and lets an operator release a held group', async () => {
    const at = '2026-01-01T10:00:00Z';
    const group = `<img src=x>${'k'.repeat(240)}`;
    const message = (title: string) => ({
      message_id: randomUUID(),
      kind: 'account',
      source: 'app',
      title,
      accepted_at: at,
    });
    const letter = { ...message('Account created'), error_message: 'the bank is closed' };
    Object.assign(desk.state.line, {
      blocked: [{ lane: 'accounts', group, since: at, dead_letter: letter, waiting: 1 }],
      held: [
        { lane: 'accounts', group: 'acme', message_id: randomUUID(), service: null, since: at, until: at, waiting: 1 },
      ],
      behind: [message('Account closed')],
    });
    const line = {
      ...{ ordered: true, total: { concurrency: 50, rate: '100/s' }, per_group: { concurrency: null, rate: null } },
      ...{ running: 2, backlog: 0, ready_since: null, scheduled: 2, held_groups: 1 },
      ...{ blocked: 1, blocked_groups: 1, blocked_since: at },
    };
    desk.state.lanes.push({ ...calmLane('accounts'), line });
    const { page, allErrors } = await desk.open({ viewport: { width: 390, height: 900 } });
    await page.locator('#blocked').getByRole('heading', { name: group }).waitFor();
    expect(await page.evaluate<number>('document.documentElement.scrollWidth')).toBeLessThanOrEqual(390);
    await page.getByRole('button', { name: '1 message waits behind it' }).click();
    await page.getByRole('dialog').getByRole('link', { name: 'Account closed' }).waitFor();
    await page.keyboard.press('Escape');

    await loggedIn(page);
    await page.getByRole('button', { name: 'Release group acme' }).click();
    await page.locator('#held').waitFor({ state: 'detached' });
    await expectAccessible(page);
    await page.getByRole('link', { name: 'Messages', exact: true }).click();
    await page.getByText('ordered groups · all consumers: 50 at a time, 100/s').waitFor();
    expect(allErrors()).toEqual([]);
  });

  test('fits every screen and has no English left in Portuguese', async () => {
    const since = '2026-01-01T10:00:00Z';
    desk.state.letters = [];
    desk.state.lanes.push(
      {
        ...calmLane('a'.repeat(100)),
        waits_for: 'x'.repeat(300),
        waits_since: since,
        paused_at: since,
        paused_by: 'ana',
      },
      calmLane('parado', []),
    );
    for (const width of WIDTHS) {
      const { page } = await desk.visit({ locale: 'pt-BR', viewport: { width, height: 900 } }, '/kind');
      await page.locator('.lane').nth(2).waitFor();
      await expectAccessible(page);
      expect(await page.evaluate<number>('document.documentElement.scrollWidth')).toBeLessThanOrEqual(width);
      const overflowing = `[...document.querySelectorAll('.lane')].filter((box) => box.scrollWidth > box.clientWidth + 1).length`;
      expect(await page.evaluate<number>(overflowing), `${width} pixels`).toBe(0);
      await expectNoEnglish(page, `lanes at ${width} pixels`);
    }
  });

  test('asks for a login if the session has ended, and says why a lane was not changed', async () => {
    desk.state.lanes.push(calmLane('purchase'));
    const { page } = await desk.visit({}, '/kind');
    await loggedIn(page);
    desk.login.endAllSessions();
    await page.getByRole('button', { name: 'Pause purchase' }).click();
    await fillLogin(page, 'ana', 'right');
    await page.getByRole('button', { name: 'Resume purchase' }).waitFor();
    desk.state.tooSlow = '/v0/lanes/purchase';
    await page.getByRole('button', { name: 'Resume purchase' }).click();
    await page
      .locator('.notice', { hasText: 'The lane was not changed: The destination database took too long' })
      .waitFor();
  });
});
