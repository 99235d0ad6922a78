import { html, nothing } from 'lit-html';
import { readable } from '../dead-letters/message-text.js';
import { foreignText, icon } from '../view/html.js';
import { diffLines } from './diff.js';

/** @import { Desk } from '../dead-letters/components.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/dead-letters/letter.ts').LetterEvent>} LetterEvent */

/** Unchanged lines shown around a change. */
const AROUND = 2;
/** Maps each type of diff line to its prefix and its color. Colors are named after attempt outcomes. */
const DIFF_LOOKS = { same: ['\u00a0', 'unknown'], removed: ['−', 'dead'], added: ['+', 'succeeded'] };
/** Bodies longer than this many characters are not diffed. */
const LONGEST_DIFF = 300_000;
const EVENT_SYMBOLS = { redriven: 'retrying', edited: 'edit', discarded: 'trash', restored: 'undo', updated: 'edit' };

/** Lists what operators and the source have done to a dead letter. @param {Desk} page @param {LetterEvent[]} [events] @param {boolean} [isForeign] */
export const changes = (page, events = [], isForeign = false) =>
  events.length === 0
    ? nothing
    : html`<h3>${page.text.text('letter.history')}</h3>
        <ol>
          ${events.map((event) => historyEntry(page, event, isForeign))}
        </ol>`;

/** @param {Desk} page @param {LetterEvent} event @param {boolean} isForeign */
function historyEntry(page, { action, actor, at, comment, to, before, ...event }, isForeign) {
  const { text, known } = page.text;
  // All letters of other programs have the same reason, even those that had no attempts to exhaust.
  const reason = isForeign ? text('send.died') : known(`reason.${before.reason}`, before.reason);
  const said = text('event.before', { reason });
  return html`
    <li class="attempt" data-outcome="unknown">
      ${icon(EVENT_SYMBOLS[action])}
      <p class="headline">
        <strong>${text(`event.${action}`)}</strong>
        <span class="small toned firm">${foreignText(actor === '' ? text('event.system') : actor)}</span>
        <time class="note" datetime=${at}>${page.formats.dateTime(at)}</time>
      </p>
      ${to ? html`<p class="small firm">${foreignText(text('operation.to', { queue: to }))}</p>` : nothing}
      ${comment === null ? nothing : html`<p class="comment small">${foreignText(comment)}</p>`}
      <p class="note">${said} ${foreignText(before.error_message.slice(0, 500))}</p>
      ${event.body_after === null ? nothing : diff(page, event.body_before ?? '', event.body_after)}
    </li>
  `;
}

/** Shows what an edit changed, line by line. @param {Desk} page @param {string} before @param {string} after */
function diff({ text: { text } }, before, after) {
  if (Math.max(before.length, after.length) > LONGEST_DIFF)
    return html`<p class="note">${text('event.diff.too-large')}</p>`;
  const lines = diffLines(readable(before), readable(after));
  if (lines.every(({ kind }) => kind === 'same')) return html`<p class="note">${text('event.diff.none')}</p>`;
  const isNear = (/** @type {number} */ index) =>
    lines.slice(Math.max(0, index - AROUND), index + AROUND + 1).some(({ kind }) => kind !== 'same');
  const shown = lines.map(({ kind, text: line }, index) => {
    if (!isNear(index)) return index === 0 || isNear(index - 1) ? html`<div>…</div>` : nothing;
    const [sign, outcome] = DIFF_LOOKS[kind];
    return html`<div data-diff=${kind} data-outcome=${outcome}>
      <span aria-hidden="true">${sign}</span>
      ${kind === 'same' ? nothing : html`<span class="unseen">${text(`event.diff.${kind}`)}: </span>`}
      <code dir="ltr">${line}</code>
    </div>`;
  });
  return html`<div class="diff box" tabindex="0" role="group" aria-label=${text('event.diff')}>${shown}</div>`;
}
