import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { describeDesk } from './describe-desk.ts';
import { book, fillLogin, group, loggedIn, logIn, rows } from './parts-of-the-desk.ts';

/** Sets the flags that the server writes into the markup, before the scripts of each later page run. */
const setFlags = (page: Page, flags: { reading?: string; lacks?: string }) =>
  page.addInitScript(
    `document.addEventListener('readystatechange', () => Object.assign(document.body.dataset, ${JSON.stringify(flags)}));`,
  );

describeDesk((desk) => {
  test('disables actions for viewers and without a login, and says why', async () => {
    const { page } = await desk.open();
    const redrive = page.locator('#letter-actions').getByRole('button', { name: 'Redrive' });
    await page.getByText('Log in as an operator to make changes.').waitFor();
    expect(await redrive.getAttribute('aria-disabled')).toBe('true');
    expect(await redrive.getAttribute('aria-description')).toContain('Log in as an operator');
    await redrive.click({ force: true });
    expect(await page.locator('dialog[open]').count()).toBe(0);
    await logIn(page, 'vito', 'wrong');
    await page.getByText('Wrong username or password.').waitFor();
    await fillLogin(page, 'vito', 'right');
    await page.getByText('You are logged in as a viewer. Only operators can make changes.').waitFor();
    expect(await redrive.getAttribute('aria-description')).toContain('viewer');
    await page.reload();
    await page.locator('#who').getByText('vito').waitFor();
    await page.getByRole('button', { name: 'Log out' }).click();
    await page.getByText('Log in as an operator to make changes.').waitFor();
    expect(await page.evaluate('document.activeElement.textContent.trim()')).toBe('Log in');
    await loggedIn(page);
    expect(await redrive.getAttribute('aria-description')).toBe('Select some dead letters first.');
    await page.getByText('Select all matching (120)').click();
    await page.getByText('All matching selected (120).').waitFor();
    expect(await redrive.getAttribute('aria-disabled')).toBeNull();
    await rows(page).first().getByRole('checkbox').uncheck();
    await page.getByText('49 selected.').waitFor();
  });

  test('asks for a new login when the session has ended, and keeps what was typed', async () => {
    const { page, errors } = await desk.open();
    await loggedIn(page);
    await group(page, 'out of range').getByRole('button', { name: 'Discard' }).click();
    const dialog = page.getByRole('dialog', { name: 'Discard dead letters' });
    await dialog.getByLabel('Reason').fill('ids beyond all bounds');
    desk.login.endAllSessions();
    await dialog.getByRole('button', { name: 'Discard 30' }).click();
    await page.getByText('Log in to continue where you left off').waitFor();
    await page.keyboard.press('Escape');
    await dialog.getByText(/^Nothing was changed: /).waitFor();
    expect(await dialog.getByLabel('Reason').inputValue()).toBe('ids beyond all bounds');
    await dialog.getByRole('button', { name: 'Discard 30' }).click();
    await fillLogin(page, 'ana', 'right');
    await page.locator('.notice', { hasText: 'Discarding 30 messages.' }).waitFor();
    expect(desk.state.operations.map(({ comment }) => comment)).toEqual(['ids beyond all bounds']);
    expect(errors()).toEqual([]);
  });

  test('renews the session while the page is used, and says when it has ended', async () => {
    desk.login.options.lifetime = 21;
    const { page, allErrors } = await desk.open();
    await loggedIn(page);
    await page.keyboard.press('Shift');
    await eventually(() => expect(desk.login.counts.renewals).toBeGreaterThan(0));
    await page.locator('.notice', { hasText: 'Your session has ended.' }).waitFor();
    expect(allErrors()).toEqual([]);
  });

  test.each([
    ['20 minutes ahead', 1_200_000],
    ['20 minutes behind', -1_200_000],
  ])('stays logged in after a reload if the browser clock is %s', async (_what, off) => {
    const { page, allErrors } = await desk.open();
    await page.addInitScript(`const now = Date.now; Date.now = () => now() + ${off};`);
    await page.reload();
    await loggedIn(page);
    await page.reload();
    await page.locator('#who').getByText('ana').waitFor();
    await page.locator('#connection[data-state=live]').waitFor();
    await book(page, 'system_1').getByText('Balanced').waitFor();
    expect(await page.locator('#who').getByText('ana').count()).toBe(1);
    expect(allErrors()).toEqual([]);
  });

  test('asks for a login if reading requires one', async () => {
    desk.state.needsLoginToRead = true;
    const { page, errors } = await desk.visit();
    const notice = page.locator('.notice', { hasText: 'Log in to see the dead letters' });
    await notice.getByRole('button', { name: 'Log in' }).click();
    await fillLogin(page, 'vito', 'right');
    await rows(page).first().waitFor();
    await notice.waitFor({ state: 'hidden' });
    expect(errors()).toEqual([]);
  });

  /** Follows a link to a message on a private page. The message's dialog loads after the login has opened. */
  async function followPrivateLink(path: string) {
    desk.state.needsLoginToRead = true;
    const { page } = await desk.visit({}, '/icon.svg');
    await setFlags(page, { reading: 'private' });
    const login = page.getByRole('dialog', { name: 'Log in' });
    await page.route('**/message/dialog.js', async (route) => {
      await login.waitFor();
      await route.continue();
    });
    await page.goto(`${desk.url}${path}#message=${desk.state.letters[0]?.message_id}`);
    await page.evaluate(`import('./message/dialog.js').then(() => new Promise((resolve) => setTimeout(resolve)))`);
    expect(await page.evaluate('document.activeElement.name')).toBe('name');
    return { page, login };
  }

  test.each(['/', '/kind', '/desk'])('shows a linked message after the login on the private page %s', async (path) => {
    const { page } = await followPrivateLink(path);
    await fillLogin(page, 'vito', 'right');
    await page.locator('#message-dialog .message-title').waitFor();
    expect(page.url()).toContain('#message=');
  });

  test('keeps a linked message if the login is closed, and offers the login again', async () => {
    const { page, login } = await followPrivateLink('/desk');
    await login.getByRole('button', { name: 'Close' }).click();
    await page.locator('#message-dialog').getByRole('button', { name: 'Log in' }).click();
    await fillLogin(page, 'vito', 'right');
    await page.locator('#message-dialog .message-title').waitFor();
  });

  test.each(['/kind', '/desk'])('does not report a missing login as no response on %s', async (path) => {
    const { page } = await desk.visit({}, '/icon.svg');
    await page.route(/\/v0\/(overview|dead-letters)/, (route) =>
      route.request().headers()['x-desk-token'] ? route.continue() : route.fulfill({ status: 401, json: {} }),
    );
    await page.goto(`${desk.url}${path}`);
    await page.locator('.notice', { hasText: 'Log in to see' }).waitFor();
    expect(await page.locator('#connection').isVisible()).toBe(false);
    await loggedIn(page);
    await page.locator('#connection[data-state=live]').waitFor();
  });

  test('shows no dead-letter queue before the login if there is no broker', async () => {
    desk.state.needsLoginToRead = true;
    const { page } = await desk.visit();
    await setFlags(page, { lacks: 'broker letters' });
    await page.reload();
    await page.getByText('Log in to see the dead letters').waitFor();
    await page.locator('#audit').waitFor();
    expect(await page.locator('#queue').count()).toBe(0);
  });

  test('stops asking for a login at once, however slow the next responses are', async () => {
    desk.state.needsLoginToRead = true;
    const { page, errors } = await desk.visit();
    for (const part of ['balance', 'groups', 'letters', 'operations'])
      await page.locator(`#${part}`).getByText('Could not load').waitFor();
    await page.getByText('Log in to see the dead letters').waitFor();
    const held: (() => Promise<void>)[] = [];
    const reads = /\/v0\/(dead-letters|lanes|operations|balance)/;
    await page.route(reads, (route) => void held.push(() => route.continue()));
    await page.locator('#who').getByRole('button', { name: 'Log in' }).click();
    await fillLogin(page, 'vito', 'right');
    await page.locator('#who').getByText('vito').waitFor();
    expect(await page.locator('body').innerText()).not.toMatch(/Could not load|Log in to see|No response/);
    await page.locator('#groups[aria-busy=true]').waitFor();
    await eventually(async () => {
      await Promise.all(held.splice(0).map((send) => send()));
      expect(await rows(page).count()).toBeGreaterThan(0);
    });
    expect(errors()).toEqual([]);
  });
});
