import { html } from 'lit-html';
import { kindLink } from './hash-link.js';
import { icon } from './html.js';

/**
 * Returns a search box that leads to the list of all kinds. If the URL has `?q=`, that search runs immediately.
 * @param {import('./page.js').Page} page
 */
export function createSearchBox({ text: { text } }) {
  const asked = new URLSearchParams(location.search).get('q');
  if (asked) location.replace(kindLink({ q: asked }) + location.hash);

  /** @param {SubmitEvent & { currentTarget: HTMLFormElement }} event */
  function submit(event) {
    event.preventDefault();
    location.assign(kindLink({ q: event.currentTarget.querySelector('input')?.value.trim() }));
  }

  return html`<form class="search" role="search" aria-label=${text('find.title')} @submit=${submit}>
    ${icon('search')}
    <input
      type="search"
      maxlength="512"
      autocomplete="off"
      spellcheck="false"
      aria-label=${text('find.title')}
      placeholder=${text('find.hint')}
    />
  </form>`;
}
