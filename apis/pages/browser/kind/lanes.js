import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { EVERY, operatorButton, whyStale } from '../dead-letters/components.js';
import { foreignText, icon, panel, stateOf, wideButton } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask, post } from '../view/request.js';
import { countOf, shownCount } from '../view/states.js';

/** @import { KindOverview } from '../../../web/status/schema.ts' */
/** @import { KindPage } from './address.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/lanes/lanes.ts').Lane>} Lane */
/** @typedef {import('typebox').Static<typeof import('../../../web/lanes/lanes.ts').LaneList>} LaneList */

/** Limits two lists: the idle lanes that are shown initially, and the kind names that are shown per lane. */
const FEW = 5;
const COUNTED = /** @type {const} */ (['running', 'retrying']);

/** Returns 'paused', 'waiting' (for an unavailable service), or undefined if the lane is running. @param {Lane} lane */
function laneStateOf({ paused_at: pausedAt, waits_for: service }) {
  if (pausedAt !== null) return 'paused';
  return service === null ? undefined : 'waiting';
}

/** Creates the panel in which an operator pauses and resumes lanes. @param {KindPage} page */
export function createLanes(page) {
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
      for (const lane of lanes) {
        const state = laneStateOf(lane);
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

  /** @param {NonNullable<Lane['line']>} line @param {'total' | 'per_group'} scope */
  function limitsOf(line, scope) {
    const { concurrency, rate } = line[scope];
    const limits = [concurrency && count('lane.limits.concurrency', concurrency), rate].filter(Boolean).join(', ');
    return limits && text(`lane.limits.${scope}`, { limits });
  }

  /** @param {Lane} lane @param {KindOverview[]} own its kinds, whose counts include retries and agree with the tabs */
  function row(lane, own) {
    const { name, kinds, ready, unacknowledged, line } = lane;
    const state = laneStateOf(lane);
    const number = (/** @type {number | null} */ n) => (n === null ? '–' : formats.number(n));
    const notes = [
      [
        kinds.join() !== name &&
          (kinds.length > FEW ? count('lane.kinds', kinds.length) : kinds.join(', ') || text('lane.no-kind')),
      ],
      own.length === 0
        ? []
        : [
            text('lane.waiting-count', { n: shownCount(page, own, 'waiting') }),
            ...COUNTED.map((one) => count(`overview.${one}`, countOf(own, one))),
            line?.blocked && count('lane.blocked', line.blocked),
          ],
      [lane.broker !== false && text('lane.depth', { ready: number(ready), unacknowledged: number(unacknowledged) })],
      line ? [line.ordered && text('lane.ordered'), limitsOf(line, 'total'), limitsOf(line, 'per_group')] : [],
    ].map((parts) => parts.filter(Boolean).join(' · '));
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
        ${notes.filter(Boolean).map((said) => html`<p class="note">${foreignText(said)}</p>`)}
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
    /** Shows the lane of a kind, or all lanes. @param {KindOverview[]} kinds all kinds @param {string} [kind] */
    view(kinds, kind) {
      const kindsIn = (/** @type {Lane} */ lane) => kinds.filter((one) => lane.kinds.includes(one.kind));
      for (const [index, lane] of lanes.entries()) {
        const hasWork = kindsIn(lane).some(({ waiting, running, retrying }) => waiting + running + retrying > 0);
        if (index < FEW || hasWork || lane.ready || laneStateOf(lane)) listed.add(lane.name);
      }
      const failure = whyStale(page, poll);
      const shown = lanes.filter((lane) => (kind ? lane.kinds.includes(kind) : listed.has(lane.name)));
      if (shown.length === 0 && failure === '') return nothing;
      return panel(
        'lanes',
        text(kind ? 'lane.title' : 'lanes.title'),
        { isStale: failure !== '' },
        html`
          <ul class="list">
            ${repeat(
              shown,
              ({ name }) => name,
              (lane) => row(lane, kindsIn(lane)),
            )}
          </ul>
          ${!kind && shown.length < lanes.length ? wideButton(count('lanes.all', lanes.length), showAll) : nothing}
          ${stateOf('lanes-state', failure)}
        `,
      );
    },
  };
}
