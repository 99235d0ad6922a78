import { html } from 'lit-html';
import { field, openForm } from './forms.js';
import { post, whyItFailed } from './request.js';

/** @import { Page } from './page.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/access/routes.ts').Session>} Session */

/** The API's rules for new accounts. */
const NEW_NAME = /^[A-Za-z0-9][A-Za-z0-9._@-]{0,62}$/;
const SHORTEST_PASSWORD = 12;

/**
 * Returns a function that opens the login dialog and resolves with true if the user logs in. Any other dialog stays open
 * underneath, so its input is not lost.
 * @param {Page} page @param {{ begin: (session: Session) => void }} session @param {{ why: string, canSignUp?: boolean }} login
 */
export function createLogin(page, session, { why: usually, canSignUp = false }) {
  const { text } = page.text;
  let known = '';
  /** Whether the form creates an account. */
  let isNew = false;
  /** Calls made while the dialog is open share one login. @type {Promise<boolean> | undefined} */
  let asked;

  /** @param {string} why @param {(isIn: boolean) => void} finish */
  function show(why, finish) {
    let isIn = false;
    const change = () => {
      isNew = !isNew;
      reset();
    };
    /** @param {string} name */
    const nameFault = (name) => {
      if (name === '') return text('login.name.missing');
      return isNew && !NEW_NAME.test(name) ? text('sign-up.name.wrong') : '';
    };
    /** @param {string} password */
    const passwordFault = (password) => {
      if (password === '') return text('login.password.missing');
      return isNew && password.length < SHORTEST_PASSWORD ? text('sign-up.password.short') : '';
    };
    const title = () => text(isNew ? 'sign-up.submit' : 'login.submit');
    const { form, reset } = openForm(page, {
      title,
      id: 'login-dialog',
      className: 'is-narrow',
      first: known === '' ? '[name=name]' : '[name=password]',
      cancel: '',
      view: (faults) => html`
        <p>${isNew ? text('sign-up.why') : why}</p>
        ${field('name', text('login.name'), {
          ...{ value: known, fault: faults.name, hint: isNew ? text('sign-up.name') : '', maxlength: 100 },
          ...{ autocomplete: 'username', autocapitalize: 'none', autocorrect: 'off', spellcheck: 'false' },
        })}
        ${field('password', text('login.password'), {
          ...{ type: 'password', fault: faults.password, hint: isNew ? text('sign-up.password') : '', maxlength: 1000 },
          autocomplete: isNew ? 'new-password' : 'current-password',
        })}
        <button type="button" class="link" ?hidden=${!canSignUp} @click=${change}>
          ${text(isNew ? 'sign-up.not' : 'sign-up')}
        </button>
      `,
      submit: () => html`<button type="submit" class="button is-primary">${title()}</button>`,
      check: ({ name = '', password = '' }) => ({ name: nameFault(name.trim()), password: passwordFault(password) }),
      async send({ name = '', password }) {
        known = name.trim();
        const path = isNew ? '/v0/sign-up' : '/v0/login';
        session.begin(/** @type {Session} */ (await post(path, { name: known, password })));
        isNew = false;
        isIn = true;
      },
      explain(error) {
        /** @type {HTMLInputElement | null} */ (form.querySelector('[name=password]'))?.select();
        return { failure: whyItFailed(error, page.text) };
      },
      onClose: () => finish(isIn),
    });
  }

  return (why = usually) => {
    asked ??= new Promise((resolve) => show(why, resolve)).finally(() => (asked = undefined));
    return asked;
  };
}
