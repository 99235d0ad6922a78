import { type Browser, chromium, type Page } from 'playwright-core';
import { findChromium } from '../../test/harness/chromium.ts';
import { quantile } from '../result.ts';

// Code for the page is passed as text, because this file is type-checked without the browser's types.
const READ_PAINT = `performance.getEntriesByName('first-contentful-paint')[0]?.startTime ?? null`;
/** The browser only reports main-thread tasks of 50 ms or more. */
const WATCH_TASKS = `
  globalThis.longest = 0;
  new PerformanceObserver((list) => {
    for (const { duration } of list.getEntries()) longest = Math.max(longest, duration);
  }).observe({ type: 'longtask' });`;
const VIEWPORT = { viewport: { width: 1440, height: 900 } };

export function launchBrowser(executablePath = findChromium()): Promise<Browser> {
  if (executablePath === undefined) throw new Error('there is no Chromium; apt-get install chromium');
  return chromium.launch({ executablePath, args: ['--no-sandbox', '--disable-dev-shm-usage'] });
}

/** Measures first paint, transfer size and the longest main-thread tasks of a page, in a new browser. */
export async function measurePage(url: string, { times, seconds }: { times: number; seconds: number }) {
  const browser = await launchBrowser();
  try {
    // The first visit also starts browser processes, so it is not measured.
    await visit(browser, url);
    const visits = [];
    for (let time = 0; time < times; time += 1) visits.push(await visit(browser, url));
    const paints = visits.map(({ firstPaint }) => firstPaint);

    const page = await browser.newPage(VIEWPORT);
    await page.addInitScript({ content: WATCH_TASKS });
    await page.goto(url, { waitUntil: 'load' });
    // By then, the page has rendered its first data.
    await page.waitForTimeout(3_000);
    const whileLoading = await longestTask(page);
    await page.waitForTimeout(seconds * 1_000);
    const rows: [string, number][] = [
      ['first paint p50, ms', quantile(paints, 0.5)],
      ['first paint p95, ms', quantile(paints, 0.95)],
      ['transferred over the network, kB', Math.max(...visits.map(({ bytes }) => bytes)) / 1_000],
      ['longest main-thread task during page load, ms (0: below 50)', whileLoading],
      [`longest main-thread task in the next ${seconds} s, ms (0: below 50)`, await longestTask(page)],
    ];
    return { head: ['', ''], rows };
  } finally {
    await browser.close();
  }
}

/** Milliseconds, since the previous call. */
async function longestTask(page: Page): Promise<number> {
  const longest = await page.evaluate<number>('longest');
  await page.evaluate('longest = 0');
  return longest;
}

/** Milliseconds from the start of navigation to the first contentful paint, and the bytes transferred. */
async function visit(browser: Browser, url: string): Promise<{ firstPaint: number; bytes: number }> {
  const page = await browser.newPage(VIEWPORT);
  const network = await page.context().newCDPSession(page);
  await network.send('Network.enable');
  let bytes = 0;
  network.on('Network.loadingFinished', ({ encodedDataLength }) => (bytes += encodedDataLength));
  await page.goto(url, { waitUntil: 'load' });
  // Includes the requests that the page sends after loading.
  await page.waitForTimeout(500);
  const firstPaint = await page.evaluate<number | null>(READ_PAINT);
  if (firstPaint === null) throw new Error(`${url} painted nothing`);
  await page.close();
  return { firstPaint, bytes };
}
