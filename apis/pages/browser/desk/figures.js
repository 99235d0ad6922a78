// The figures that both the ranking and the page of a queue show.
import { html, nothing } from 'lit-html';
import { foreignText } from '../view/html.js';

/** @import { Queue } from '../../../web/desk/queue-schema.ts' */
/** @typedef {import('../view/page.js').Page<typeof import('../text/texts.js').texts & typeof import('../text/queue-texts.js').queueTexts>} QueuePage */
/** @import { Overview, Problem } from '../../../web/status/schema.ts' */

export const UNKNOWN = { tone: 'none', symbol: 'unknown' };

export const FIGURES = /** @type {const} */ (['dead', 'retrying', 'success', 'consumers']);

/** @param {Pick<Overview, 'problems'>} overview */
export const hasOutage = ({ problems }) => problems.some(({ code }) => code === 'broker_unavailable');

/** @param {Queue} queue @param {readonly Problem[]} problems those that affect the queue, without its dead letters */
export function lookOf({ dead, known = 0, retrying, hazards, retry_control: control, unread }, problems) {
  const has = (/** @type {Problem['severity']} */ wanted) => problems.some(({ severity }) => severity === wanted);
  if (has('problem') || hazards.some(({ verdict }) => verdict === 'refuse')) return { tone: 'bad', symbol: 'dead' };
  const waits = hazards.some(({ verdict }) => verdict === 'wait');
  if (has('warning') || dead > known || control || unread || (waits && retrying > 0))
    return { tone: 'warn', symbol: 'alert' };
  if (has('unknown')) return UNKNOWN;
  return waits ? { tone: 'none', symbol: 'info' } : { tone: 'good', symbol: 'succeeded' };
}

/** Says that the figures lack the letters that are still in RabbitMQ. @param {Pick<QueuePage, 'text'>} page @param {Queue} queue */
export const unreadNotes = ({ text: { count } }, { unread = [] }) =>
  unread.map(({ queue, letters, is_shared: isShared }) =>
    foreignText(count(isShared ? 'queues.unread.shared' : 'queues.unread', letters, { queue })),
  );

/**
 * @param {Pick<QueuePage, 'text' | 'formats'>} page @param {Queue} queue
 * @returns {Record<(typeof FIGURES)[number], { value: string, note?: string, isZero: boolean }>}
 */
export function figuresOf({ text: { count }, formats }, { dead, known, retrying, retries, consumers, backlog }) {
  const ended = retries.succeeded + retries.failed;
  return {
    dead: {
      value: formats.number(dead),
      ...(known && { note: count('queues.known', known) }),
      isZero: dead === (known ?? 0),
    },
    retrying: { value: formats.number(retrying), isZero: retrying === 0 },
    success: {
      // Rounding up would turn a few failures into 100%.
      value: ended === 0 ? '–' : formats.percent(Math.floor((100 * retries.succeeded) / ended) / 100),
      ...(ended > 0 && { note: count('queues.success.note', ended, { succeeded: formats.number(retries.succeeded) }) }),
      isZero: ended === 0,
    },
    consumers: {
      value: consumers === null ? '–' : formats.number(consumers),
      ...(backlog && { note: count('queues.backlog', backlog) }),
      isZero: consumers === null,
    },
  };
}

/** Says how the letters of a queue died, and since when. @param {Pick<QueuePage, 'text' | 'formats' | 'clock'>} page @param {Queue} queue */
export function deathsOf({ text: { text }, formats, clock }, { deaths, first_died_at: first, last_died_at: last }) {
  if (first === null || last === null) return nothing;
  const ago = (/** @type {string} */ at) => formats.fromNow(Math.min(-1_000, Date.parse(at) - clock.now()));
  const ways = deaths.map(({ death, count }) => `${text(`death.${death}`)}: ${formats.number(count)}`);
  return html`<p class="small">
    ${ways.join(' · ')} <span class="quiet">(${text('queues.times', { first: ago(first), last: ago(last) })})</span>
  </p>`;
}

/** Names the owners of a queue. It is empty if the config has no teams. @param {Pick<QueuePage, 'text'>} page @param {Queue} queue */
export function ownersOf({ text: { text } }, { teams }) {
  if (teams?.length === 0) return html`<span class="pill" data-tone="none">${text('queues.no-team')}</span>`;
  return teams?.map((team) => html`<span class="pill" data-tone="info">${text('queues.of-team', { team })}</span>`);
}

/** The server words its hazards in English. @param {Queue['hazards'][number]} hazard */
export const hazardText = ({ text }) =>
  html`<span lang="en">${foreignText(`${text.charAt(0).toUpperCase()}${text.slice(1)}.`)}</span>`;
