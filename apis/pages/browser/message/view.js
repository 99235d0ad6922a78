import { html, nothing } from 'lit-html';
import { extension } from '../dead-letters/extension.js';
import { kindLink } from '../view/hash-link.js';
import { foreignText, icon } from '../view/html.js';
import { progress, STATE_LOOKS, stateName } from '../view/states.js';
import { actions, behindButton, releaseButton } from './actions.js';
import { changes } from './changes.js';
import { contents, dataAndResult } from './contents.js';
import { discardNote } from './discarded.js';
import { deathsAndSends, foreignFacts, outsideLinks, ownReasons } from '../desk/letter.js';
import { queuePositionNote } from './standing.js';
import { endedBecause, factList, hint, messageTitle, relatives, shownOutcome, stackOf, timeline } from './timeline.js';
import { waitLinks, waitNote } from './wait.js';

/** @import { Desk, Details } from '../dead-letters/components.js' */

/** The sender metadata fields shown in the dialog. */
const SENT = /** @type {const} */ (['type', 'queue', 'exchange', 'routing_key']);

/** Renders a message in any state. @param {Desk} page @param {Details} message */
export function messageView(page, message) {
  const { text } = page.text;
  const { state, history, letter } = message;
  const isLetter = state === 'dead' || state === 'discarded';
  const hasAttempts =
    message.timeline.length > 0 || (state === 'waiting' && !message.line?.behind) || message.job?.started_at;
  const attempts = hasAttempts ? timeline(page, message) : html`<p class="quiet">${text('letter.no-attempt')}</p>`;
  return html`
    ${stateOf(page, message)} ${messageTitle(page.text, message.title ?? (isLetter ? null : message.kind))}
    ${whoDiscarded(page, message)} ${errorOf(page, message)} ${letter && ownReasons(page, letter)}
    ${waitNote(page, message)} ${positionOf(page, message)} ${actions(page, message)} ${waitLinks(page, message)}
    ${letter && outsideLinks(page, letter)} ${dataAndResult(page, message)}
    <h3>${text('message.timeline')}</h3>
    ${history === 'complete' ? nothing : hint(text(`message.history.${history}`))}
    ${letter?.sends_back ? deathsAndSends(page, message, letter) : attempts}
    ${stackOf(page.text, message.stack ?? letter?.error_stack)} ${relatives(page, message)}
    ${changes(page, letter?.history, letter?.sends_back)}
    ${letter?.sends_back ? foreignFacts(page, letter) : factsOf(page, message)} ${letter && contents(page, letter)}
  `;
}

/** If the message ended before its last step, shows the reason instead of "Stored". @param {Desk} page @param {Details} message */
function stateOf(page, message) {
  const { state, job, reason, letter } = message;
  const last = message.timeline.at(-1);
  let { symbol, tone } = job ? STATE_LOOKS[job.state] : { symbol: 'unknown', tone: 'none' };
  let said = stateName(page, message);
  const send = message.sends?.find(({ origin, ended_at: ended }) => origin !== 'return' && !ended);
  // A retry that is still due has the same label as that of a job.
  if (state === 'waiting' && send && (send.state !== 'due' || send.origin === 'redrive'))
    said = page.text.text(`send.${send.state}`);
  if (state === 'stored' && (message.sends ?? letter?.sends_back)) said = page.text.text('state.sent-back');
  else if (state === 'stored' && last && shownOutcome({ ...last, outcome: last.outcome ?? '' }) === 'ended')
    [symbol, tone, said] = ['ended', 'none', endedBecause(page.text, last.result)];
  const why = reason === 'replaced' ? null : reason;
  return html`<p class="message-state cluster toned" data-tone=${tone}>
    ${icon(symbol)}<strong>${said}</strong>
    ${why && html`<span class="message-reason">· ${page.text.reason({ reason: why, death: letter?.death })}</span>`}
    ${progress(page, job?.progress)}
  </p>`;
}

/** @param {Desk} page @param {Details} message */
function whoDiscarded(page, { state, letter }) {
  const last = letter?.history.findLast(({ action }) => action !== 'updated');
  if (state !== 'discarded' || last?.action !== 'discarded') return nothing;
  return html`<p class="well firm" id="letter-discarded">
    ${discardNote(page, { actor: last.actor, reason: last.comment })}
  </p>`;
}

/** @param {Desk} page @param {Details} message */
function errorOf({ text: { text, known } }, { state, error, stack = '', letter }) {
  if (!error) return nothing;
  const thrown = error.kind === 'transient' ? /^\w+Error\b/.exec(stack)?.[0] : undefined;
  return html`<div class="letter-why well entry" data-tone=${state === 'waiting' ? 'warn' : 'bad'}>
    ${letter?.sends_back ? nothing : html`<p class="small toned firm">${thrown ?? known(`kind.${error.kind}`, error.kind)}</p>`}
    <p class="letter-message" tabindex="0" role="group" aria-label=${text('letter.error')}>
      ${foreignText(error.message)}
    </p>
  </div>`;
}

/** @param {Desk} page @param {Details} message */
function positionOf(page, message) {
  const { message_id: id, line } = message;
  if (!line || (message.wait && line.group === '')) return nothing;
  const release = line.status === 'held' ? releaseButton(page, id, line.group) : nothing;
  return queuePositionNote(
    page,
    message,
    line,
    html`<p>${line.waiting === null ? release : behindButton(page, id, line.waiting)}</p>`,
  );
}

/** @param {Desk} page @param {Details} message */
function factsOf(page, message) {
  const { text } = page.text;
  const { kind, source, job, letter } = message;
  const sender = source && page.text.notableSource(source);
  const time = (/** @type {string | null | undefined} */ at) => at && page.formats.dateTime(at);
  return factList([
    [text('message.kind'), kind && html`<a href=${kindLink({ name: kind })}>${foreignText(kind)}</a>`],
    ...(extension.factsOf?.(page, message) ?? [[text('message.source'), sender && foreignText(sender)]]),
    ...SENT.map((name) => {
      const value = letter?.received?.[name];
      return /** @type {[string, unknown]} */ ([text(`letter.${name}`), value && foreignText(value)]);
    }),
    [text('letter.first-seen'), time(letter?.first_seen_at)],
    [text(job?.state === 'dead' ? 'letter.died' : 'message.ended'), time(job?.ended_at)],
    [text('message.id'), html`<code>${message.message_id}</code>`],
  ]);
}
