import { html, svg } from 'lit-html';
import { byId, draw, foreignText, icon, table } from '../view/html.js';
import { BARS, OUTCOMES, whyQuiet } from './state.js';

/** @import { Bucket, LivePage, Outcome } from './state.js' */

/** Draws the charts: recent outcomes, attempts needed, and dead letters by reason. @param {LivePage} page */
export function startCharts(page) {
  const { formats, state, drawings } = page;
  const { text, known } = page.text;
  /** @type {number | undefined} */
  let pointedAt;

  function showOutcomes() {
    if (!state.known) return;
    const { buckets, bucketSeconds } = state;
    const { paths, axis, top } = outcomeBars(buckets);
    const bucket = pointedAt === undefined ? undefined : buckets[buckets.length - BARS + pointedAt];
    const one = bucket && addUp(bucket.at, [bucket]);
    const sum = addUp(state.at, buckets);
    const unit = text('chart.outcomes.note', { seconds: bucketSeconds });
    const shown = OUTCOMES.filter((outcome) => outcome !== 'ended' || sum.ended > 0);
    const names = shown.map((outcome) => text(`outcome.${outcome}`));
    const minutes = byMinute(buckets).map((minute) => [
      formats.minute(minute.at),
      ...shown.map((outcome) => formats.number(minute[outcome])),
    ]);
    // The buckets do not include the most recent attempts yet, so also check the live rates before showing the system as idle.
    const isQuiet =
      OUTCOMES.every((outcome) => sum[outcome] === 0) &&
      Object.values(state.rates.outcomes).every((rate) => rate === 0);
    draw(
      byId('outcome-chart'),
      html`<figcaption class="headline">
          <h3>${text('chart.outcomes')}</h3>
          <p class="note">${one ? `${formats.time(one.at)} · ${unit}` : unit}</p>
        </figcaption>
        <p class="note" aria-hidden="true">${formats.short(top)}</p>
        <svg
          class="plot"
          viewBox="0 0 150 100"
          preserveAspectRatio="none"
          aria-hidden="true"
          @pointermove=${point}
          @pointerleave=${point}
        >
          ${OUTCOMES.map((outcome) => svg`<path data-outcome=${outcome} d=${paths[outcome]}></path>`)}
          <line class="axis" x1="0" x2="150" y1=${axis} y2=${axis}></line>
        </svg>
        <p class="note line" aria-hidden="true">
          <span>${formats.minute(Date.parse(state.at) - BARS * bucketSeconds * 1000)}</span>
          <span class="to-end">${text('chart.now')}</span>
        </p>
        <p class="note">${isQuiet ? whyQuiet(page) : ''}</p>
        <ul class="legend" ?hidden=${isQuiet}>
          ${shown.map(
            (outcome, index) =>
              html`<li data-outcome=${outcome}>
                ${icon(outcome)}<span>${names[index]}</span>
                <strong>${formats.short((one ?? sum)[outcome])}</strong>
              </li>`,
          )}
        </ul>
        ${asTable(text('flow.table'), [text('chart.minute'), ...names], minutes)}`,
    );
  }

  /** @param {PointerEvent & { currentTarget: Element }} event */
  function point({ type, clientX, currentTarget }) {
    const { left, width } = currentTarget.getBoundingClientRect();
    const bar = Math.min(BARS - 1, Math.floor(((clientX - left) / width) * BARS));
    pointedAt = type === 'pointerleave' ? undefined : bar;
    showOutcomes();
  }

  function showTotals() {
    const { totals, maxAttempts } = state;
    if (!totals) return;
    const needed = attemptRows(totals.attempts_needed, maxAttempts);
    const messages = needed.map(({ attempt, messages: n }) => ({ label: String(attempt), n }));
    chart('needed', [text('chart.needed.attempt'), text('chart.needed.messages')], 'succeeded', messages);
    const reasons = totals.dead_by_reason.filter(({ count }) => count > 0);
    const letters = reasons.map(({ reason, count: n }) => ({ label: known(`reason.${reason}`, reason), n }));
    chart('reasons', [text('chart.reasons.reason'), text('chart.reasons.count')], 'dead', letters);
  }

  /**
   * @param {'needed' | 'reasons'} name @param {string[]} columns @param {Outcome} outcome
   * @param {{ label: string, n: number }[]} bars
   */
  function chart(name, columns, outcome, bars) {
    const most = Math.max(0, ...bars.map(({ n }) => n));
    const rows = bars.map(({ label, n }) => [
      foreignText(label),
      html`<span class="bar" data-outcome=${outcome} .style=${`--share: ${n / most}`}></span>${formats.number(n)}`,
    ]);
    draw(
      byId(`${name}-chart`),
      html`<figcaption class="headline"><h3>${text(`chart.${name}`)}</h3></figcaption>
        ${most > 0 ? table(columns, rows) : html`<p class="note">${text(`chart.${name}.none`)}</p>`}`,
    );
  }

  drawings.add(showOutcomes).add(showTotals);
}

/** A collapsible table. @param {string} title @param {string[]} columns @param {string[][]} rows */
export const asTable = (title, columns, rows) =>
  html`<details class="as-table small">
    <summary class="quiet">${title}</summary>
    ${table(columns, rows)}
  </details>`;

/**
 * Returns one SVG path per outcome, for a view box of `BARS` by 100 units. Bars for dead letters point down, so that they are
 * recognizable without color. Also returns the y position of the zero line and the value at the top edge.
 * @param {readonly Bucket[]} buckets oldest first
 */
export function outcomeBars(buckets) {
  const top = roundUp(Math.max(1, ...buckets.map(({ succeeded, retrying }) => succeeded + retrying)));
  const died = Math.max(0, ...buckets.map(({ dead }) => dead));
  const bottom = died === 0 ? 0 : Math.max(died, top * 0.12);
  const unit = 100 / (top + bottom);
  const axis = top * unit;
  const paths = { succeeded: '', ended: '', retrying: '', dead: '' };
  buckets.forEach(({ succeeded, ended_early: ended = 0, retrying, dead }, index) => {
    const x = BARS - buckets.length + index;
    paths.succeeded += bar(x, axis - (succeeded - ended) * unit, (succeeded - ended) * unit);
    paths.ended += bar(x, axis - succeeded * unit, ended * unit);
    paths.retrying += bar(x, axis - (succeeded + retrying) * unit, retrying * unit);
    paths.dead += bar(x, axis, dead * unit);
  });
  return { paths, axis, top };
}

/** @param {number} x @param {number} y @param {number} height */
const bar = (x, y, height) => (height <= 0 ? '' : `M${x + 0.12} ${short(y)}h.76v${short(height)}h-.76z`);

/** @param {number} value */
const short = (value) => Number(value.toFixed(2));

/** Rounds up to 1, 2 or 5 times a power of ten. @param {number} value above 0 */
export function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return ([1, 2, 5].find((step) => step * power >= value) ?? 10) * power;
}

/** Sums the buckets. Successes that skipped their remaining steps are counted separately. @param {string} at @param {readonly Bucket[]} buckets */
function addUp(at, buckets) {
  const sum = { at, succeeded: 0, ended: 0, retrying: 0, dead: 0 };
  for (const { ended_early: ended = 0, ...bucket } of buckets) {
    sum.succeeded += bucket.succeeded - ended;
    sum.ended += ended;
    sum.retrying += bucket.retrying;
    sum.dead += bucket.dead;
  }
  return sum;
}

/** Adds up the bars by minute, newest first. @param {readonly Bucket[]} buckets */
export function byMinute(buckets) {
  const minutes = [...new Set(buckets.map(({ at }) => at.slice(0, 16)))].reverse();
  return minutes.map((minute) => {
    const bars = buckets.filter(({ at }) => at.startsWith(minute));
    return addUp(`${minute}Z`, bars);
  });
}

/** The chart has a row for each possible attempt, even if empty. Cap those rows, because MAX_ATTEMPTS can be as high as 1,000. */
const MAX_ROWS = 12;

/** Returns the chart's rows, one per attempt number. @param {{ attempt: number, messages: number }[]} needed @param {number} maxAttempts */
export function attemptRows(needed, maxAttempts) {
  const messages = new Map(needed.map(({ attempt, messages: n }) => [attempt, n]));
  const first = Array.from({ length: Math.min(maxAttempts, MAX_ROWS) }, (_, index) => index + 1);
  // Also include higher attempt numbers found in the data, such as those from before MAX_ATTEMPTS was lowered.
  const attempts = [...new Set([...first, ...messages.keys()])].slice(0, 2 * MAX_ROWS);
  return attempts.map((attempt) => ({ attempt, messages: messages.get(attempt) ?? 0 }));
}
