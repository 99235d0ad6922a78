import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { Result } from 'axe-core';
import { chromium, type Browser, type BrowserContext, type BrowserContextOptions, type Page } from 'playwright-core';
import { expect } from 'vitest';
import { findBrowserForTests } from '../harness/chromium.ts';
import { eventually, LONGEST_WAIT } from '../harness/eventually.ts';

/** Path of the browser; undefined if none is installed. */
export const CHROMIUM = findBrowserForTests();

/** Viewport widths of a phone and of a desktop in pixels. */
export const WIDTHS = [390, 1440];

/** Starts the installed browser. Throws if there is none. */
export async function startBrowser(): Promise<Browser> {
  if (CHROMIUM === undefined || !existsSync(CHROMIUM))
    throw new Error('Chromium is not installed; run apt-get install chromium');
  // Chromium's sandbox does not start as root or in containers, and is not needed for our own pages.
  return chromium.launch({
    executablePath: CHROMIUM,
    timeout: LONGEST_WAIT,
    args: ['--no-sandbox', '--disable-dev-shm-usage', '--disable-gpu', '--disable-gpu-rasterization'],
  });
}

/** Turns on a page's animations. They are off by default, because drawing them without a GPU takes much CPU. */
export const WITH_MOTION = { reducedMotion: 'no-preference' } as const;

/** Creates an English context for a desktop without animations, whose pages wait as long as `eventually` does. */
export async function newContext(browser: Browser, options: BrowserContextOptions = {}): Promise<BrowserContext> {
  const context = await browser.newContext({
    locale: 'en-US',
    viewport: { width: 1440, height: 900 },
    reducedMotion: 'reduce',
    ...options,
  });
  context.setDefaultTimeout(LONGEST_WAIT);
  return context;
}

/**
 * Opens a URL in a new browser context and collects errors: console messages, exceptions and violations of the content
 * security policy.
 */
export async function openPage(browser: Browser, url: string, options: BrowserContextOptions = {}) {
  // The server would compress each of the page's many files again. The test of the transfer size covers compression.
  const context = await newContext(browser, { extraHTTPHeaders: { 'x-no-compression': '1' }, ...options });
  const page = await context.newPage();
  const errors: string[] = [];
  page.on('console', (message) => {
    if (message.type() === 'error' || message.type() === 'warning') errors.push(message.text());
  });
  page.on('pageerror', (error) => errors.push(String(error)));
  await page.goto(url);
  return {
    page,
    /** Errors, except the browser's own messages about an unavailable server. */
    errors: () => errors.filter((error) => !/WebSocket connection to|Failed to load resource/.test(error)),
    /** All errors and warnings. */
    allErrors: () => errors,
    close: () => context.close(),
  };
}
export type OpenPage = Awaited<ReturnType<typeof openPage>>;

const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

/** Expects no violations of WCAG 2.2 AA or of axe's best practices. */
export async function expectAccessible(page: Page): Promise<void> {
  // Waits for animations to finish, because colors are checked too.
  // Code that runs in the page is a string because test files are type-checked without DOM types.
  const still = `document.getAnimations().every((animation) =>
    animation.effect?.getComputedTiming().iterations === Infinity || animation.playState !== 'running')`;
  // Polls from outside, because the content security policy forbids `eval` in the page.
  await eventually(async () => expect(await page.evaluate(still)).toBe(true));
  if (!(await page.evaluate(`'axe' in window`))) await page.evaluate(AXE);
  const violations = await page.evaluate<Result[]>(
    `axe.run({ resultTypes: ['violations'] }).then(({ violations }) => violations)`,
  );
  const found = violations.map(({ id, nodes }) => `${id}: ${nodes.map(({ html }) => html.slice(0, 300)).join(' | ')}`);
  expect(found).toEqual([]);
}

/** Makes the page ask its API now, instead of after its interval. */
export const pollNow = (page: Page): Promise<unknown> => page.evaluate(`dispatchEvent(new Event('online'))`);

/** Reads a number from the page, with commas or points as thousands separators. */
export async function numberIn(page: Page, selector: string): Promise<number> {
  const text = await page.locator(selector).innerText();
  if (!/^[\d.,]+$/.test(text)) throw new Error(`${selector} shows "${text}"`);
  return Number(text.replaceAll(/[.,]/g, ''));
}

/**
 * Opens a page while the first request for one of its files fails, and waits until the page is live. Resolves with the number
 * of requests for that file.
 */
export async function loadsDespite(page: Page, url: string, file: string): Promise<number> {
  let asked = 0;
  await page.route(file, (route) => {
    asked += 1;
    return asked === 1 ? route.abort('failed') : route.continue();
  });
  await page.goto(url);
  await page.locator('#connection[data-state=live]').waitFor();
  return asked;
}

/** Expects that the content of these elements does not overflow horizontally. */
export async function expectNothingOver(page: Page, boxes: readonly string[]): Promise<void> {
  for (const box of boxes) {
    const element = `document.querySelector('${box}')`;
    const isWithin = await page.evaluate(`${element}.scrollWidth <= ${element}.clientWidth + 1`);
    expect([box, isWithin]).toEqual([box, true]);
  }
}

/** Expects that no text is cut off or sticks out of its box, on the page or in the open dialog. */
export async function expectNothingCutOff(page: Page): Promise<void> {
  expect(await page.evaluate<string[]>(`(${CUT_TEXTS})()`)).toEqual([]);
}

const CUT_TEXTS = `() => {
  const root = [...document.querySelectorAll('dialog[open]')].at(-1) ?? document.documentElement;
  const isCut = (box) => {
    const { overflowX, overflowY, clipPath } = getComputedStyle(box);
    // Texts for screen readers are clipped on purpose.
    if (clipPath !== 'none' || !(box instanceof HTMLElement) || box.matches('input') || !box.checkVisibility()) return false;
    const isTooWide = box.clientWidth > 0 && box.scrollWidth > box.clientWidth + 1 && overflowX !== 'auto';
    return isTooWide || (overflowY === 'hidden' && box.scrollHeight > box.clientHeight + 1);
  };
  return [root, ...root.querySelectorAll('*:not(.toasts *)')].filter(isCut).map((box) => box.className + ': ' + box.innerText.slice(0, 80));
}`;

/** Expects that no matching element is higher than the given number of pixels. */
export async function expectNoneHigher(page: Page, selector: string, pixels: number): Promise<void> {
  const heights = await page.evaluate<number[]>(
    `[...document.querySelectorAll('${selector}')].map((box) => box.scrollHeight)`,
  );
  expect(Math.max(...heights)).toBeLessThanOrEqual(pixels);
}

/** Expects that no texts overlap, on the page or in the open dialog. Notifications overlap the page on purpose. */
export async function expectNoTextOverAnother(page: Page): Promise<void> {
  expect(await page.evaluate<string[]>(`(${OVERLAPPING_TEXTS})()`)).toEqual([]);
}

const OVERLAPPING_TEXTS = `() => {
  // The visible part of each line.
  function seenLines(node) {
    const range = document.createRange();
    range.selectNodeContents(node);
    const lines = [...range.getClientRects()].map(({ left, right, top, bottom }) => ({ node, left, right, top, bottom }));
    for (let box = node.parentElement; box !== null; box = box.parentElement) {
      if (getComputedStyle(box).overflowX === 'visible') continue;
      const edge = box.getBoundingClientRect();
      for (const line of lines) {
        line.left = Math.max(line.left, edge.left);
        line.right = Math.min(line.right, edge.right);
        line.top = Math.max(line.top, edge.top);
        line.bottom = Math.min(line.bottom, edge.bottom);
      }
    }
    return lines;
  }
  const lines = [];
  const root = [...document.querySelectorAll('dialog[open]')].at(-1) ?? document.body;
  const texts = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const { parentElement: box, data } = texts.currentNode;
    if (data.trim() !== '' && box.checkVisibility() && !box.closest('.skip, .toasts'))
      lines.push(...seenLines(texts.currentNode));
  }
  // Letters may reach slightly into the next line.
  const isOver = (a, b) => a.node !== b.node
    && Math.min(a.right, b.right) - Math.max(a.left, b.left) > 1
    && Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 4;
  return lines.flatMap((a, index) =>
    lines.slice(index + 1).filter((b) => isOver(a, b)).map((b) => a.node.data.trim() + ' | ' + b.node.data.trim()));
}`;
