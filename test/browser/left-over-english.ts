import type { Page } from 'playwright-core';
import { expect } from 'vitest';
import { LIBRARY_TEXTS } from '../page/all-texts.ts';
import { createText } from '../../apis/pages/browser/text/language.js';
import { orderTexts } from '../../plugins/orders/pages/browser/text/order-texts.js';
import { shopTexts } from '../../plugins/orders/pages/browser/text/shop-texts.js';

/** The texts of the demonstration's desk. */
const texts = { ...LIBRARY_TEXTS, ...orderTexts, ...shopTexts };

/** Returns a text of the desk in Portuguese. */
export const { text: pt } = createText(texts, 'pt-BR');

const FORMS = /\{([^{}|]+)\|([^{}|]+)\}/g;
/** Every text in the singular and in the plural. */
const TEXTS = Object.values(texts).flatMap(([english, portuguese]) =>
  ['$1', '$2'].map((form) => [english.replaceAll(FORMS, form), portuguese.replaceAll(FORMS, form)] as const),
);
const PORTUGUESE = new Set(TEXTS.map(([, portuguese]) => portuguese));

/** Common English words that do not exist in Portuguese, to detect English texts from elsewhere, such as API messages. */
const WORDS =
  /(?<!\p{L})(the|of|and|is|are|was|were|with|this|that|its?|not|has|have|been|dead|letters?|redrive|discard|choose|which|what|why|when|from|to|by|now|stored|log in)(?!\p{L})/iu;

/** Patterns for the English texts, with a wildcard for each placeholder. Texts that are identical in Portuguese are left out. */
const SENTENCES = TEXTS.flatMap(([text]) => {
  if (PORTUGUESE.has(text) || !/\p{L}{2}/u.test(text.replaceAll(/\{\w+\}/g, ''))) return [];
  const parts = text.trim().split(/\{\w+\}/);
  return new RegExp(
    `^${parts.map((part) => part.replaceAll(/[.*+?^${}()|[\]\\]/g, String.raw`\$&`)).join('.+')}$`,
    's',
  );
});

/** Message IDs, because a random ID may contain a word such as "dead". */
const ID = /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g;

/** Collects every visible or accessible text of the page, except code. */
const SHOWN = `(() => {
  const texts = [document.title];
  for (const box of document.body.querySelectorAll('*')) {
    if (box.closest('code, pre, script, style, template') || !box.checkVisibility()) continue;
    for (const name of ['aria-label', 'aria-description', 'title', 'placeholder', 'alt'])
      if (box.hasAttribute(name)) texts.push(box.getAttribute(name));
    for (const node of box.childNodes) if (node.nodeType === Node.TEXT_NODE) texts.push(node.data);
  }
  return [...new Set(texts.map((text) => text.trim()).filter((text) => text !== ''))];
})()`;

/** Expects that a Portuguese page with Portuguese data contains no English. */
export async function expectNoEnglish(page: Page, where: string): Promise<void> {
  const shown = await page.evaluate<string[]>(SHOWN);
  expect(shown.length, where).toBeGreaterThan(30);
  const words = shown.map((text) => text.replaceAll(ID, ''));
  const left = words.filter((text) => WORDS.test(text) || SENTENCES.some((sentence) => sentence.test(text)));
  expect(left, where).toEqual([]);
}
