import { html, nothing } from 'lit-html';
import { letterTexts } from '../text/letter-texts.js';
import { onDemand } from '../view/dialog.js';
import { letterLink } from '../view/hash-link.js';
import { button, foreignText, icon } from '../view/html.js';
import {
  createMessageDialog,
  factList,
  hint,
  messageState,
  messageTitle,
  relatives,
  stepOf,
  timeline,
} from '../view/timeline.js';
import { commandButtons, operatorButton, whyNot } from './components.js';
import { contents } from './letter-contents.js';
import { LOOKS } from './letters.js';
import { diffLines, readable } from './message-text.js';

/** @import { Desk, LetterDetails } from './components.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/dead-letters/letter.ts').LetterEvent>} LetterEvent */

/** Unchanged lines shown around a change. */
const AROUND = 2;
/** Maps each type of diff line to its prefix and its color. Colors are named after attempt outcomes. */
const DIFF_LOOKS = { same: ['\u00a0', 'unknown'], removed: ['−', 'dead'], added: ['+', 'succeeded'] };
/** The sender metadata fields shown in the dialog. */
const SENT = /** @type {const} */ (['type', 'queue', 'exchange', 'routing_key']);
/** Bodies longer than this many characters are not diffed. */
const LONGEST_DIFF = 300_000;
const EVENT_SYMBOLS = { redriven: 'retrying', edited: 'edit', discarded: 'trash', restored: 'undo', updated: 'edit' };

/**
 * The dialog for the dead letter in the URL fragment. `loadSchedulerLists` returns undefined until the scheduler's UI has loaded.
 * @param {Desk} page
 * @param {() => { letterNote: (letter: LetterDetails, line: NonNullable<LetterDetails['line']>) => unknown } | undefined} loadSchedulerLists
 */
export function createLetterDialog(page, loadSchedulerLists) {
  page.addTexts(letterTexts);
  const { text } = page.text;
  const openEdit = onDemand(page, async () => (await import('./operation-dialogs.js')).openEdit);

  /** @param {LetterDetails} letter */
  function actions(letter) {
    const { state, message_id: id } = letter;
    const command = { selection: { message_ids: [id] }, scope: text('scope.this') };
    if (state === 'stored' && letter.sends_back && letter.body)
      return html`<div class="letter-actions cluster">
        ${operatorButton(page, 'redrive', () => page.openCommand({ ...command, kind: 'redrive', again: true }))}
        <p class="note wide">${text('letter.send-again')}</p>
      </div>`;
    if ((state !== 'dead' && state !== 'discarded') || letter.reason === 'canceled' || letter.reason === 'erased')
      return nothing;
    const edit = () => operatorButton(page, 'edit', () => void openEdit(page, letter), { className: 'is-primary' });
    const reason = whyNot(page);
    const logIn = button(text('login.submit'), () => page.askLogin(), 'link');
    return html`
      <div class="letter-actions cluster">
        ${state === 'dead' && !letter.sends_back ? edit() : nothing} ${commandButtons(page, state, command)}
        ${letter.sends_back ? html`<p class="note wide">${text('letter.sends-back')}</p>` : nothing}
        ${reason && html`<p class="note wide">${reason} ${page.session.current() === undefined ? logIn : nothing}</p>`}
      </div>
    `;
  }

  return createMessageDialog(page, {
    kind: 'letter',
    link: letterLink,
    path: '/v0/dead-letters',
    title: text('state.dead'),
    className: 'is-wide',
    refusals: { 401: text('letter.needs-login'), 404: text('letters.unknown') },
    logOf: (/** @type {LetterDetails} */ { log }) => log,
    view: (letter) => html`
      ${facts(page, letter)} ${letter.line && loadSchedulerLists()?.letterNote(letter, letter.line)} ${actions(letter)}
      <h3>${text('message.timeline')}</h3>
      ${letter.log === 'complete' ? nothing : hint(text(`message.history.${letter.log}`))}
      ${letter.timeline.length === 0 ? html`<p class="quiet">${text('letter.no-attempt')}</p>` : timeline(page, letter)}
      ${relatives(page, letter, './')}
      ${letter.history.length === 0 ? nothing : html`<h3>${text('letter.history')}</h3>`}
      <ol>
        ${letter.history.map((event) => historyEntry(page, event))}
      </ol>
      ${contents(page, letter)}
    `,
  });
}

/** @param {Desk} page @param {LetterDetails} letter */
function facts({ text: texts, formats }, letter) {
  const { text, known } = texts;
  const { title, state, cycle, attempt, error_kind: kind, error_message: message, died_at: died } = letter;
  const isDead = state === 'dead' || state === 'discarded';
  const symbol = LOOKS[state][0];
  const last = letter.timeline.at(-1);
  const tried = last?.step ? stepOf(texts, last) : text('letter.position.is', { attempt });
  const position = attempt > 0 ? tried : text('letter.position.sent');
  return html`
    ${messageState(texts, letter, symbol, text(state === 'stored' && letter.sends_back ? 'state.sent-back' : `state.${state}`))}
    ${title === null && !isDead ? nothing : messageTitle(texts, title)}
    ${
      kind &&
      html`<div class="letter-why well entry" data-tone="bad">
        <p class="small toned firm">${known(`kind.${kind}`, kind)}</p>
        <p class="letter-message" tabindex="0" role="group" aria-label=${text('letter.error')}>
          ${foreignText(message ?? '')}
        </p>
      </div>`
    }
    ${factList([
      [text('message.source'), foreignText(texts.source(letter.source))],
      [text('letter.kind'), foreignText(letter.type)],
      ...SENT.map((name) => {
        const value = letter.received?.[name];
        return /** @type {[string, unknown]} */ ([text(`letter.${name}`), value && foreignText(value)]);
      }),
      [text('letter.died'), died && formats.dateTime(died)],
      [text('letter.first-seen'), formats.dateTime(letter.first_seen_at)],
      [text('letter.position'), cycle > 0 ? `${text('messages.cycle', { cycle })}, ${position}` : position],
      [text('message.id'), html`<code>${letter.message_id}</code>`],
    ])}
  `;
}

/** @param {Desk} page @param {LetterEvent} event */
function historyEntry(page, { action, actor, at, comment, before, ...event }) {
  const { text, known } = page.text;
  const said = text('event.before', { reason: known(`reason.${before.reason}`, before.reason) });
  return html`
    <li class="attempt" data-outcome="unknown">
      ${icon(EVENT_SYMBOLS[action])}
      <p class="headline">
        <strong>${text(`event.${action}`)}</strong>
        <span class="small toned firm">${foreignText(actor === '' ? text('event.system') : actor)}</span>
        <time class="note" datetime=${at}>${page.formats.dateTime(at)}</time>
      </p>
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
