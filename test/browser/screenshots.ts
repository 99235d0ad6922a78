import { mkdir } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import type { Page } from 'playwright-core';
import { openPage, startBrowser } from './browser.ts';

/**
 * `make screenshots` takes screenshots of the pages in use and saves them to docs/screenshots. It needs a running system with
 * some activity: run `make start_with_logs`, then `make sample` just before this. INGESTION_URL selects another storefront.
 * The screenshots of a project without orders come from kind.browser.test.ts.
 */
const FOLDER = fileURLToPath(new URL('../../docs/screenshots', import.meta.url));
const url = process.env.INGESTION_URL ?? 'http://127.0.0.1:8000';

const answers = await fetch(`${url}/health/ready`).then(
  ({ ok }) => ok,
  () => false,
);
if (!answers) {
  console.error(`No storefront is ready at ${url}. Run make start_with_logs and make sample first.`);
  process.exit(1);
}
await mkdir(FOLDER, { recursive: true });
const browser = await startBrowser();
try {
  await take('timeline', '/', '#message-stream .row', openTimeline);
  await take('desk', '/desk', '.letter');
} finally {
  await browser.close();
}

/** Waits for some entries of a list before the screenshot. The sample data includes orders that always become dead letters. */
async function take(name: string, path: string, entries: string, prepare?: (page: Page) => Promise<unknown>) {
  const { page, close } = await openPage(browser, `${url}${path}`, { viewport: { width: 1440, height: 1000 } });
  await page.locator(entries).nth(5).waitFor();
  await prepare?.(page);
  // Waits for animations to finish.
  await page.waitForTimeout(1_500);
  await page.screenshot({ path: `${FOLDER}/${name}.png` });
  console.log(`docs/screenshots/${name}.png`);
  await close();
}

/** Opens an order that failed at least once, preferably a dead letter. */
async function openTimeline(page: Page): Promise<void> {
  const dead = page.locator('#message-stream .row[data-outcome=dead]');
  const row = (await dead.count()) > 0 ? dead : page.locator('#message-stream .row[data-outcome=retrying]');
  // Pauses the list, so that its rows do not move.
  await page.locator('#messages-pause').click();
  await row.first().click();
  await page.locator('.attempt[data-record=recorded]').first().waitFor();
}
