import { html, nothing } from 'lit-html';
import { followMessageLinks } from '../message/links.js';
import { balanceTexts } from '../text/balance-texts.js';
import { deskTexts } from '../text/desk-texts.js';
import { listTexts } from '../text/list-texts.js';
import { operationTexts } from '../text/operation-texts.js';
import { has } from '../text/project.js';
import { onDemand, whenLoaded } from '../view/dialog.js';
import { kindLink } from '../view/hash-link.js';
import { scrollToSection, startPage } from '../view/page.js';
import { createPoll } from '../view/poll.js';
import { ask } from '../view/request.js';
import { createSearchBox } from '../view/search-box.js';
import { startDrawing, withSession } from '../view/session.js';
import { startBalance } from './balance.js';
import { createGroups } from './causes.js';
import { withCommands } from './commands.js';
import { EVERY } from './components.js';
import { createCounts } from './counts.js';
import { createFilter, hasRetrying } from './filter.js';
import { createLetters } from './letters.js';
import { createOperations } from './operations.js';
import { startQueue } from './queue.js';

/** @import { DeskTexts } from '../text/desk-texts.js' */
/** @import { LaneList } from '../kind/lanes.js' */

// Notifications and the API's problems link to `/desk#lanes`.
if (location.hash === '#lanes')
  location.replace(`${kindLink({ name: new URLSearchParams(location.search).get('kind') ?? undefined })}#lanes`);

const base = startPage(/** @type {DeskTexts} */ ({ ...deskTexts, ...balanceTexts, ...listTexts, ...operationTexts }));
/** @type {import('./components.js').Desk} */
const page = withCommands(withSession(base, { why: base.text.text('login.why') }), (operation) => {
  operations.onStarted(operation);
  letters.refresh();
});

// Only this page selects many letters of other programs, so only it can correct them.
const { openCommand } = page;
const openCorrection = onDemand(base, async () => (await import('../desk/correction.js')).openCorrection);
page.openCommand = (command) => (command.kind === 'edit' ? void openCorrection(page, command) : openCommand(command));

/** @type {LaneList['lanes']} */
let lanes = [];
let hasSchedules = false;
const lanePoll = createPoll(page, {
  read: async (signal) => /** @type {LaneList} */ (await ask('/v0/lanes', {}, signal)),
  every: () => EVERY,
  onAnswer: (answer) => ([lanes, hasSchedules] = [answer.lanes, answer.has_keyed_schedules === true]),
});
const loadPanels = whenLoaded(page, async () => (await import('./line.js')).createGroupPanels(page, () => lanes));
const groupPanels = () => (lanes.some((lane) => lane.line) ? loadPanels()?.() : undefined);
const loadSchedules = whenLoaded(page, async () => (await import('./schedules.js')).createSchedulePanel(page));

function loadSelection() {
  for (const part of [letters, groups, counts]) part.load();
}
const filter = createFilter(page, () => {
  loadSelection();
  operations.load();
});
const groups = createGroups(page, filter);
const letters = createLetters(page, filter, groups.sum);
const counts = createCounts(page, filter, () => {
  if (!hasRetrying(filter.current())) return;
  letters.onChange();
  groups.refresh();
});
const balance = startBalance(page);
const operations = createOperations(page, filter);
const chosenQueue = () => filter.current().queue;
const loadHealth = whenLoaded(page, async () => (await import('../desk/health.js')).createHealth(page, chosenQueue));
/** Only a desk with the letters of other programs asks for their problems. */
const health = () => (document.body.dataset.queues === undefined ? undefined : loadHealth());
const queue = startQueue(page, onSummary, () => health()?.isBrokerDown() ?? false);

/** @param {import('./filter.js').LetterSummary} summary @param {boolean} hasChanged */
function onSummary(summary, hasChanged) {
  filter.onSummary(summary);
  if (hasChanged) {
    letters.onChange();
    groups.refresh();
  } else {
    letters.tryAgain();
    groups.tryAgain();
  }
}

const loadHead = whenLoaded(page, async () => (await import('../desk/head.js')).createQueueHead(page, chosenQueue));
/** @type {ReturnType<typeof loadHead>} */
let ofQueue;

const loadExplanation = whenLoaded(page, async () =>
  (await import('../desk/explanation.js')).createExplanation(page, filter),
);
/** @type {ReturnType<typeof loadExplanation>} */
let explain;

const searchBox = createSearchBox(page);
const oneColumn = matchMedia('(max-width: 1080px)');
oneColumn.addEventListener('change', page.draw);

/** @param {unknown} main @param {unknown} side */
const columns = (main, side) => html`
  <div class="columns">
    <div class="column stack">${main}</div>
    <div class="column stack">${side}</div>
  </div>
`;

/** @param {unknown} explanation */
function pageOfQueue(explanation) {
  const [head, chart, causes, list] = [ofQueue?.head(health()), ofQueue?.chart(), groups.view(), letters.view()];
  if (ofQueue?.mayBeOfOtherTeam()) return head;
  const rest = [operations.view(), ofQueue?.retries(), queue.audit()];
  if (oneColumn.matches) return [head, causes, explanation, list, chart, rest];
  return [head, columns([causes, explanation, list], [chart, rest])];
}

/** @param {unknown} explanation */
function pageOfAll(explanation) {
  const head = [health()?.outage(), explanation];
  const first = [groups.view(), filter.view(), groupPanels(), letters.view()];
  const totals = has('sources') ? balance.view(searchBox) : [searchBox, balance.view()];
  const aside = [operations.view(), hasSchedules ? loadSchedules()?.() : nothing, queue.view(), queue.audit()];
  if (oneColumn.matches) return [head, first, totals, aside];
  return has('sources') ? [head, totals, columns(first, aside)] : [head, columns(first, [totals, aside])];
}

const title = document.title;
startDrawing(page, () => {
  const name = chosenQueue();
  const isOfQueue = name !== undefined;
  document.title = isOfQueue ? `${name} · ${title}` : title;
  document.body.classList.toggle('of-queue', isOfQueue);
  if (isOfQueue) ofQueue = loadHead();
  ofQueue?.followQueue();
  health()?.followQueue();
  const isExplained = filter.current().state !== 'discarded' && (isOfQueue || groups.isForeign());
  if (isExplained) explain = loadExplanation();
  const explanation = explain?.(isExplained, isOfQueue && groups.areTelling());
  // The buttons of a group would not act on what a mistyped filter seems to select.
  const shown = letters.isInvalid() ? nothing : explanation;
  // Each page has its own template, so that Lit never reuses a panel of one for the other.
  return isOfQueue ? html`${pageOfQueue(shown)}` : html`${pageOfAll(shown)}`;
});
scrollToSection(page);

function loadSummaries() {
  for (const part of [balance, operations, queue]) part.load();
}
/** Lanes would refuse a member of teams, so we ask for them once we know the user. */
function loadLanes() {
  if (has('jobs') && !page.session.isMember()) lanePoll.now();
  else lanePoll.stop();
}
page.session.onChange(loadSummaries);
page.session.onChange(loadLanes);
page.session.onChange(page.draw);
loadSummaries();
loadSelection();
followMessageLinks(page);
await page.session.look();
// Subscribe only now, because `look` also reports a change. It would repeat slow searches that already had the user's token.
page.session.onChange(loadSelection);
if (!page.session.current()) loadLanes();
