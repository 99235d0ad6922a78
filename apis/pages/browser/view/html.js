import { html, nothing, render } from 'lit-html';

// Templates escape all text, so data never becomes markup. Set inline styles with `.style=${...}`, because our content security policy
// blocks the style attribute, which `styleMap` relies on.

/** Elements that `draw` has rendered into. @type {WeakSet<HTMLElement>} */
const drawn = new WeakSet();

/**
 * Renders into an element. The first call replaces the static placeholder. If rendering removes the focused element, the focus
 * moves to the fallback element in the third argument, or else to the title of its section, or to the parent.
 * @param {HTMLElement} parent @param {unknown} content @param {HTMLElement | null} [otherwise]
 */
export function draw(parent, content, otherwise) {
  if (!drawn.has(parent)) parent.replaceChildren();
  drawn.add(parent);
  const focused = /** @type {HTMLElement | null} */ (document.activeElement);
  const hadFocus = focused !== null && focused !== parent && parent.contains(focused);
  const title = hadFocus ? focused.closest('section')?.querySelector('h2') : undefined;
  render(content, parent);
  if (!hadFocus || document.activeElement === focused) return;
  // An element loses focus when it is moved, so restore the focus.
  [focused, otherwise, title, parent].find((place) => place?.isConnected)?.focus({ preventScroll: true });
}

/** An icon from `icons.svg`, hidden from screen readers. @param {string} name */
export const icon = (name) => html`<svg class="icon" aria-hidden="true"><use href=${`icons.svg#${name}`}></use></svg>`;

/** Wraps user-provided text, so that right-to-left characters cannot reorder the text around it. @param {string} text @param {string} [className] */
export const foreignText = (text, className) => html`<bdi dir="auto" class=${className ?? nothing}>${text}</bdi>`;

/** Like `getElementById`, but throws if the element is missing. @param {string} id */
export function byId(id) {
  const found = document.getElementById(id);
  if (found === null) throw new Error(`element ${id} is missing from the page`);
  return found;
}

/** A button with only an icon. @param {string} symbol @param {string} label @param {() => void} run */
export const iconButton = (symbol, label, run, className = '') =>
  html`<button type="button" class="icon-button ${className}" aria-label=${label} title=${label} @click=${run}>
    ${icon(symbol)}
  </button>`;

/** Wraps an event listener that only needs the input's value. @param {(value: string) => void} use */
export const withValue = (use) => (/** @type {Event} */ event) =>
  use(/** @type {HTMLInputElement | HTMLSelectElement} */ (event.target).value);

/**
 * A section of the page. `head` appears next to the title.
 * @param {string} id @param {string} title @param {{ isBusy?: boolean, isStale?: boolean, head?: unknown }} how
 * @param {unknown} content
 */
export const panel = (id, title, { isBusy = false, isStale = false, head }, content) => html`
  <section id=${id} aria-labelledby="${id}-title" aria-busy=${isBusy} data-stale=${isStale}>
    <div class="panel-head cluster">
      <h2 id="${id}-title" tabindex="-1">${title}</h2>
      ${head}
    </div>
    ${content}
  </section>
`;

/** A status line that explains why a list is empty or stale. @param {string} id @param {string} said */
export const stateOf = (id, said) => html`<p class="panel-state note" id=${id} role="status">${said}</p>`;

/** @param {unknown} label @param {() => unknown} run */
export const button = (label, run, className = 'button') =>
  html`<button type="button" class=${className} @click=${run}>${label}</button>`;

/** A full-width button below a list. @param {string} label @param {() => void} run */
export const wideButton = (label, run) => button(label, run, 'button wide');

/** Placeholders for `n` entries while they load. @param {string} className @param {number} n */
export const bones = (className, n) => Array.from({ length: n }, () => html`<li class=${className}></li>`);

/** The first cell of each row is its header. @param {readonly string[]} columns @param {unknown[][]} rows */
export const table = (columns, rows) =>
  html`<table class="bars">
    <thead>
      <tr>
        ${columns.map((column) => html`<th scope="col">${column}</th>`)}
      </tr>
    </thead>
    <tbody>
      ${rows.map(
        ([first, ...others]) =>
          html`<tr>
            <th scope="row">${first}</th>
            ${others.map((cell) => html`<td>${cell}</td>`)}
          </tr>`,
      )}
    </tbody>
  </table>`;
