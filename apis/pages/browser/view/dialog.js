import { html } from 'lit-html';
import { draw, iconButton } from './html.js';

/** @import { Page } from './page.js' */

/**
 * `first` is a CSS selector for the element to focus (by default, the title). `foot` renders the buttons and makes the dialog a form.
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
    // A click on the dialog element itself is a backdrop click, since its contents cover it. Ignore it if there is a form, so no input is lost.
    if (event.target === dialog && !foot) close();
  });
  dialog.addEventListener('close', () => {
    // If the browser could not restore the focus (it is nowhere, or still in the closed dialog), move it to the topmost open dialog,
    // or else to the content of the page.
    const focused = document.activeElement;
    const isLost = focused === null || focused === document.body || dialog.contains(focused);
    const below = [...document.querySelectorAll('dialog[open]')].at(-1)?.querySelector('h2');
    if (isLost) (below ?? document.getElementById('main'))?.focus({ preventScroll: true });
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
 * Wraps a lazy-loaded function. Calls made during loading are merged into one, so that a double click opens only one dialog. If
 * loading fails, we show an error dialog and resolve with undefined. The next call tries again.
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
 * Returns a synchronous getter for a lazy-loaded part of the page. The first call starts the load. The getter returns undefined until
 * the load has finished, at which point the page is redrawn.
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
