// Asks the server what is wrong with the chosen queue, or with the whole desk.
import { html, nothing } from 'lit-html';
import { EVERY } from '../dead-letters/components.js';
import { overviewTexts } from '../text/overview-texts.js';
import { queueTexts } from '../text/queue-texts.js';
import { icon } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask } from '../view/request.js';
import { hasOutage } from './figures.js';

/** @import { Overview } from '../../../web/status/schema.ts' */

/** A line that says what is wrong. @param {string} tone @param {unknown} content @param {string} [id] */
export const warning = (tone, content, id) =>
  html`<div class="warning well small line" data-tone=${tone} id=${id ?? nothing}>
    ${icon(tone === 'info' ? 'info' : 'alert')}${content}
  </div>`;

/** @param {import('../dead-letters/components.js').Desk} desk @param {() => string | undefined} chosen the name of the queue */
export function createHealth(desk, chosen) {
  desk.addTexts({ ...queueTexts, ...overviewTexts });
  const { text } = /** @type {import('./figures.js').QueuePage} */ (/** @type {unknown} */ (desk)).text;
  /** @type {Overview | undefined} */
  let overview;
  /** Null until the first request. @type {string | null | undefined} */
  let asked = null;

  const poll = createPoll(desk, {
    read: async (signal) => /** @type {Overview} */ (await ask('/v0/overview', { queue: chosen() }, signal)),
    every: () => EVERY,
    onAnswer: (answer) => (overview = answer),
    // An old answer must not pass for the present state.
    onFailure: () => (overview = undefined),
  });
  function load() {
    [asked, overview] = [chosen(), undefined];
    poll.now();
  }
  desk.session.onChange(load);
  const isBrokerDown = () => overview !== undefined && hasOutage(overview);

  return {
    /** Call this before each redraw. */
    followQueue() {
      if (asked !== chosen()) load();
    },
    /** Returns undefined unless the last request has succeeded. */
    current: () => overview,
    isBrokerDown,
    outage: () => (isBrokerDown() ? warning('bad', html`<p>${text('queues.outage')}</p>`, 'outage') : nothing),
  };
}
/** @typedef {ReturnType<typeof createHealth>} Health */
