// Shows another program's dead letter in RabbitMQ's words.
import { html, nothing } from 'lit-html';
import { queueLink } from '../view/hash-link.js';
import { foreignText, icon } from '../view/html.js';
import { factList } from '../message/timeline.js';

/** @import { Desk, Details, LetterDetails } from '../dead-letters/components.js' */

/** @param {Desk} page @param {LetterDetails} letter */
export function foreignFacts({ text: { text }, formats }, { message_id: id, queue, received, first_seen_at: seen }) {
  const shown = (/** @type {unknown} */ value) =>
    typeof value === 'string' && value !== '' ? foreignText(value) : undefined;
  const { properties = {}, original_exchange: exchange } = received ?? {};
  return factList([
    [text('foreign.message-id'), shown(properties.messageId)],
    [text('foreign.correlation-id'), shown(properties.correlationId)],
    [text('message.queue'), queue && html`<a href=${queueLink(queue)}>${foreignText(queue)}</a>`],
    [text('foreign.dead-letter-queue'), shown(received?.queue)],
    [text('foreign.exchange'), exchange === '' ? text('foreign.default-exchange') : shown(exchange)],
    [text('foreign.routing-key'), shown(received?.original_routing_key)],
    [text('foreign.app-id'), shown(properties.appId)],
    [text('letter.type'), shown(received?.type)],
    [text('letter.first-seen'), formats.dateTime(seen)],
    [text('foreign.id'), html`<code>${id}</code>`],
  ]);
}

/** The server has checked that each URL is http or https. @param {Desk} page @param {LetterDetails} letter */
export const outsideLinks = ({ text: { text } }, { links = [] }) =>
  links.length === 0
    ? nothing
    : html`<nav class="cluster" id="letter-links" aria-label=${text('content.links')}>
        ${links.map(({ name, url }) => html`<a href=${url} target="_blank" rel="noopener noreferrer">${foreignText(name)}</a>`)}
      </nav>`;

/** Shows our own reasons, which are separate from the service's error. @param {Desk} page @param {LetterDetails} letter */
export function ownReasons({ text: { text } }, { not_retried: notRetried, not_corrected: notCorrected, fate, known }) {
  const reason = (/** @type {string} */ title, /** @type {string | null} */ why) =>
    html`<p class="well small" data-tone="warn">
      <strong>${title}</strong>${why && html`: <span lang="en">${foreignText(why)}</span>`}
    </p>`;
  return [
    known &&
      html`<p class="well small" data-tone="info">
        <strong>${text('foreign.known')}</strong>: ${foreignText(known.note)}
      </p>`,
    notRetried && reason(text('foreign.not-retried'), notRetried.why),
    notCorrected && reason(text('foreign.not-corrected'), notCorrected),
    fate && reason(text(`send.${fate.state}`), fate.why),
  ];
}

/** The icon of each event. The others are steps of a send that has not ended. @type {Record<string, string>} */
const SYMBOLS = {
  ...{ died: 'dead', sent: 'succeeded', not_seen_again: 'succeeded', not_sent: 'alert', unknown: 'unknown' },
  ...{ abandoned: 'ended', given_back: 'undo', taken_back: 'undo' },
};

/** Lists when a letter died, and what became of its sends. @param {Desk} page @param {Details} message @param {LetterDetails} letter */
export function deathsAndSends({ text: { text }, formats, clock }, message, letter) {
  /** @param {string} outcome @param {string} title @param {string | null} at @param {unknown} [more] */
  const entry = (outcome, title, at, more) =>
    html`<li class="attempt" data-outcome=${outcome}>
      ${icon(outcome)}
      <p class="headline">
        <strong>${title}</strong>
        ${at && html`<time class="note" datetime=${at}>${formats.dateTime(at)}</time>`}
      </p>
      ${more}
    </li>`;
  /** Only a retry has the number of a delivery. @param {NonNullable<LetterDetails['deaths_and_sends']>[number]} one */
  function titleOf({ event, at, delivery }) {
    if (event === 'due' && delivery && at) {
      const left = Date.parse(at) - clock.now();
      return `${text('foreign.next')}: ${left < 500 ? text('message.next.now') : formats.fromNow(left)}`;
    }
    const nth = delivery ? `, ${text('foreign.delivery', { attempt: delivery, of: message.max_attempts })}` : '';
    const until = event === 'watching' && at ? `, ${text('foreign.until')}` : '';
    return text(`send.${event}`) + nth + until;
  }
  const events = (letter.deaths_and_sends ?? []).map((one) =>
    entry(SYMBOLS[one.event] ?? 'waiting', titleOf(one), one.at, [
      one.detail && html`<p class="small error">${foreignText(one.detail)}</p>`,
      one.repeated && html`<p class="note">${text('message.repeated')}</p>`,
    ]),
  );
  return html`<ol>
    ${events}
  </ol>`;
}
