// Lets an operator send an edit although the letter has changed since the form was opened.
import { html } from 'lit-html';
import { button, foreignText } from '../view/html.js';
import { ask, RequestFailed, whyItFailed } from '../view/request.js';
import { whyNotStarted } from './not-started.js';

/** @import { Desk, LetterDetails } from './components.js' */

/** These conflicts mean that the letter has changed. No newer cycle resolves the others. @type {Set<string | undefined>} */
const CHANGED = new Set(['LETTER_STATE', 'LETTER_CHANGED']);

/**
 * Tracks the cycle on which an edit is based. `say` replaces the failure message of the form.
 * @param {Desk} page @param {LetterDetails} letter @param {(said: unknown) => void} say
 */
export function followCycle(page, { message_id: id, cycle }, say) {
  const { text } = page.text;
  const path = `/v0/dead-letters/${encodeURIComponent(id)}`;

  async function takeNewest() {
    try {
      const now = /** @type {LetterDetails} */ (await ask(path, {}, AbortSignal.timeout(30_000)));
      const last = now.history.at(-1);
      const by = last && text('edit.conflict.by', { actor: last.actor, what: text(`event.${last.action}`) });
      const state = text(now.state === 'stored' && now.sends_back ? 'state.sent-back' : `state.${now.state}`);
      ({ cycle } = now);
      say(`${text(now.state === 'dead' ? 'edit.conflict.taken' : 'edit.conflict.gone', { cycle, state })} ${by ?? ''}`);
    } catch (error) {
      say([html`<p>${text('failed', { why: whyItFailed(error, page.text) })}</p>`, checkButton()]);
    }
  }
  const checkButton = () => button(text('edit.conflict.again'), takeNewest, 'button is-small');

  return {
    path,
    current: () => cycle,
    /** Returns the failure message for a refused edit. @param {unknown} error */
    explain(error) {
      if (!(error instanceof RequestFailed && CHANGED.has(error.code))) return foreignText(whyNotStarted(page, error));
      return html`
        <p>${text('edit.conflict')}</p>
        <p class="quiet">${whyItFailed(error, page.text)}</p>
        ${checkButton()}
      `;
    },
  };
}
