// The page that ranks the queues of other programs.
import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { pollWithNotice } from '../dead-letters/main-poll.js';
import { LOOKS, problemNote, verdictBanner } from '../live/overview-row.js';
import { followMessageLinks } from '../message/links.js';
import { deskTexts } from '../text/desk-texts.js';
import { liveTexts } from '../text/live-texts.js';
import { queueTexts } from '../text/queue-texts.js';
import { queueLink } from '../view/hash-link.js';
import { foreignText, icon, panel, stateOf, wideButton, withValue } from '../view/html.js';
import { startPage } from '../view/page.js';
import { ask } from '../view/request.js';
import { createSearchBox } from '../view/search-box.js';
import { startDrawing, withSession } from '../view/session.js';
import {
  deathsOf,
  FIGURES,
  figuresOf,
  hasOutage,
  hazardText,
  lookOf,
  ownersOf,
  UNKNOWN,
  unreadNotes,
} from './figures.js';
import { controlNote } from './retry-controls.js';

/** @import { Queue, QueueList } from '../../../web/desk/queue-schema.ts' */
/** @import { Overview } from '../../../web/status/schema.ts' */

/** How many rows to show at first, and to add with each click. */
const FEW = 25;
const MORE = 200;
/** With many queues, more problems than this would push the ranking out of view. */
const MAX_PROBLEMS = 5;

const base = startPage({ ...deskTexts, ...liveTexts, ...queueTexts });
const page = { ...withSession(base, { why: base.text.text('login.why') }), text: base.text };
const { text, count } = page.text;
const searchBox = createSearchBox(page);
let words = '';
/** The choice that stands for all queues. No team has this name. */
const ANY_TEAM = '*';
/** The chosen team. An empty string stands for the queues without one. */
let team = ANY_TEAM;
let limit = FEW;

/** @type {{ as_of: string, queues: Queue[], overview: Overview } | undefined} */
let known;
const poll = pollWithNotice(page, {
  async read(signal) {
    const [list, overview] = await Promise.all([ask('/v0/queues', {}, signal), ask('/v0/overview', {}, signal)]);
    const { queues, as_of } = /** @type {import('typebox').Static<typeof QueueList>} */ (list);
    return { as_of, queues, overview: /** @type {Overview} */ (overview) };
  },
  onAnswer: (answer) => (known = answer),
  isBrokerDown: () => known !== undefined && hasOutage(known.overview),
});

/** @param {Queue} queue */
function lookNow(queue) {
  const { problems = [] } = known?.overview ?? {};
  const names = [queue.queue, ...queue.dead_letter_queues];
  const own = problems.filter(({ name }) => name !== undefined && names.includes(name));
  const look = lookOf(queue, own);
  // During an outage, we cannot know that no letters have died.
  return look.tone === 'good' && hasOutage({ problems }) ? UNKNOWN : look;
}

/** @param {NonNullable<typeof known>} of */
function verdict({ queues, overview }) {
  // Never report a healthy system based on stale data.
  if (poll.failure !== '') return verdictBanner('unknown', text('verdict.unknown'), nothing);
  const all = [...overview.problems, ...overview.kinds.flatMap((kind) => kind.problems)];
  const problems = [
    ...new Map(all.filter(({ code }) => code !== 'dead_letters').map((one) => [one.text, one])).values(),
  ];
  const affected = queues.filter((queue) => ['bad', 'warn'].includes(lookNow(queue).tone)).length;
  const sum = (/** @type {'dead' | 'retrying'} */ field) =>
    page.formats.number(queues.reduce((all, queue) => all + queue[field], 0));
  const look = affected > 0 && LOOKS[overview.verdict].tone !== 'bad' ? 'warning' : overview.verdict;
  const ofSystem = look === 'ok' || look === 'unknown' ? text(`verdict.${look}`) : text('verdict.system');
  const others = problems.length - MAX_PROBLEMS;
  const title = affected > 0 ? count('queues.attention', affected) : ofSystem;
  return verdictBanner(look, hasOutage(overview) ? text('connection.outage') : title, [
    html`<p>${text('queues.totals', { dead: sum('dead'), retrying: sum('retrying') })}</p>`,
    problems.slice(0, MAX_PROBLEMS).map((problem) => problemNote(page, problem, overview.as_of)),
    others > 0 ? html`<p>${count('verdict.more', others)}</p>` : nothing,
  ]);
}

/** @param {Queue} queue */
function row(queue) {
  const { tone, symbol } = lookNow(queue);
  const figures = figuresOf(page, queue);
  const stopping = queue.hazards.filter((hazard) => hazard.verdict !== 'go on');
  /** @param {(typeof FIGURES)[number]} name */
  function cell(name) {
    const { value, note, isZero } = figures[name];
    return html`<td data-column=${text(`queues.${name}`)} ?data-zero=${isZero}>
      <span class=${isZero ? 'quiet' : name === 'dead' ? 'fault firm' : 'firm'}>${value}</span>
      ${note && html`<span class="note">${note}</span>`}
    </td>`;
  }
  return html`<tr data-tone=${tone}>
    <th scope="row">
      <div class="kind">
        <span class="toned">${icon(symbol)}</span>
        <p class="headline">
          <a href=${queueLink(queue.queue)}>${foreignText(queue.queue, 'kind-name')}</a> ${ownersOf(page, queue)}
        </p>
        ${queue.retry_control && html`<p class="small">${controlNote(page, queue)}</p>`} ${deathsOf(page, queue)}
        ${unreadNotes(page, queue).map((note) => html`<p class="small">${note}</p>`)}
        ${stopping.map((hazard) => html`<p class="small">${hazardText(hazard)}</p>`)}
      </div>
    </th>
    ${FIGURES.map(cell)}
  </tr>`;
}

const filter = withValue((value) => {
  words = value.trim().toLowerCase();
  page.draw();
});

function showMore() {
  limit += MORE;
  page.draw();
}

const chooseTeam = withValue((value) => {
  team = value;
  page.draw();
});

/** @param {Queue} queue */
const isOfTeam = ({ teams = [] }) => team === ANY_TEAM || (team === '' ? teams.length === 0 : teams.includes(team));

/** @param {Queue[]} queues */
function teamChoice(queues) {
  const names = [...new Set(queues.flatMap(({ teams = [] }) => teams))].sort();
  const unowned = queues.filter(({ teams }) => teams?.length === 0).length;
  const choices = [
    ...names.map((name) => [name, name]),
    ...(unowned > 0 ? [['', count('queues.unowned', unowned)]] : []),
  ];
  if (choices.length < 2 && team === ANY_TEAM) return nothing;
  return html`<label class="field line note" id="team-choice">
    ${text('queues.team')}
    <select @change=${chooseTeam}>
      ${[[ANY_TEAM, text('queues.any-team')], ...choices].map(
        ([value, label]) => html`<option value=${value} .selected=${value === team}>${label}</option>`,
      )}
    </select>
  </label>`;
}

/** @param {Queue[]} queues */
function ranking(queues) {
  const matching = queues.filter((one) => isOfTeam(one) && one.queue.toLowerCase().includes(words));
  const label = text('queues.filter');
  const head = html`<p class="note">${count('queues.count', queues.length)}</p>
    ${teamChoice(queues)}
    <div class="search to-end" ?hidden=${queues.length <= FEW && words === ''}>
      ${icon('search')}
      <input type="search" aria-label=${label} placeholder=${label} spellcheck="false" @input=${filter} />
    </div>`;
  return panel(
    'ranking',
    text('queues.title'),
    { isStale: poll.failure !== '', head },
    html`<div class="list-box surface" ?hidden=${matching.length === 0}>
        <table class="kinds">
          <thead>
            <tr>
              <th scope="col">${text('message.queue')}</th>
              ${FIGURES.map((name) => html`<th scope="col">${text(`queues.${name}`)}</th>`)}
            </tr>
          </thead>
          <tbody>
            ${repeat(matching.slice(0, limit), ({ queue }) => queue, row)}
          </tbody>
        </table>
      </div>
      ${stateOf('ranking-state', matching.length > 0 ? '' : text(words ? 'queues.none-fit' : 'queues.none'))}
      ${matching.length > limit ? wideButton(count('queues.more', Math.min(MORE, matching.length - limit)), showMore) : nothing}`,
  );
}

startDrawing(page, () => {
  if (!known || poll.needsLogin()) return poll.failure === '' ? html`<p class="bone bone-block"></p>` : nothing;
  return html`<div class="overview-head cluster">
      <div id="verdict">${verdict(known)}</div>
      ${searchBox}
    </div>
    ${ranking(known.queues)}`;
});
page.session.onChange(poll.now);
poll.now();
followMessageLinks(page);
await page.session.look();
