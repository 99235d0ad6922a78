import type { BrowserContextOptions, Page } from 'playwright-core';
import { DESK_TOKEN } from '../../../apis/pages/browser/view/request.js';
import { logIn as logInByApi } from '../../harness/desk-login.ts';

// Locators and actions shared by the desk's tests.

export const rows = (page: Page) => page.locator('#letter-list .letter');
export const group = (page: Page, words: string) => page.locator('.group', { hasText: words });
/** The newest operation. */
export const operation = (page: Page) => page.locator('.operation').first();
export const book = (page: Page, source: string) => page.locator('.book', { hasText: source });

/** Opens and submits the login dialog, without waiting for the result. */
export async function logIn(page: Page, name = 'ana', password = 'right') {
  await page.locator('#who').getByRole('button', { name: 'Log in' }).click();
  await fillLogin(page, name, password);
}

/** Resolves with the options of a browser in which the operator of a real desk has already logged in. */
export async function asOperator(desk: { url: string }): Promise<BrowserContextOptions> {
  const localStorage = [{ name: DESK_TOKEN, value: (await logInByApi(desk)).token }];
  return { storageState: { cookies: [], origins: [{ origin: desk.url, localStorage }] } };
}

/** Submits the login dialog that is already open. */
export async function fillLogin(page: Page, name: string, password: string) {
  const dialog = page.getByRole('dialog', { name: 'Log in' });
  await dialog.getByLabel('Name').fill(name);
  await dialog.getByLabel('Password').fill(password);
  await dialog.getByRole('button', { name: 'Log in' }).click();
}

/** Logs in as an operator and waits for the result. */
export const loggedIn = async (page: Page) => {
  await logIn(page);
  await page.locator('#who').getByText('ana').waitFor();
};
