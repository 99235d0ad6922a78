import { html, nothing } from 'lit-html';
import { letterLink } from './hash-link.js';
import { foreignText } from './html.js';
import { factList, hint, messageState, messageTitle, relatives, stackOf, STATE_SYMBOLS, timeline } from './timeline.js';

/** @import { MessageDetails } from '../../../web/messages/details.ts' */
/** @import { Page } from './page.js' */

/**
 * Renders the body of the message dialog, for a message in any state.
 * @param {Page} page @param {MessageDetails} details
 * @param {{ facts?: [name: string, value: unknown][] | undefined, notes: unknown, desk: string }} how `facts` replaces the "Source" row.
 *   `notes` explains why the message is waiting and offers actions. `desk` is the desk's URL, or '' on the desk itself
 */
export function messageView(page, details, { facts, notes, desk }) {
  const { text: texts, formats } = page;
  const { text } = texts;
  const { message_id: id, state, error, history, line } = details;
  const isMoving = state === 'waiting' && error === null;
  const hasRun = !line || details.timeline.length > 0;
  const shown = details.reason === 'replaced' ? details.reason : state;
  const said = text(`message.state.${isMoving ? (line && line.status !== 'running' ? 'resting' : 'moving') : shown}`);
  const isLetter = state === 'dead' || state === 'discarded';
  return html`${messageState(texts, details, STATE_SYMBOLS[state], said)}
  ${messageTitle(texts, details.title ?? (line && details.kind))} ${notes}
  ${isLetter ? html`<a class="button" href=${desk + letterLink.hashOf(id)}>${text('message.at-desk')}</a>` : nothing}
  ${factList([
    [text('message.kind'), details.kind && foreignText(details.kind)],
    ...(facts ?? [[text('message.source'), details.source && foreignText(texts.source(details.source))]]),
    [text('message.settled'), hasRun ? details.settled_at && formats.dateTime(details.settled_at) : null],
    [text('message.id'), html`<code>${id}</code>`],
  ])}
  ${
    // A complete timeline already shows the error of each attempt.
    error && history !== 'complete' ? html`<p class="small">${foreignText(error.message)}</p>` : nothing
  }
  ${hasRun || !line.behind ? html`<h3>${text('message.timeline')}</h3>` : nothing}
  ${history === 'complete' ? nothing : hint(text(`message.history.${history}`))} ${timeline(page, details)}
  ${stackOf(texts, details.stack)} ${relatives(page, details)}`;
}
