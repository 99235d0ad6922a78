import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { reloads, withCommands } from '../dead-letters/commands.js';
import { pollWithNotice } from '../dead-letters/main-poll.js';
import { createFilter } from '../dead-letters/filter.js';
import { createOperations } from '../dead-letters/operations.js';
import { kindProblemNote, LOOKS } from '../live/overview-row.js';
import { followMessageLinks } from '../message/links.js';
import { deskTexts } from '../text/desk-texts.js';
import { kindTexts } from '../text/kind-texts.js';
import { liveTexts } from '../text/live-texts.js';
import { has } from '../text/project.js';
import { foreignText, icon, withValue } from '../view/html.js';
import { scrollToSection, startPage } from '../view/page.js';
import { ask } from '../view/request.js';
import { startDrawing, withSession } from '../view/session.js';
import { countOf, shownCount, STATE_LOOKS, STATES } from '../view/states.js';
import { follow, go, here, linkTo, watch } from './address.js';
import { createHistory } from './history.js';
import { createLanes } from './lanes.js';
import { createMessageList } from './list.js';

/** @import { JobState } from '../../../../messages/job-state.ts' */
/** @import { KindOverview, Overview } from '../../../web/status/schema.ts' */
/** @import { KindPage, KindTexts } from './address.js' */

const base = startPage(/** @type {KindTexts} */ ({ ...deskTexts, ...liveTexts, ...kindTexts }));
const { text } = base.text;
let hasStarted = false;
/** @type {KindPage} */
const page = {
  ...withCommands(withSession(base, { why: text('login.why') }), (operation) => {
    hasStarted = true;
    operations.onStarted(operation);
  }),
  text: base.text,
};
// The panel appears after the user has started an operation, and tells them if its canary stops it.
const operations = createOperations(page, createFilter(page, page.draw));
const list = createMessageList(page);
const lanes = createLanes(page);
const charts = createHistory(page);

/** @type {Overview | undefined} */
let overview;
const poll = pollWithNotice(page, {
  read: async (signal) => /** @type {Overview} */ (await ask('/v0/overview', {}, signal)),
  onAnswer: (answer) => (overview = answer),
});

/** @param {KindOverview[]} kinds */
function head([kind]) {
  const { name = '' } = here();
  const names = new Set(['', ...(overview?.kinds.map((one) => one.kind) ?? []), name]);
  const option = (/** @type {string} */ one) =>
    html`<option value=${one} .selected=${one === name}>${one || text('message.every-kind')}</option>`;
  const problems = [...(overview?.problems ?? []), ...(name && kind ? kind.problems : [])];
  const { tone, symbol } = LOOKS[(name ? kind : overview)?.verdict ?? 'unknown'];
  return html`<div class="stack">
    <div class="kind-head cluster">
      <h2 class="line" data-tone=${tone}>${icon(symbol)}${foreignText(name || text('message.every-kind'))}</h2>
      <select
        class="to-end"
        ?hidden=${!has('jobs')}
        aria-label=${text('message.kind')}
        @change=${withValue((other) => go(linkTo({ name: other })))}
      >
        ${repeat(names, (one) => one, option)}
      </select>
    </div>
    <div class="cluster small">
      ${problems.map((problem) => kindProblemNote(page, kind, problem, overview?.as_of ?? ''))}
      ${overview && !kind ? text('jobs.unknown') : nothing}
    </div>
  </div>`;
}

/** @param {KindOverview[]} kinds @param {JobState} [state] */
function tab(kinds, state) {
  const n = (state ? [state] : STATES).reduce((sum, one) => sum + countOf(kinds, one), 0);
  const shown = state ? shownCount(page, kinds, state) : page.formats.number(n);
  const look = state && STATE_LOOKS[state];
  return html`<a class="surface" href=${linkTo({ state })} aria-current=${state === here().state} @click=${follow}>
    <span class="line note" data-tone=${look && n > 0 ? look.tone : 'none'}>
      ${look && icon(look.symbol)}${text(state ? `jobs.state.${state}` : 'jobs.all')}
    </span>
    <span class="big ${n > 0 ? '' : 'quiet'}">${kinds.length > 0 ? shown : '–'}</span>
  </a>`;
}

startDrawing(page, () => {
  if (poll.needsLogin()) overview = undefined;
  const { name } = here();
  const kinds = overview?.kinds.filter(({ kind }) => kind === (name ?? kind)) ?? [];
  const layout = name ? 'columns' : 'stack';
  return html`
    <div class=${layout}>${head(kinds)} ${name && charts.trend()}</div>
    <nav class="states" aria-label=${text('filter.states')}>
      ${tab(kinds)}${STATES.map((state) => tab(kinds, state))}
    </nav>
    <div class="columns">
      <div class="column stack">${list(kinds)} ${hasStarted ? operations.view() : nothing}</div>
      <div class="column stack">
        ${has('jobs') || location.hash === '#lanes' ? lanes.view(overview?.kinds ?? [], name) : nothing}
        ${name && charts.view()}
      </div>
    </div>
  `;
});
scrollToSection(page);

watch(['name'], () => (document.title = `${here().name ?? text('message.every-kind')} · ${text('jobs.title')}`));
window.addEventListener('popstate', page.draw);
page.everySecond(page.draw);
page.session.onChange(poll.now);
page.session.onChange(lanes.load);
reloads.add(poll.now);
poll.now();
lanes.load();
followMessageLinks(page);
await page.session.look();
