import { html } from 'lit-html';
import { onDemand } from './dialog.js';
import { icon } from './html.js';

/** @import { SessionPage } from './session.js' */

/**
 * Returns the template for the message search box. Results open in a dialog. If the URL has `?q=`, that search runs immediately.
 * @param {SessionPage} page @param {(found: { message_id: string, state: string }) => string} linkOf
 */
export function createSearchBox(page, linkOf) {
  const { text } = page.text;
  const open = onDemand(page, async () => (await import('./search.js')).openSearch);
  const asked = new URLSearchParams(location.search).get('q');
  if (asked) void open(page, asked, linkOf);

  /** @param {SubmitEvent & { currentTarget: HTMLFormElement }} event */
  function submit(event) {
    event.preventDefault();
    void open(page, event.currentTarget.querySelector('input')?.value ?? '', linkOf);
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
