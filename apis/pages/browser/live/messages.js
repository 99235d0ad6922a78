import { html, nothing } from 'lit-html';
import { guard } from 'lit-html/directives/guard.js';
import { repeat } from 'lit-html/directives/repeat.js';
import { endedBecause, shownOutcome } from '../message/timeline.js';
import { byId, draw, foreignText, icon, withValue } from '../view/html.js';
import { startSwitch } from '../view/theme.js';
import { extension } from './extension.js';
import { whyQuiet } from './state.js';

/** @import { AttemptEvent, LivePage, ServerFrame } from './state.js' */

/** The list holds `ROWS` rows, and each animation frame adds at most `ROWS_AT_ONCE`. */
const ROWS = 40;
const ROWS_AT_ONCE = 5;
/** How many recent attempts are kept to refill the list when the user selects another kind. */
const KEPT = 500;

/** Shows attempts as they finish. Returns a feed listener. @param {LivePage} page @param {() => string[]} kinds */
export function startLiveMessages(page, kinds) {
  const { formats, state } = page;
  const { text, count, known } = page.text;
  const stream = byId('message-stream');
  const hold = byId('messages-pause');
  /** Used to ignore `:hover` on touch screens, where it sticks after a tap. */
  const canPoint = matchMedia('(hover: hover)');
  let attempts = createAttemptList(ROWS, []);
  /** Newest first. @type {readonly AttemptEvent[]} */
  let kept = [];
  /** The kind whose attempts are shown; empty for all kinds. */
  let chosen = '';
  const isChosen = (/** @type {AttemptEvent} */ { kind }) => chosen === '' || kind === chosen;
  let isOnHold = false;
  /** Distinguishes click focus from keyboard focus. Only keyboard focus pauses the list. */
  let isClicked = false;
  /** A poll or a click can redraw the page several times within one frame. */
  let hasGrown = false;

  function grow() {
    if (hasGrown) return;
    hasGrown = attempts.waiting() > 0;
    if (hasGrown) requestAnimationFrame(() => (hasGrown = false));
    attempts.take(ROWS_AT_ONCE, performance.now());
  }

  /** Returns a note on whether the list is complete, sampled or paused. @param {boolean} isHeld */
  function note(isHeld) {
    const waiting = attempts.waiting();
    if (waiting > 0 && isHeld) return count('messages.held', waiting);
    if (chosen !== '') return text('messages.of-kind');
    const sample = attempts.sampled(performance.now());
    // The list may be incomplete, because the feed sends only a sample of attempts during bursts and for successfully copied rows.
    const counted = state.buckets.reduce((sum, { succeeded, retrying, dead }) => sum + succeeded + retrying + dead, 0);
    const lacksSome = attempts.shown().length + waiting < Math.min(ROWS, counted);
    if (sample === undefined) return lacksSome ? count('messages.some', counted) : text('messages.all');
    return text('messages.sampled', { shown: formats.rate(sample.shown), of: formats.rate(sample.of) });
  }

  const choose = withValue((kind) => {
    chosen = kind;
    attempts = createAttemptList(ROWS, kept.filter(isChosen));
    page.draw();
  });

  function kindChoice() {
    const names = [...new Set(['', ...kinds(), chosen])];
    if (names.length <= 2 && chosen === '') return nothing;
    const option = (/** @type {string} */ name) =>
      html`<option value=${name} .selected=${name === chosen}>${name || text('message.every-kind')}</option>`;
    return html`<select aria-label=${text('messages.kind')} @change=${choose}>
      ${guard([names.join()], () => names.map(option))}
    </select>`;
  }

  /** Renders a row only once, because a finished attempt does not change. @param {AttemptEvent} event */
  const entry = (event) =>
    guard([event], () => {
      const { reason, source, at } = event;
      const outcome = shownOutcome(event);
      const ended = outcome === 'ended' ? endedBecause(page.text, event.result) : text(`outcome.${outcome}`);
      const label = reason === null ? ended : known(`reason.${reason}`, reason);
      const shown = {
        outcome,
        label,
        source: [event.kind, page.text.notableSource(source)].filter(Boolean).join(' · '),
        time: formats.time(at),
        title: formats.preciseTime(at),
      };
      return html`<li>${row(page, event, shown)}</li>`;
    });

  page.drawings.add(() => {
    if (!state.known) return;
    byId('messages').ariaBusy = 'false';
    const isPointedAt = canPoint.matches && stream.matches(':hover');
    const isHeld = isOnHold || isPointedAt || (!isClicked && stream.contains(document.activeElement));
    if (!isHeld) grow();
    const quiet = html`<li class="nothing quiet small">
      ${chosen === '' ? whyQuiet(page) : ''} ${text('messages.quiet')}
    </li>`;
    draw(stream, attempts.shown().length > 0 ? repeat(attempts.shown(), attemptKey, entry) : quiet);
    draw(byId('messages-kind'), kindChoice());
    draw(byId('messages-note'), note(isHeld));
    if (!isHeld && attempts.waiting() > 0) page.refresh();
  });
  stream.addEventListener('pointerdown', () => (isClicked = true));
  document.addEventListener('keydown', ({ key }) => {
    if (key === 'Tab') isClicked = false;
  });
  startSwitch(hold, 'stream', { flows: 'pause', held: 'play' }, (flow) => {
    isOnHold = flow === 'held';
    hold.ariaPressed = String(isOnHold);
    page.refresh();
  });

  return (/** @type {ServerFrame} */ frame) => {
    if (frame.type === 'snapshot') {
      kept = frame.attempts;
      attempts = createAttemptList(ROWS, kept.filter(isChosen));
    } else if (frame.type === 'delta' && frame.attempts) {
      const { list, sampled } = frame.attempts;
      const shown = list.filter(isChosen);
      kept = [...list, ...kept].slice(0, KEPT);
      attempts.note(shown, chosen === '' ? sampled.of : shown.length);
    }
  };
}

/** Each row draws one dot per allowed attempt, unless that would take more than this many dots. */
const MAX_MARKS = 8;

/**
 * One row in a list of messages.
 * @param {LivePage} page
 * @param {Pick<AttemptEvent, 'message_id' | 'title' | 'attempt' | 'max_attempts' | 'cycle' | 'steps' | 'step' | 'step_attempt'>} message
 * @param {{ outcome: string, label: string, source: string, time: string, title: string }} shown
 */
export function row({ text: texts, formats, state, openMessage }, message, { outcome, label, source, time, title }) {
  const { text, count } = texts;
  const { title: name, attempt, cycle } = message;
  const amount = extension.amountOf?.({ formats }, message);
  const of = message.max_attempts ?? state.maxAttempts;
  const marks = of <= MAX_MARKS && attempt <= of ? '●'.repeat(attempt) + '○'.repeat(of - attempt) : '';
  const open = () => openMessage(message.message_id);
  const attempts = () => html`
    <span class="attempt-marks toned" aria-hidden="true">${marks}</span>
    <span aria-hidden="true">${text('messages.attempt.short', { attempt, of })}</span>
    <span class="unseen">${text('messages.attempt', { attempt, of })}</span>
  `;
  /** Shows the step, unless the label already says that the message ended early. @param {Pick<AttemptEvent, 'steps' | 'step' | 'step_attempt'>} event */
  function steps({ steps: all = 0, step = '', step_attempt: tried = 1 }) {
    if (outcome === 'ended') return nothing;
    const name = texts.known(`step.${step}`, step);
    const said = outcome === 'succeeded' ? count('messages.steps', all) : name;
    return html`<span>${said}</span>
      ${outcome === 'retrying' ? text('messages.attempt.short', { attempt: tried, of }) : nothing}`;
  }
  return html`<button type="button" class="row" data-outcome=${outcome} aria-haspopup="dialog" @click=${open}>
    ${icon(outcome)}
    ${foreignText(name ?? text('messages.unread'), `row-title clamp firm ${name === null ? 'is-unread' : ''}`)}
    <span class="row-amount firm">${amount === undefined ? nothing : foreignText(amount)}</span>
    <span class="row-line line note">
      <span class="row-label toned firm">${label}</span>
      ${'step' in message ? steps(message) : attempts()}
      ${cycle > 0 ? html`<span>${text('messages.cycle', { cycle })}</span>` : nothing}
      ${foreignText(source, 'row-source')}
    </span>
    <span class="row-time note" title=${title}>${time}</span>
  </button>`;
}

/** @param {{ message_id: string, cycle: number, attempt: number }} event */
export const attemptKey = (event) => `${event.message_id}:${event.cycle}:${event.attempt}`;

/** Deduplicates attempts, which the feed may repeat after a broker failure. @param {readonly AttemptEvent[]} events */
const withoutCopies = (events) => [...new Map(events.map((event) => [attemptKey(event), event])).values()];

/** The window for measuring the sampling rate, in milliseconds. */
const SPAN = 3_000;

/**
 * Buffers attempts for the live list. A burst is shown a few at a time, oldest first, so that the user can follow it. If the
 * buffer overflows, older attempts are dropped, but up to half of it is reserved for dead letters.
 * @param {number} most size of the list and of its backlog @param {readonly AttemptEvent[]} last newest first
 */
export function createAttemptList(most, last) {
  let shown = withoutCopies(last).slice(0, most);
  /** @type {AttemptEvent[]} */
  let waiting = [];
  /** The number of attempts dropped since the last `take`. */
  let leftOut = 0;
  /** @type {{ at: number, taken: number, leftOut: number }[]} */
  let lately = [];
  return {
    shown: () => shown,
    /** The number of attempts that are queued for display or were dropped. */
    waiting: () => waiting.length + leftOut,
    /** Queues attempts for display. @param {readonly AttemptEvent[]} events a sample, newest first @param {number} of - the count before sampling */
    note(events, of) {
      const all = [...events, ...waiting];
      waiting = chooseAttempts(all, most);
      leftOut += of - events.length + all.length - waiting.length;
    },
    /** Moves up to `limit` attempts from the backlog to the list, oldest first. @param {number} limit @param {number} now milliseconds */
    take(limit, now) {
      const chosen = waiting.slice(-limit);
      waiting = waiting.slice(0, -limit);
      shown = withoutCopies([...chosen, ...shown]).slice(0, most);
      lately.push({ at: now, taken: chosen.length, leftOut });
      leftOut = 0;
    },
    /** Attempts per second, shown and total; undefined if all were shown. @param {number} now milliseconds */
    sampled(now) {
      lately = lately.filter(({ at }) => now - at < SPAN);
      const taken = lately.reduce((sum, part) => sum + part.taken, 0);
      const missing = lately.reduce((sum, part) => sum + part.leftOut, 0);
      if (missing === 0) return undefined;
      // Average over at least one second, so that a single burst does not inflate the rate.
      const seconds = Math.max(1, (now - (lately[0]?.at ?? now)) / 1000);
      return { shown: taken / seconds, of: (taken + missing) / seconds };
    },
  };
}

/**
 * Picks which attempts to keep: dead letters for up to half the limit, then the newest others. @param {readonly AttemptEvent[]} events
 * newest first @param {number} limit
 */
export function chooseAttempts(events, limit) {
  if (events.length <= limit) return [...events];
  const dead = events.filter((event) => event.outcome === 'dead').slice(0, Math.ceil(limit / 2));
  const others = events.filter((event) => event.outcome !== 'dead').slice(0, limit - dead.length);
  const chosen = new Set([...dead, ...others]);
  return events.filter((event) => chosen.has(event));
}
