// Shows another program's dead letter in RabbitMQ's words.
import { html, nothing } from 'lit-html';
import { queueLink } from '../view/hash-link.js';
import { foreignText, icon } from '../view/html.js';
import { factList } from './timeline.js';

/** @import { Desk, Details, LetterDetails } from '../desk/components.js' */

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

/** Lists when a letter died and when it was sent back. @param {Desk} page @param {Details} message @param {LetterDetails} letter */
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
  const error = (/** @type {string | null} */ said) => said && html`<p class="small error">${foreignText(said)}</p>`;

  /** @param {Details['timeline'][number]} attempt */
  function ofAttempt({ outcome, at, delivery, repeated, ...attempt }) {
    const nth = delivery ? `, ${text('foreign.delivery', { attempt: delivery, of: message.max_attempts })}` : '';
    if (attempt.error)
      return entry(
        outcome === 'dead' ? 'dead' : 'retrying',
        text('foreign.died') + nth,
        at,
        error(attempt.error.message),
      );
    if (outcome === null) return nothing;
    const twice = repeated && html`<p class="note">${text('message.repeated')}</p>`;
    return entry(
      'succeeded',
      outcome === 'succeeded' ? text('state.sent-back') : text('foreign.sent') + nth,
      at,
      twice,
    );
  }

  // A letter that was not retried arrived dead, so no attempt has its first death.
  const [first] = letter.history;
  const arrival =
    letter.cycle === 0
      ? entry('dead', text('foreign.died'), letter.died_at, error(first?.before.error_message ?? letter.error_message))
      : first?.before.cycle === 0 &&
        entry('dead', text('foreign.died'), letter.first_seen_at, error(first.before.error_message));
  const due = message.job?.state === 'retrying' && message.next_attempt_at;
  const left = due ? Date.parse(due) - clock.now() : 0;
  const when = left < 500 ? text('message.next.now') : formats.fromNow(left);
  return html`<ol>
    ${arrival || nothing} ${message.timeline.map(ofAttempt)}
    ${due ? entry('waiting', `${text('foreign.next')}: ${when}`, due) : nothing}
  </ol>`;
}
