import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { chooseLocale, createFormats, createText } from '../text/language.js';
import { button, byId, draw, icon, iconButton } from './html.js';
import { startTheme } from './theme.js';

/** @import { Text, TextKey } from '../text/language.js' */
/** @typedef {typeof import('../text/texts.js').texts} SharedTexts */
/**
 * The context shared by all parts of a page.
 * @template {SharedTexts} [T=SharedTexts] @typedef {ReturnType<typeof startPage<T>>} Page
 */

/** Plugin scripts add UI strings here before the page starts. Plugin strings override built-in strings with the same key. */
export const pluginTexts = {};

/** Sets up a page in the browser's preferred language. @template {SharedTexts} T @param {T} texts */
export function startPage(texts) {
  const locale = chooseLocale(navigator.languages);
  const all = { ...texts, ...pluginTexts };
  const text = createText(all, locale);
  if (locale === 'pt-BR') translateMarkup(text);
  startTheme(text);
  /** @type {Set<() => void>} */
  const drawings = new Set();
  let isAsked = false;
  return {
    text,
    /** Registers the UI strings for a lazy-loaded module. @param {import('../text/texts.js').Texts} more */
    addTexts: (more) => void Object.assign(all, more, pluginTexts),
    formats: createFormats(locale),
    clock: createServerClock(),
    notices: startNotices(text),
    everySecond,
    announce: createAnnouncer(byId('announcer')),
    drawings,
    /** Schedules a full redraw. Calls in the same tick are batched. */
    draw: () => {
      if (isAsked) return;
      isAsked = true;
      queueMicrotask(() => {
        isAsked = false;
        for (const drawing of drawings) drawing();
      });
    },
  };
}

/** Give up scrolling to a linked section after this many milliseconds, since the user will have started reading. */
const SCROLLS_WITHIN = 15_000;

/**
 * Scrolls to an anchor such as `#lanes`. The browser cannot do this itself, because sections render only after their data loads.
 * @param {Pick<Page, 'drawings'>} page
 */
export function scrollToSection({ drawings }) {
  drawings.add(function scroll() {
    const section = document.getElementById(location.hash.slice(1));
    const isReady = section !== null && document.querySelector('main [aria-busy=true]') === null;
    const isLate = location.hash === '' || performance.now() > SCROLLS_WITHIN;
    if (isReady && !isLate) section.scrollIntoView({ behavior: 'instant' });
    if (isReady || isLate) drawings.delete(scroll);
  });
}

/** Maps each `data-*` translation attribute to the DOM property that it sets. */
const PLACES = { text: 'textContent', label: 'ariaLabel', placeholder: 'placeholder', content: 'content' };

/** Translates the static English markup into Portuguese. @param {Pick<Text, 'text'>} text */
function translateMarkup({ text }) {
  document.documentElement.lang = 'pt-BR';
  for (const [name, property] of Object.entries(PLACES))
    for (const place of document.querySelectorAll(`[data-${name}]`)) {
      const said = text(/** @type {TextKey} */ (place.getAttribute(`data-${name}`)));
      Object.assign(place, { [property]: said }, name === 'label' && place.matches('button') && { title: said });
    }
}

/** Runs the callback once a second while the page is visible, and when it becomes visible again. @param {() => void} callback */
function everySecond(callback) {
  const tick = () => {
    if (!document.hidden) callback();
  };
  setInterval(tick, 1000);
  document.addEventListener('visibilitychange', tick);
}

/** Estimates the server's time, since the local clock may be wrong. The smallest observed offset is used, as latency distorts it least. */
function createServerClock() {
  /** How far the server's clock lags behind the local clock, in milliseconds. @type {number | undefined} */
  let behind;
  return {
    /** @param {string} at the server's time when it sent a response */
    saw(at) {
      const difference = Date.now() - Date.parse(at);
      behind = Math.min(behind ?? difference, difference);
    },
    /** Resets the estimate: another server may have a different clock. */
    forget: () => (behind = undefined),
    isKnown: () => behind !== undefined,
    /** The server's time in epoch milliseconds. */
    now: () => Date.now() - (behind ?? 0),
  };
}

/** Milliseconds between clearing the live region and writing to it. Without a pause, screen readers may miss the change. */
const PAUSE = 100;

/** Returns a function that announces a string to screen readers, even if it is a repeat. @param {{ textContent: string | null }} place */
export function createAnnouncer(place) {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  return (/** @type {string} */ said) => {
    clearTimeout(timer);
    place.textContent = '';
    timer = setTimeout(() => (place.textContent = said), PAUSE);
  };
}

/**
 * @typedef {{ tone: 'bad' | 'warn' | 'info', text: string, action?: { text: string, run: () => void },
 *   canDismiss?: boolean, countdown?: string }} Notice
 */

/** Notices above the content, one per subject. Countdowns are hidden from screen readers. @param {Pick<Text, 'text'>} text */
function startNotices({ text }) {
  /** @type {Map<string, Notice>} */
  const shown = new Map();

  /** @param {[subject: string, notice: Notice]} entry */
  const row = ([subject, { tone, text: said, countdown, action, canDismiss }]) =>
    html`<div class="notice box line" data-tone=${tone}>
      ${icon(tone === 'info' ? 'info' : 'alert')}
      <p><span>${said}</span> <span aria-hidden="true">${countdown}</span></p>
      ${action ? button(action.text, action.run) : nothing}
      ${canDismiss ? iconButton('close', text('dismiss'), () => hide(subject)) : nothing}
    </div>`;

  /**
   * The key includes the text, so that changed text creates a new element, which screen readers announce. @param {[subject: string, notice: Notice]} entry
   */
  const keyOf = ([subject, notice]) => `${subject} ${notice.text}`;
  const show = () => draw(byId('notices'), repeat(shown, keyOf, row));

  /** @param {string} subject */
  function hide(subject) {
    if (shown.delete(subject)) show();
  }

  return {
    hide,
    /** @param {string} subject @param {Notice} notice */
    show(subject, notice) {
      shown.set(subject, notice);
      show();
    },
  };
}
