// The top of the desk while it shows one queue.
import { html, nothing } from 'lit-html';
import { EVERY, whyStale } from '../dead-letters/components.js';
import { queueTexts } from '../text/queue-texts.js';
import { messageLink } from '../view/hash-link.js';
import { foreignText, icon, panel } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask } from '../view/request.js';
import { createDeathChart } from './deaths.js';
import { deathsOf, FIGURES, figuresOf, hazardText, lookOf, ownersOf } from './figures.js';
import { createKnownCauses } from './known.js';
import { controlNote, retryControls } from './retry-controls.js';

/** @import { Desk } from '../dead-letters/components.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/desk/queue-schema.ts').QueueDetails>} QueueDetails */

/** Returns the views of the head, and of the retries with the known causes. @param {Desk} desk @param {() => string | undefined} chosen the name of the queue */
export function createQueueHead(desk, chosen) {
  desk.addTexts(queueTexts);
  const page = /** @type {Desk & import('./figures.js').QueuePage} */ (/** @type {unknown} */ (desk));
  const { text, count } = page.text;
  /** @type {QueueDetails | undefined} */
  let details;
  /** @type {string | undefined} */
  let asked;
  let isUnknown = false;

  const poll = createPoll(page, {
    read: async (signal) => /** @type {QueueDetails} */ (await ask('/v0/queue', { name: asked }, signal)),
    every: () => EVERY,
    onAnswer: (answer) => ([details, isUnknown] = [answer, false]),
    onFailure(status) {
      isUnknown = status === 404;
      if (isUnknown || status === 401) details = undefined;
    },
  });
  const chart = createDeathChart(page, () => asked);
  const known = createKnownCauses(desk, () => asked, poll.now);
  function load() {
    (asked === undefined ? poll.stop : poll.now)();
    chart.load();
    known.load();
  }
  desk.session.onChange(load);

  /** @param {QueueDetails} queue */
  function facts(queue) {
    const figures = figuresOf(page, queue);
    const tile = (/** @type {(typeof FIGURES)[number]} */ name) =>
      html`<div class="surface" data-figure=${name}>
        <dt class="note">${text(`queues.${name}`)}</dt>
        <dd>
          <span class="big ${figures[name].isZero ? 'quiet' : ''}">${figures[name].value}</span>
          <span class="note">${figures[name].note}</span>
        </dd>
      </div>`;
    return html`${deathsOf(page, queue)}
      <dl class="figures">${FIGURES.map(tile)}</dl>`;
  }

  /** @param {QueueDetails} queue */
  function warnings(queue) {
    const tones = { 'go on': 'info', wait: 'warn', refuse: 'bad' };
    return html`${queue.retry_control && html`<p class="well small" data-tone="warn" id="retry-note">${controlNote(page, queue)}</p>`}
    ${
      queue.unknown_fates &&
      html`<p class="well small" data-tone="bad">
        <a href="?${new URLSearchParams({ queue: queue.queue, fate: 'unknown' })}"
          >${count('queues.unknown-fates', queue.unknown_fates)}</a
        >
      </p>`
    }
    ${queue.hazards.map((hazard) => html`<p class="well small" data-tone=${tones[hazard.verdict]}>${hazardText(hazard)}</p>`)}`;
  }

  /** @param {QueueDetails['next_retries'][number]} letter */
  function retry({ message_id: id, title, deaths, due_at: due }) {
    const left = due === null ? 0 : Date.parse(due) - page.clock.now();
    const whenDue = left < 500 ? text('queues.overdue') : text('queues.due', { when: page.formats.fromNow(left) });
    const when = details?.retry_state === 'paused' ? text('queues.held') : whenDue;
    return html`<li class="entry small">
      <a class="clamp" href=${messageLink.hashOf(id)}>${foreignText(title ?? id)}</a>
      <p class="note">${count('queues.deaths', deaths)} · ${due === null ? text('queues.watched') : when}</p>
    </li>`;
  }

  /** @param {QueueDetails} queue */
  function nextRetries({ retrying, next_retries: next }) {
    if (next.length === 0) return nothing;
    const note = retrying > next.length ? count('queues.next', retrying, { shown: next.length }) : '';
    return panel(
      'retrying',
      text('queues.retrying'),
      { head: html`<p class="note">${note}</p>` },
      html`<ul class="list">
        ${next.map(retry)}
      </ul>`,
    );
  }

  return {
    /** @param {unknown} explanation */
    head(explanation) {
      if (asked !== chosen()) {
        [asked, details, isUnknown] = [chosen(), undefined, false];
        load();
      }
      if (asked === undefined) return nothing;
      const { tone, symbol } = details ? lookOf(details) : { tone: 'none', symbol: 'unknown' };
      const queues = details?.dead_letter_queues.join(', ');
      const failure = isUnknown ? text('queues.unknown') : whyStale(desk, poll);
      return html`<section class="stack" id="queue-head" aria-labelledby="queue-name" aria-busy=${!details && !failure}>
        <div class="headline">
          <h2 class="line big" id="queue-name" data-tone=${tone}>
            <span class="toned">${icon(symbol)}</span>${foreignText(asked)}
          </h2>
          ${queues && html`<p class="note">${foreignText(text('queues.feeds', { queues }))}</p>`}
          ${details && [ownersOf(page, details), retryControls(page, details, poll.now)]}
        </div>
        ${failure && html`<p class="note" role="status">${failure}</p>`} ${details && warnings(details)}
        ${isUnknown ? nothing : html`<div class="queue-lead">${explanation}${chart.view()}</div>`}
        ${details && facts(details)}
      </section>`;
    },
    retries: () => (details ? [nextRetries(details), known.view(details)] : nothing),
  };
}
