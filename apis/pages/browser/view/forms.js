import { html } from 'lit-html';
import { ref } from 'lit-html/directives/ref.js';
import { openDialog } from './dialog.js';
import { button } from './html.js';
import { whyNotChanged } from './request.js';

/** @import { DialogOptions } from './dialog.js' */
/** @import { Page } from './page.js' */

/** Sets attributes; false and undefined remove them. @param {Record<string, string | number | boolean | undefined>} values */
const attributes = (values) =>
  ref((element) => {
    for (const [name, value] of Object.entries(values))
      if (value === undefined || value === false) element?.removeAttribute(name);
      else element?.setAttribute(name, value === true ? '' : String(value));
  });

/**
 * A form field with its label, a hint and a validation error.
 * @param {string} name @param {string} label
 * @param {{ hint?: string, fault?: string | undefined, unit?: string, value?: string,
 *   [attribute: string]: string | number | boolean | undefined }} [how] set `rows` to get a text area
 */
export function field(name, label, { hint = '', fault = '', unit, value = '', ...others } = {}) {
  const id = `field-${name}`;
  const about = `${id}-about`;
  const own = attributes({ id, name, 'aria-describedby': about, 'aria-invalid': fault !== '' && 'true', ...others });
  const input =
    others.rows === undefined
      ? html`<input .value=${value} ${own} />`
      : html`<textarea .value=${value} ${own}></textarea>`;
  return html`
    <div class="field stack">
      <label for=${id}>${label}</label>
      ${unit === undefined ? input : html`<span class="line note">${input}<span>${unit}</span></span>`}
      <p class="note" id=${about}>${hint} <span class="fault firm">${fault}</span></p>
    </div>
  `;
}

/** Values or validation errors by field name. @typedef {Record<string, string>} Values */

/**
 * Opens a form in a dialog, which closes after a successful submit. Validation errors first appear when the user submits,
 * and disappear as they are fixed. If the request fails, the user's input is kept.
 * @param {Pick<Page, 'text' | 'drawings'>} page
 * @param {Omit<DialogOptions, 'view' | 'foot'> & {
 *   view: (faults: Values) => unknown,
 *   submit: (isSending: boolean) => unknown,
 *   onInput?: (name: string, value: string) => void,
 *   check?: (values: Values, isInvalid: (name: string) => boolean) => Values,
 *   send: (values: Values) => Promise<void> | void,
 *   explain?: (error: unknown) => { failure?: unknown, faults?: Values },
 *   cancel?: string,
 * }} options `submit` renders the submit button. `isInvalid` reports the browser's validation result. `explain` turns a failed
 *   request into error messages. `cancel` is the cancel button's label, or '' for no button
 */
export function openForm(
  page,
  { view, submit, onInput, check, send, explain, cancel = page.text.text('cancel'), ...how },
) {
  /** @type {Values} */
  let faults = {};
  /** @type {unknown} */
  let failure = '';
  let wasTried = false;
  let isSending = false;
  const { dialog, draw, close } = openDialog(page, {
    ...how,
    view: () =>
      html`${view(faults)}
        <div class="entry well fault small firm" data-tone="bad" role="alert" tabindex="-1">${failure}</div>`,
    foot: () => html`${cancel && button(cancel, () => close())} ${submit(isSending)}`,
  });
  const form = /** @type {HTMLFormElement} */ (dialog.querySelector('form'));

  function validate() {
    const values = /** @type {Values} */ (Object.fromEntries(new FormData(form)));
    faults = check?.(values, (name) => form.querySelector(`[name=${name}]:invalid`) !== null) ?? {};
    return values;
  }

  async function trySending() {
    wasTried = true;
    const values = validate();
    failure = '';
    if (!isSending && Object.values(faults).every((fault) => fault === '')) {
      isSending = true;
      draw();
      try {
        await send(values);
        close();
      } catch (error) {
        ({ failure = '', faults = {} } = explain?.(error) ?? { failure: whyNotChanged(error, page.text) });
      }
      isSending = false;
    }
    showErrors();
  }

  /** Moves the focus to the failure, or else to the first invalid field. Either can be far from the submit button. */
  function showErrors() {
    draw();
    const first = form.querySelector(failure ? '[role=alert]' : '[aria-invalid]');
    /** @type {HTMLElement | null} */ (first)?.focus();
    first?.closest('.field')?.querySelector('.fault')?.scrollIntoView({ block: 'nearest' });
  }

  form.addEventListener('submit', (event) => {
    event.preventDefault();
    void trySending();
  });
  form.addEventListener('input', ({ target }) => {
    const { name, value } = /** @type {HTMLInputElement} */ (target);
    onInput?.(name, value);
    // Revalidating replaces all errors. Keep those that the server reported for fields other than the edited one.
    const before = faults;
    if (wasTried) validate();
    faults = { ...before, [name]: '', ...faults };
    draw();
  });
  return {
    form,
    draw,
    /** Clears all errors. Call this when the form switches modes. */
    reset: () => {
      faults = {};
      failure = '';
      wasTried = false;
      draw();
    },
    /** Replaces the failure message. @param {unknown} said */
    say(said) {
      failure = said;
      showErrors();
    },
  };
}
