import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { foreignText, icon, panel, stateOf, wideButton } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask, post } from '../view/request.js';
import { EVERY, operatorButton, whyStale } from './components.js';

/** @import { Desk } from './components.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/lanes/lanes.ts').Lane>} Lane */
/** @typedef {import('typebox').Static<typeof import('../../../web/lanes/lanes.ts').LaneList>} LaneList */

/** The queue depth at which a lane counts as backlogged. */
const BACKLOG = 100;
/** Limits two lists: the healthy lanes that are shown initially, and the kind names that are shown per lane. */
const FEW = 5;

/** Returns 'paused', 'waiting' (for an unavailable service), or undefined if the lane is running. @param {Lane} lane */
function laneStateOf({ paused_at: pausedAt, waits_for: service }) {
  if (pausedAt !== null) return 'paused';
  return service === null ? undefined : 'waiting';
}

/** The panel is hidden if there is only one lane and it is running normally. @param {readonly Lane[]} lanes */
const isWorthShowing = (lanes) =>
  lanes.length > 1 ||
  lanes.some((lane) => laneStateOf(lane) !== undefined || (lane.ready ?? 0) >= BACKLOG || lane.line !== undefined);

/**
 * Creates the lanes panel. `loadSchedulerLists` lazy-loads the scheduler's UI, and returns undefined until it is ready.
 * @param {Desk} page @param {() => { laneNotes: (line: NonNullable<Lane['line']>) => unknown } | undefined} loadSchedulerLists
 */
export function createLanes(page, loadSchedulerLists) {
  const { formats } = page;
  const { text, count } = page.text;
  /** @type {readonly Lane[]} */
  let lanes = [];
  /** Names of the visible lanes. We never remove one, so that a lane does not vanish when the user resumes it. @type {Set<string>} */
  const listed = new Set();

  /** Explains why a lane is paused or waiting. @param {Lane} lane */
  function reasonsOf({ paused_at: pausedAt, paused_by: actor, waits_for: service, waits_since: since }) {
    return [
      pausedAt && text('lane.paused', { actor: actor ?? '', time: formats.dateTime(pausedAt) }),
      service && text('lane.waiting', { service, time: formats.dateTime(since ?? '') }),
    ].filter((reason) => reason !== null);
  }

  const poll = createPoll(page, {
    read: async (signal) => /** @type {LaneList} */ (await ask('/v0/lanes', {}, signal)),
    every: () => EVERY,
    onAnswer(answer) {
      const before = new Map(lanes.map((lane) => [lane.name, laneStateOf(lane)]));
      lanes = answer.lanes;
      for (const [index, lane] of lanes.entries()) {
        const state = laneStateOf(lane);
        if (index < FEW || state !== undefined || (lane.ready ?? 0) >= BACKLOG) listed.add(lane.name);
        if (!before.has(lane.name) || before.get(lane.name) === state) continue;
        page.announce(`${lane.name}: ${text(`lane.state.${state ?? 'running'}`)}. ${reasonsOf(lane).join(' ')}`);
      }
    },
  });

  /** @param {Lane} lane @param {'pause' | 'resume'} what */
  async function control({ name }, what) {
    const send = () => page.withLogin(() => post(`/v0/lanes/${encodeURIComponent(name)}/${what}`));
    await page.attempt(`lane-${name}`, send, (why) => text('lane.failed', { why }));
    poll.now();
  }

  /** @param {Lane} lane */
  function row(lane) {
    const { name, kinds, ready, unacknowledged } = lane;
    const state = laneStateOf(lane);
    const number = (/** @type {number | null} */ n) => (n === null ? '–' : formats.number(n));
    const depth =
      lane.broker === false ? '' : text('lane.depth', { ready: number(ready), unacknowledged: number(unacknowledged) });
    const what = lane.paused_at === null ? 'pause' : 'resume';
    const run = () => void control(lane, what);
    const button = operatorButton(page, what, run, { className: 'is-small to-end', of: name, isDirect: true });
    return html`
      <li class="lane entry" data-state=${state ?? nothing}>
        <div class="cluster">
          <h3>${foreignText(name)}</h3>
          ${state === undefined ? nothing : html`<span class="pill">${icon(state === 'paused' ? 'pause' : 'waiting')}${text(`lane.state.${state}`)}</span>`}
          ${button}
        </div>
        <p class="note">
          ${depth}
          ${kinds.join() === name ? nothing : html`${depth && '· '}${foreignText(kinds.length > FEW ? count('lane.kinds', kinds.length) : kinds.join(', ') || text('lane.no-kind'))}`}
        </p>
        ${lane.line && loadSchedulerLists()?.laneNotes(lane.line)}
        ${reasonsOf(lane).map((reason) => html`<p class="small">${foreignText(reason)}</p>`)}
      </li>
    `;
  }

  function showAll() {
    for (const { name } of lanes) listed.add(name);
    page.draw();
  }

  return {
    load: poll.now,
    all: () => lanes,
    view() {
      if (!isWorthShowing(lanes)) return nothing;
      const failure = whyStale(page, poll);
      const shown = lanes.filter(({ name }) => listed.has(name));
      return panel(
        'lanes',
        text('lanes.title'),
        { isStale: failure !== '' },
        html`
          <ul class="list">
            ${repeat(shown, ({ name }) => name, row)}
          </ul>
          ${shown.length < lanes.length ? wideButton(count('lanes.all', lanes.length), showAll) : nothing}
          ${stateOf('lanes-state', failure)}
        `,
      );
    },
  };
}
