// The parts of the desk that are about one queue: its state, its figures and its retries.
import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { EVERY, whyStale } from '../dead-letters/components.js';
import { problemNote } from '../live/overview-row.js';
import { queueTexts } from '../text/queue-texts.js';
import { messageLink } from '../view/hash-link.js';
import { foreignText, icon, panel } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask } from '../view/request.js';
import { createDeathChart } from './deaths.js';
import { deathsOf, FIGURES, figuresOf, hazardText, lookOf, ownersOf, UNKNOWN, unreadNotes } from './figures.js';
import { warning } from './health.js';
import { createKnownCauses } from './known.js';
import { controlNote, retryControls } from './retry-controls.js';

/** @import { Problem } from '../../../web/status/schema.ts' */
/** @import { Desk } from '../dead-letters/components.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/desk/queue-schema.ts').QueueDetails>} QueueDetails */

const TONES = { problem: 'bad', warning: 'warn', unknown: 'info' };
/** The page has its own words or links for these problems. @type {Problem['code'][]} */
const SHOWN_OTHERWISE = ['broker_unavailable', 'fate_unknown', 'retries_paused', 'retries_stopped'];

/** @param {Desk} desk @param {() => string | undefined} chosen the name of the queue */
export function createQueueHead(desk, chosen) {
  desk.addTexts(queueTexts);
  const page =
    /** @type {Desk & import('./figures.js').QueuePage & Pick<import('../live/state.js').LivePage, 'text'>} */ (
      /** @type {unknown} */ (desk)
    );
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
    const figure = (/** @type {(typeof FIGURES)[number]} */ name) =>
      html`<div data-figure=${name}>
        <dt class="note">${text(`queues.${name}`)}</dt>
        <dd class="headline">
          <span class="big ${figures[name].isZero ? 'quiet' : ''}">${figures[name].value}</span>
          <span class="note">${figures[name].note}</span>
        </dd>
      </div>`;
    return html`<dl class="figures">${FIGURES.map(figure)}</dl>`;
  }

  /** Lists what is wrong now, the worst first. @param {QueueDetails | undefined} queue @param {readonly Problem[]} problems @param {string} now */
  function warnings(queue, problems, now) {
    const ofProblems = problems
      .filter(({ code }) => !SHOWN_OTHERWISE.includes(code))
      // A link would lead from this queue to the whole desk.
      .map(({ section: _section, ...problem }) => warning(TONES[problem.severity], problemNote(page, problem, now)));
    if (!queue) return ofProblems;
    const isNew = (/** @type {string} */ said) =>
      !problems.some(({ detail }) => detail?.toLowerCase().includes(said.toLowerCase()));
    const hazards = queue.hazards.filter((hazard) => hazard.verdict !== 'go on' && isNew(hazard.text));
    const fates = html`<a href="?${new URLSearchParams({ queue: queue.queue, fate: 'unknown' })}"
      >${count('queues.unknown-fates', queue.unknown_fates ?? 0)}</a
    >`;
    return [
      ofProblems,
      queue.unknown_fates ? warning('bad', fates) : nothing,
      hazards.map((hazard) => warning(hazard.verdict === 'refuse' ? 'bad' : 'warn', hazardText(hazard))),
      unreadNotes(page, queue).map((note) => warning('warn', note)),
      queue.retry_control ? warning('warn', controlNote(page, queue), 'retry-note') : nothing,
    ];
  }

  /** Lists the risks that do not keep us from reading or sending. @param {QueueDetails} queue */
  function risks({ hazards }) {
    const mild = hazards.filter(({ verdict }) => verdict === 'go on');
    if (mild.length === 0) return nothing;
    const entries = mild.map((hazard) => html`<li class="entry small">${hazardText(hazard)}</li>`);
    return panel(
      'risks',
      text('queues.risks'),
      {},
      html`<ul class="list">
        ${entries}
      </ul>`,
    );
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
  function retries(queue) {
    const { retrying, next_retries: next, retry_state: state } = queue;
    if (state === 'off' && next.length === 0) return nothing;
    const note = retrying > next.length ? count('queues.next', retrying, { shown: next.length }) : '';
    return panel(
      'retrying',
      text('retries.title'),
      { head: html`<p class="note">${note}</p>` },
      html`<div class="stack">
        ${retryControls(page, queue, poll.now)}
        <ul class="list">
          ${repeat(next, ({ message_id: id }) => id, retry)}
        </ul>
      </div>`,
    );
  }

  return {
    /** Call this before each redraw. */
    followQueue() {
      if (asked === chosen()) return;
      [asked, details, isUnknown] = [chosen(), undefined, false];
      load();
    },
    /** @param {import('./health.js').Health | undefined} health */
    head(health) {
      const overview = health?.current();
      const problems = overview?.problems.filter(({ code }) => code !== 'dead_letters') ?? [];
      const whyUnknown = text(desk.session.isMember() ? 'queues.unknown.member' : 'queues.unknown');
      const failure = isUnknown ? whyUnknown : whyStale(desk, poll);
      // Never report a healthy queue based on stale or missing data.
      const look = details && overview && !failure ? lookOf(details, problems) : UNKNOWN;
      const isBusy = !details && !failure;
      const queues = details?.dead_letter_queues.join(', ');
      return html`<section class="stack" id="queue-head" aria-labelledby="queue-name" aria-busy=${isBusy}>
        <div class="queue-top">
          <div>
            <div class="cluster">
              <h2 class="big" id="queue-name" tabindex="-1">${foreignText(asked ?? '')}</h2>
              <p class="pill" id="queue-state" data-tone=${look.tone} ?hidden=${isBusy}>
                ${icon(look.symbol)}${page.text.known(`queues.state.${look.symbol}`, '')}
              </p>
              ${details && ownersOf(page, details)}
            </div>
            <div class="headline">
              ${details && deathsOf(page, details)}
              ${queues && html`<p class="note">${foreignText(text('queues.feeds', { queues }))}</p>`}
            </div>
          </div>
          ${details && facts(details)}
        </div>
        <div class="stack" id="queue-warnings">
          ${failure && warning('info', html`<p role="status">${failure}</p>`)} ${health?.outage()}
          ${warnings(details, problems, overview?.as_of ?? '')}
        </div>
      </section>`;
    },
    /** Whether the queue may belong to another team. Its lists would then be empty, although it has letters. */
    mayBeOfOtherTeam: () => isUnknown && desk.session.isMember(),
    chart: () => (isUnknown ? nothing : chart.view()),
    retries: () => (details ? [retries(details), known.view(details), risks(details)] : nothing),
  };
}
