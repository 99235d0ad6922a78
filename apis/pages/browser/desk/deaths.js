// A chart of the deaths in one queue. A faulty deploy shows as a step after its mark, and an outage as a peak.
import { html, nothing, svg } from 'lit-html';
import { whyStale } from '../dead-letters/components.js';
import { panel, stateOf, table } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask } from '../view/request.js';

/** @typedef {import('typebox').Static<typeof import('../../../web/desk/queue-schema.ts').QueueDeaths>} QueueDeaths */

/** In milliseconds. */
const EVERY = 5_000;
/** The height of the plot is 100. A single letter must stay visible beside thousands. */
const LOWEST_BAR = 1.5;
/** The text below the chart names this many of the latest deploys. */
const NAMED_DEPLOYS = 3;

/** @param {import('./figures.js').QueuePage} page @param {() => string | undefined} chosen the name of the queue */
export function createDeathChart(page, chosen) {
  const { formats } = page;
  const { text, count } = page.text;
  /** @type {QueueDeaths | undefined} */
  let deaths;
  const poll = createPoll(page, {
    read: async (signal) => /** @type {QueueDeaths} */ (await ask('/v0/queue/deaths', { name: chosen() }, signal)),
    every: () => EVERY,
    onAnswer: (answer) => (deaths = answer),
  });

  /** @param {number} seconds */
  function widthOf(seconds) {
    if (seconds >= 86_400) return count('deaths.days', seconds / 86_400);
    if (seconds >= 3_600) return count('deaths.hours', seconds / 3_600);
    return seconds >= 60 ? count('deaths.minutes', seconds / 60) : count('deaths.seconds', seconds);
  }

  /** @param {QueueDeaths} of */
  function chart({ seconds, bars, deploys }) {
    const top = Math.max(...bars.map(({ dead, retrying, recovered }) => dead + retrying + recovered));
    if (top === 0) return html`<p class="note">${text('deaths.none')}</p>`;
    const heightOf = (/** @type {number} */ n) => (n === 0 ? 0 : Math.max(LOWEST_BAR, (96 * n) / top));
    const [dead, retrying, recovered] = [text('queues.dead'), text('queues.retrying'), text('deaths.recovered')];
    const shapes = bars.map((bar, n) => {
      const [lower, middle, upper] = [heightOf(bar.dead), heightOf(bar.retrying), heightOf(bar.recovered)];
      return svg`<g>
        <title>${formats.dateTime(bar.from)} · ${dead}: ${formats.number(bar.dead)} · ${retrying}: ${formats.number(bar.retrying)} · ${recovered}: ${formats.number(bar.recovered)}</title>
        <rect data-progress="dead" x=${n + 0.1} width="0.8" y=${100 - lower} height=${lower}></rect>
        <rect data-progress="in_flight" x=${n + 0.1} width="0.8" y=${100 - lower - middle} height=${middle}></rect>
        <rect data-progress="discarded" x=${n + 0.1} width="0.8" y=${100 - lower - middle - upper} height=${upper}></rect>
      </g>`;
    });
    const start = Date.parse(bars[0]?.from ?? '');
    // A mark stands at the beginning of its bar, so that it is never to the right of the letters that followed it.
    const marks = deploys.map((time) => {
      const x = Math.floor((Date.parse(time) - start) / (seconds * 1_000));
      return svg`<line class="deploy" x1=${x} x2=${x} y1="0" y2="100"><title>${text('deaths.deploy')} · ${formats.dateTime(time)}</title></line>`;
    });
    const times = deploys.slice(-NAMED_DEPLOYS).map((time) => formats.dateTime(time));
    const rows = bars
      .filter((bar) => bar.dead + bar.retrying + bar.recovered > 0)
      .map((bar) => [
        formats.dateTime(bar.from),
        ...[bar.dead, bar.retrying, bar.recovered].map((n) => formats.number(n)),
      ]);
    return html`<div class="surface entry death-chart">
      <p class="note">${text('deaths.scale', { top: formats.number(top), width: widthOf(seconds) })}</p>
      <svg viewBox="0 0 ${bars.length} 100" preserveAspectRatio="none" aria-hidden="true">${shapes}${marks}</svg>
      <p class="note line" aria-hidden="true">
        <span>${formats.dateTime(bars[0]?.from ?? '')}</span><span class="to-end">${text('deaths.now')}</span>
      </p>
      <ul class="legend" aria-hidden="true">
        <li data-progress="dead"><span class="swatch"></span>${dead}</li>
        <li data-progress="in_flight"><span class="swatch"></span>${retrying}</li>
        <li data-progress="discarded"><span class="swatch"></span>${recovered}</li>
        ${deploys.length > 0 ? html`<li><span class="deploy-swatch"></span>${text('deaths.deploy')}</li>` : nothing}
      </ul>
      <p class="note">${text('deaths.left-out')}</p>
      ${deploys.length > 0 ? html`<p class="note" id="deploys">${text('deaths.deploys', { times: times.join('; ') })}</p>` : nothing}
      <details class="small">
        <summary class="quiet">${text('deaths.table')}</summary>
        ${table([text('deaths.from'), dead, retrying, recovered], rows)}
      </details>
    </div>`;
  }

  return {
    /** Call this when the queue or the user has changed. */
    load() {
      deaths = undefined;
      (chosen() === undefined ? poll.stop : poll.now)();
    },
    view() {
      const failure = whyStale(page, poll);
      const content = [deaths ? chart(deaths) : nothing, stateOf('deaths-state', failure)];
      return panel('deaths', text('deaths.title'), { isBusy: !deaths && failure === '' }, content);
    },
  };
}
