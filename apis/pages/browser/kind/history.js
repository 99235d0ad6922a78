import { html, nothing, svg } from 'lit-html';
import { guard } from 'lit-html/directives/guard.js';
import { whyStale } from '../dead-letters/components.js';
import { roundUp } from '../live/charts.js';
import { openDialog } from '../view/dialog.js';
import { button, panel, stateOf, table } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask } from '../view/request.js';
import { follow, here, linkTo, PERIODS, watch } from './address.js';

/** @import { History } from '../../../web/history.ts' */
/** @import { KindPage } from './address.js' */
/** @typedef {History['last_24h']} Figures */

/** Each series has a field, a label and a color. Counts are drawn as bars, and times as lines. */
const CHARTS = /** @type {const} */ ([
  { name: 'throughput', isTime: false, series: [['succeeded', 'succeeded', 'good']] },
  {
    name: 'failures',
    isTime: false,
    series: [
      ['failed', 'failed', 'warn'],
      ['dead', 'dead', 'bad'],
    ],
  },
  {
    name: 'duration',
    isTime: true,
    series: [
      ['duration_p50_ms', 'p50', 'info'],
      ['duration_p95_ms', 'p95', 'none'],
    ],
  },
  {
    name: 'wait',
    isTime: true,
    series: [
      ['wait_p50_ms', 'p50', 'info'],
      ['wait_p95_ms', 'p95', 'none'],
    ],
  },
]);
const TREND_TONES = { slower: 'warn', tail: 'warn', faster: 'good', same: 'none', new: 'none', idle: 'none' };

/** Ignores differences of up to a fifth or two milliseconds, which are mostly noise. @param {number | null} a @param {number | null} b */
const exceeds = (a, b) => a !== null && b !== null && a > Math.max(b * 1.2, b + 2);

/** Compares the durations of two days. @param {Figures} last @param {Figures} previous */
export function trendOf(last, previous) {
  if (last.duration_p50_ms === null) return 'idle';
  if (previous.duration_p50_ms === null) return 'new';
  if (exceeds(last.duration_p50_ms, previous.duration_p50_ms)) return 'slower';
  if (exceeds(last.duration_p95_ms, previous.duration_p95_ms)) return 'tail';
  return exceeds(previous.duration_p50_ms, last.duration_p50_ms) ? 'faster' : 'same';
}

/** Returns the top of an axis. Both it and its half are round in the unit that labels them. @param {number} most @param {boolean} isTime */
function topOf(most, isTime) {
  const half = Math.max(1, most / 2);
  const unit = (isTime && [3_600_000, 60_000].find((size) => most > size)) || 1;
  return 2 * unit * roundUp(half / unit);
}

/** Draws a series one unit wide per value, and 100 high. @param {(number | null)[]} values @param {number} top @param {boolean} isLine */
function plot(values, top, isLine) {
  const points = values.flatMap((value, x) => (value === null ? [] : { x, y: 100 - (100 * value) / top }));
  if (!isLine) {
    const bars = points.filter(({ y }) => y < 100).map(({ x, y }) => `M${x + 0.1} 100V${Math.min(98, y)}h.8V100z`);
    return svg`<path class="area" d=${bars.join('')}></path>`;
  }
  // The line bridges periods without attempts, so dots mark the values next to them.
  const dots = points.filter(({ x }) => values[x - 1] === null || values[x + 1] === null);
  return svg`<polyline class="curve" points=${points.map(({ x, y }) => `${x + 0.5},${y}`).join(' ')}></polyline>
    <path class="curve dots" d=${dots.map(({ x, y }) => `M${x + 0.5} ${y}h0`).join('')}></path>`;
}

/** The charts of the kind and period in the URL, and the comparison with yesterday. @param {KindPage} page */
export function createHistory(page) {
  const { formats } = page;
  const { text } = page.text;
  /** @type {History | undefined} */
  let history;
  /** The index of the point under the pointer, or -1. All charts show its values. */
  let pointed = -1;
  const period = () => here().period ?? 'hour';
  const poll = createPoll(page, {
    read: async (signal) =>
      /** @type {History} */ (await ask('/v0/history', { kind: here().name, period: period() }, signal)),
    every: () => 10_000,
    onAnswer: (answer) => (history = answer),
  });
  const load = () => (here().name ? poll.now() : poll.stop());
  watch(['name'], () => (history = undefined));
  watch(['name', 'period'], load);
  page.session.onChange(load);

  /** @param {number | null | undefined} value */
  const format = (value, isTime = true) =>
    typeof value === 'number' ? (isTime ? formats.duration : formats.short)(value) : '–';
  const timeOf = (at = '') => (history?.period === 'hour' ? formats.minute : formats.weekday)(at);

  /** @param {PointerEvent & { currentTarget: Element }} event */
  function point({ type, pointerType, clientX, currentTarget }) {
    const { left, width } = currentTarget.getBoundingClientRect();
    if (type !== 'pointerleave') pointed = Math.floor(((clientX - left) / width) * (history?.points.length ?? 0));
    else if (pointerType !== 'touch') pointed = -1;
    page.draw();
  }

  /** @param {History} of @param {typeof CHARTS[number]} chart */
  function figure({ points, step_seconds: step }, { name, isTime, series }) {
    const lines = series.map(([field, label, tone]) => ({ label, tone, values: points.map((one) => one[field]) }));
    const top = topOf(Math.max(...lines.flatMap(({ values }) => values.map(Number))), isTime);
    const at = points[pointed]?.at;
    /** @param {(number | null)[]} values */
    function shown(values) {
      if (at) return values[pointed];
      return isTime ? values.findLast((value) => value !== null) : values.map(Number).reduce((a, b) => a + b, 0);
    }
    return html`<li>
      <figure class="chart entry" id="chart-${name}">
        <figcaption class="headline">
          <h3>${text(`history.chart.${name}`)}</h3>
          <span class="note">${isTime ? '' : text('history.per', { step: formats.duration(step * 1000) })}</span>
          <span class="note to-end">${at ? timeOf(at) : text(isTime ? 'history.latest' : 'history.total')}</span>
        </figcaption>
        <p class="legend">
          ${lines.map(
            ({ label, tone, values }) =>
              html`<span data-tone=${tone}>
                <i class="swatch"></i>${text(`history.series.${label}`)}
                <strong>${format(shown(values), isTime)}</strong>
              </span>`,
          )}
        </p>
        <div class="axes quiet" aria-hidden="true">
          <p class="y-axis"><span>${format(top, isTime)}</span><span>${format(top / 2, isTime)}</span><span>0</span></p>
          <svg
            viewBox="0 0 ${points.length} 100"
            preserveAspectRatio="none"
            @pointerdown=${point}
            @pointermove=${point}
            @pointerleave=${point}
          >
            <path class="grid" d=${[0, 50, 100].map((y) => `M0 ${y}H${points.length}`).join('')}></path>
            ${lines.map(({ tone, values }) => svg`<g data-tone=${tone}>${plot(values, top, isTime)}</g>`)}
            <path class="cursor" d=${at ? `M${pointed + 0.5} 0V100` : ''}></path>
          </svg>
          <p class="x-axis">
            <span>${timeOf(points[0]?.at)}</span><span>${timeOf(points[points.length / 2]?.at)}</span
            ><span>${text('chart.now')}</span>
          </p>
        </div>
      </figure>
    </li>`;
  }

  function showTable() {
    const title = text('history.title');
    const columns = CHARTS.flatMap(({ name, series }) =>
      series.map(([, label]) => `${text(`history.chart.${name}`)}: ${text(`history.series.${label}`)}`),
    );
    const rows = (history?.points ?? [])
      .toReversed()
      .map((one) => [
        timeOf(one.at),
        ...CHARTS.flatMap(({ isTime, series }) => series.map(([field]) => format(one[field], isTime))),
      ]);
    const view = () =>
      html`<div class="rows" tabindex="0" role="group" aria-label=${title}>
        ${table([text('history.time'), ...columns], rows)}
      </div>`;
    openDialog(page, { title, id: 'history-table', className: 'is-wide', view });
  }

  return {
    trend() {
      if (!history) return poll.failure ? nothing : html`<p class="bone" id="trend"></p>`;
      const trend = trendOf(history.last_24h, history.previous_24h);
      const days = [history.last_24h, history.previous_24h];
      const columns = [text('history.chart.duration'), text('trend.last'), text('trend.previous')];
      const rows = /** @type {const} */ (['p50', 'p95']).map((of) => [
        text(`history.series.${of}`),
        ...days.map((day) => format(day[`duration_${of}_ms`])),
      ]);
      return html`<div class="well" id="trend" data-tone=${TREND_TONES[trend]}>
        <a class="toned firm" href="#history">${text(`trend.${trend}`)}</a>
        ${table(columns, rows)}
      </div>`;
    },
    view() {
      const known = history;
      const failure = whyStale(page, poll);
      const tab = (/** @type {typeof PERIODS[number]} */ one) =>
        html`<a
          class="tab line small firm"
          href=${linkTo({ ...here(), period: one })}
          aria-current=${one === period()}
          @click=${follow}
          >${text(`history.period.${one}`)}</a
        >`;
      const head = html`<nav class="tabs line to-end" aria-label=${text('history.period')}>${PERIODS.map(tab)}</nav>`;
      const isEmpty = known?.points.every(({ succeeded, failed }) => succeeded + failed === 0);
      return panel(
        'history',
        text('history.title'),
        { isBusy: !known && failure === '', isStale: failure !== '', head },
        html`${stateOf('history-state', failure || (isEmpty ? text('history.none') : ''))}
          <ul class="list">
            ${guard([known, pointed], () => known && CHARTS.map((chart) => figure(known, chart)))}
          </ul>
          ${known && button(text('flow.table'), showTable, 'button wide')}`,
      );
    },
  };
}
