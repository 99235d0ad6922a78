import { html } from 'lit-html';
import { draw, iconButton } from './html.js';

/** @import { Page } from './page.js' */

/**
 * `first` selects the element that gets the focus; by default that is the title. `foot` contains the buttons of a form.
 * @typedef {{ title: string | (() => string), id?: string, className?: string, first?: string, view: () => unknown, foot?: () => unknown,
 *   onClose?: () => void }} DialogOptions
 */

/** Opens a dialog, which is redrawn with the page. @param {Pick<Page, 'text' | 'drawings'>} page @param {DialogOptions} how */
export function openDialog(page, { title, id = '', className = '', view, foot, first = 'h2', onClose }) {
  const dialog = document.createElement('dialog');
  Object.assign(dialog, { id, className: `dialog surface ${className}` });
  const close = () => dialog.close();

  function show() {
    const said = typeof title === 'string' ? title : title();
    dialog.ariaLabel = said;
    const body = html`<div class="dialog-body stack">${view()}</div>`;
    draw(
      dialog,
      html`<div class="dialog-head line">
          <h2 tabindex="-1">${said}</h2>
          ${iconButton('close', page.text.text('close'), close, 'to-end')}
        </div>
        ${
          foot
            ? html`<form class="dialog-form" method="dialog" novalidate>
                ${body}
                <div class="dialog-foot line">${foot()}</div>
              </form>`
            : body
        }`,
      dialog.querySelector('h2'),
    );
  }

  dialog.addEventListener('click', (event) => {
    // The dialog has no padding, so this is a backdrop click. Forms stay open to avoid losing input.
    if (event.target === dialog && !foot) close();
  });
  dialog.addEventListener('close', () => {
    // If the previously focused element is gone, focus the underlying dialog. `activeElement` may still point into the closed dialog.
    const focused = document.activeElement;
    const isLost = focused === null || focused === document.body || dialog.contains(focused);
    if (isLost) [...document.querySelectorAll('dialog[open]')].at(-1)?.querySelector('h2')?.focus();
    page.drawings.delete(show);
    dialog.remove();
    onClose?.();
  });
  page.drawings.add(show);
  document.body.append(dialog);
  show();
  dialog.showModal();
  /** @type {HTMLElement | null} */ (dialog.querySelector(first))?.focus();
  return { dialog, draw: show, close };
}

/**
 * Loads a module on first use. Calls made while it is loading share one call, so that a double click opens one dialog. If
 * loading fails, a dialog says so, the call resolves with undefined, and the next call tries again.
 * @template {unknown[]} Given
 * @template Result
 * @param {Pick<Page, 'text' | 'drawings'>} page
 * @param {() => Promise<(...given: Given) => Result | Promise<Result>>} load
 */
export function onDemand(page, load) {
  const { text } = page.text;
  /** @type {Awaited<ReturnType<typeof load>> | undefined} */
  let part;
  /** @type {Promise<Result | undefined> | undefined} */
  let first;
  return async (/** @type {Given} */ ...given) => {
    if (part) return part(...given);
    first ??= load().then(
      (loaded) => (part = loaded)(...given),
      () => {
        first = undefined;
        const view = () => html`<p>${text('error.part')}</p>`;
        openDialog(page, { title: text('error.title'), className: 'is-narrow', view });
        return undefined;
      },
    );
    return first;
  };
}

/** The delay before retrying a failed module load, in milliseconds. */
const LOAD_AGAIN = 5_000;

/**
 * Returns a function for views, which returns a part of the page once it has been loaded. Its first call starts the loading, and the page
 * is redrawn afterward.
 * @template Part @param {Pick<Page, 'draw'>} page @param {() => Promise<Part>} load
 */
export function whenLoaded(page, load) {
  /** @type {Part | undefined} */
  let part;
  let loadAt = 0;
  return () => {
    if (performance.now() >= loadAt) {
      loadAt = Infinity;
      load().then(
        (loaded) => {
          part = loaded;
          page.draw();
        },
        () => (loadAt = performance.now() + LOAD_AGAIN),
      );
    }
    return part;
  };
}
