import { html, svg } from 'lit-html';
import { byId, draw } from '../view/html.js';
import { countOf } from '../view/states.js';
import { asTable } from './charts.js';
import { sumOf } from './state.js';

/** @import { FeedState, LivePage } from './state.js' */

/** Splits a title into lines of 21 characters. At most three are shown. */
const LINE = /.{1,21}/gsu;
/** The colors of the diagram's boxes. Colors are named after attempt outcomes. @type {Partial<Record<PartName, string>>} */
const COLORS = { attempts: 'running', retry: 'retrying', destination: 'succeeded', dead: 'dead' };

/** Draws the system as a diagram with counts and rates, and as a table for screen readers. @param {LivePage} page */
export function startFlow({ text: { text, count, source: nameOf }, formats, state, drawings }) {
  const narrow = matchMedia('(max-width: 640px)');

  /** Returns a component's title and subtitle. @param {PartName} name @param {FlowNumber} part */
  function describe(name, { name: source = '', number, rate }) {
    /** @param {Parameters<typeof count>[0]} key */
    const counted = (key, unknown = '–') =>
      number === undefined ? unknown : count(key, number, { n: formats.short(number) });
    if (name === 'source_1' || name === 'source_2') return [nameOf(source), counted('flow.source.settled', '')];
    if (name === 'queue') return [text('flow.queue'), counted('flow.queue.ready', text('flow.queue.unknown'))];
    if (name === 'attempts')
      return [text('flow.attempts'), rate === undefined ? '–' : text('flow.rate', { rate: formats.rate(rate) })];
    return [text(`flow.${name}`), counted(`flow.${name}.count`)];
  }

  /** Renders a component as a diagram node and a table row. @param {PartName} name @param {FlowNumber} part @param {Place} place */
  function show(name, part, { at: [x, y], way, label }) {
    const [title = '', said] = describe(name, part);
    const rate = part.rate ?? 0;
    const pace = `animation-duration: ${rate < 10 ? 1.6 : rate < 500 ? 0.8 : 0.4}s`;
    const moving = rate > 0 ? way : '';
    const lines = (title.match(LINE) ?? []).slice(0, 3);
    const picture = svg`<path d=${way} class="way" marker-end="url(#arrow)"></path>
      <path class="on-its-way" d=${moving} data-outcome=${COLORS[name] ?? 'running'} .style=${pace}></path>
      <text x=${label?.[0] ?? 0} y=${label?.[1] ?? 0}>
        ${label && rate > 0 ? text('flow.rate', { rate: formats.rate(rate) }) : ''}
      </text>
      <rect x=${x} y=${y} width="160" height="74" rx="12" class="part" data-outcome=${COLORS[name]}></rect>
      ${lines.map((line, index) => svg`<text x=${x + 80} y=${y + 37 - 7 * lines.length + 14 * index}>${line}</text>`)}
      <text x=${x + 80} y=${y + 47 + 6 * Math.max(1, lines.length)} class="part-number">${said}</text>`;
    const numbers = [part.number, label && part.rate].map((n) => (n === undefined ? '–' : formats.rate(n)));
    return { picture, row: [title, ...numbers] };
  }

  drawings.add(() => {
    if (!state.known) return;
    const { parts, others } = flowNumbers(state);
    const { box, places } = narrow.matches ? tall : wide;
    const names = /** @type {PartName[]} */ (Object.keys(places));
    // The diagram has two boxes for sources. Hide any that are unused, which we recognize by their empty title.
    const shown = names.map((name) => show(name, parts[name], places[name])).filter(({ row: [title] }) => title !== '');
    const columns = [text('flow.table.part'), text('flow.table.number'), text('flow.table.rate')];
    const rows = shown.map(({ row }) => row);
    byId('flow').ariaBusy = 'false';
    draw(byId('flow-note'), text('flow.note') + (others > 0 ? ` · ${count('flow.sources.more', others)}` : ''));
    draw(
      byId('flow-picture'),
      html`<svg viewBox=${box} role="img" aria-label=${text('flow.picture')}>
          <defs>
            <marker id="arrow" viewBox="0 0 8 8" refX="6" refY="4" markerWidth="7" markerHeight="7" orient="auto">
              <path d="M1 1 6 4 1 7" class="way"></path>
            </marker>
          </defs>
          ${shown.map(({ picture }) => picture)}
        </svg>
        ${asTable(text('flow.table'), columns, rows)}`,
    );
  });
}

/**
 * The numbers for one box in the diagram: its message count and its rate per second. Each is undefined if unavailable.
 * @typedef {{ name: string | undefined, number: number | undefined, rate: number | undefined }} FlowNumber
 */

/** Computes the diagram's counts and rates. Only the two sources with the most messages get a box. @param {FeedState} state */
export function flowNumbers({ totals, rates, queues, connections, kinds }) {
  const isBrokerAway = connections.broker.state === 'away';
  /** @param {number | undefined} number @param {number} [perSecond] @param {string} [name] @returns {FlowNumber} */
  const part = (number, perSecond, name) => ({ name, number, rate: isBrokerAway ? undefined : perSecond });

  /** Processed message counts by source. A source that has just started is not in the totals yet. */
  const settled = new Map(totals?.sources.map((of) => [of.source, of.stored + of.dead + of.discarded]));
  for (const { source } of rates.sources) if (!settled.has(source)) settled.set(source, 0);
  const most = [...settled].sort(([, a], [, b]) => b - a).slice(0, 2);
  const [source_1, source_2] = most
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, number]) => {
      const rate = rates.sources.find(({ source }) => source === name)?.first_attempts ?? 0;
      return part(number, rate, name);
    });

  const { outcomes } = rates;
  const sum = totals ? sumOf(totals) : undefined;
  return {
    parts: {
      source_1: source_1 ?? part(undefined),
      source_2: source_2 ?? part(undefined),
      queue: part(queues.primary_ready ?? undefined, rates.from_retry),
      attempts: part(undefined, outcomes.succeeded + outcomes.retrying + outcomes.dead),
      retry: part(kinds ? countOf(kinds, 'retrying') : undefined, outcomes.retrying),
      destination: part(sum?.stored, outcomes.succeeded),
      dead: part(sum?.dead, outcomes.dead),
    },
    others: Math.max(0, settled.size - 2),
  };
}

/**
 * The diagram's layout, in view box units. `way` is the SVG path of the arrow into a box (for a source, out of it). The queue's
 * arrow is the one that comes from the retries. `label` is where the arrow's rate is shown.
 * @typedef {'source_1' | 'source_2' | 'queue' | 'attempts' | 'retry' | 'destination' | 'dead'} PartName
 * @typedef {{ at: [x: number, y: number], way: string, label?: [x: number, y: number] }} Place
 * @typedef {{ box: string, places: Record<PartName, Place> }} FlowLayout
 */

/** @type {FlowLayout} */
const wide = {
  box: '0 0 980 290',
  places: {
    source_1: { at: [1, 72], way: 'M163 109H205Q221 109 221 125V141Q221 157 237 157H276', label: [192, 96] },
    source_2: { at: [1, 192], way: 'M163 229H205Q221 229 221 213V197Q221 181 237 181H276', label: [192, 250] },
    queue: { at: [280, 132], way: 'M413 38H376Q360 38 360 54V128' },
    attempts: { at: [550, 132], way: 'M442 169H546', label: [494, 158] },
    retry: { at: [415, 1], way: 'M630 130V54Q630 38 614 38H579', label: [672, 84] },
    destination: { at: [819, 72], way: 'M712 157H748Q764 157 764 141V125Q764 109 780 109H815', label: [786, 96] },
    dead: { at: [819, 192], way: 'M712 181H748Q764 181 764 197V213Q764 229 780 229H815', label: [786, 250] },
  },
};

/** @type {FlowLayout} */
const tall = {
  box: '0 0 342 500',
  places: {
    source_1: { at: [1, 1], way: 'M61 77V136', label: [33, 112] },
    source_2: { at: [181, 1], way: 'M261 77V92Q261 108 245 108H137Q121 108 121 124V136', label: [200, 98] },
    queue: { at: [1, 140], way: 'M261 208V193Q261 177 245 177H166' },
    attempts: { at: [1, 280], way: 'M81 216V276', label: [52, 250] },
    retry: { at: [181, 210], way: 'M163 317H245Q261 317 261 301V288', label: [214, 336] },
    destination: { at: [1, 425], way: 'M61 356V421', label: [33, 394] },
    dead: { at: [181, 425], way: 'M121 356V374Q121 390 137 390H245Q261 390 261 406V421', label: [200, 380] },
  },
};
