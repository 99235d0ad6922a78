import { html } from 'lit-html';
import { deskTexts } from '../text/desk-texts.js';
import { onDemand, whenLoaded } from '../view/dialog.js';
import { letterLink, messageLink } from '../view/hash-link.js';
import { startPage } from '../view/page.js';
import { post } from '../view/request.js';
import { createSearchBox } from '../view/search-box.js';
import { startDrawing, withSession } from '../view/session.js';
import { startBalance } from './balance.js';
import { createFilter } from './filter.js';
import { createLanes } from './lanes.js';
import { createGroups, createLetters } from './letters.js';
import { createOperations } from './operations.js';
import { startQueue } from './queue.js';

/** @import { DeskTexts } from '../text/desk-texts.js' */
/** @import { Desk } from './components.js' */
/** @import { Operation } from './operations.js' */

const base = startPage(/** @type {DeskTexts} */ (deskTexts));
/** @type {Desk} */
const page = {
  ...withSession(base, { why: base.text.text('login.why') }),
  openCommand: (command) => void openCommand(page, command),
  openLetter: (messageId) => (location.hash = letterLink.hashOf(messageId)),
  async startOperation(path, wanted) {
    operations.onStarted(/** @type {Operation} */ (await page.withLogin(() => post(path, wanted))));
    letters.refresh();
    letter?.hurry();
  },
};
const openCommand = onDemand(page, async () => (await import('./operation-dialogs.js')).openCommand);

/** @type {() => ReturnType<typeof import('./line.js').createSchedulerLists> | undefined} */
const loadSchedulerLists = whenLoaded(page, async () =>
  (await import('./line.js')).createSchedulerLists(page, lanes.all),
);
const line = () =>
  lanes.all().some((lane) => lane.line) || messageLink.named(location.hash) ? loadSchedulerLists() : undefined;

/** @type {{ hurry: () => void } | undefined} */
let letter;
// Lazy-loads the dead letter dialog. After that, the dialog watches the URL and opens itself.
const startLetterDialog = onDemand(page, async () => {
  const { createLetterDialog } = await import('./letter-dialog.js');
  return () => (letter ??= createLetterDialog(page, loadSchedulerLists));
});

function followAddress() {
  if (letterLink.named(location.hash)) void startLetterDialog();
  page.draw();
}
window.addEventListener('hashchange', followAddress);

const filter = createFilter(page, () => {
  letters.load();
  groups.load();
  operations.load();
});
const groups = createGroups(page, filter);
const letters = createLetters(page, filter, groups.sum);
const balance = startBalance(page);
const operations = createOperations(page, filter);
const lanes = createLanes(page, loadSchedulerLists);
const queue = startQueue(page, (summary, hasChanged) => {
  filter.onSummary(summary);
  if (hasChanged) {
    letters.onChange();
    groups.load();
  } else {
    letters.tryAgain();
    groups.tryAgain();
  }
});

const searchBox = createSearchBox(page, ({ message_id: id, state }) =>
  (state === 'dead' || state === 'discarded' ? letterLink : messageLink).hashOf(id),
);

startDrawing(
  page,
  () => html`
    ${balance.view(searchBox)}
    <div class="columns">
      <div class="column stack">${line()?.groups()} ${filter.view()} ${groups.view()} ${letters.view()}</div>
      <div class="column stack">
        ${line()?.running()} ${lanes.view()} ${line()?.scheduled()} ${operations.view()} ${queue.view()}
      </div>
    </div>
  `,
);

/** Give up scrolling to a linked section after this many milliseconds, since the user will have started reading. */
const SCROLLS_WITHIN = 15_000;

/** Scrolls to an anchor such as `#lanes`. The browser cannot do this itself, because sections render only after their data loads. */
function scrollToSection() {
  const section = document.getElementById(location.hash.slice(1));
  const isReady = section !== null && document.querySelector('main [aria-busy=true]') === null;
  const isLate = location.hash === '' || performance.now() > SCROLLS_WITHIN;
  if (isReady && !isLate) section.scrollIntoView({ behavior: 'instant' });
  if (isReady || isLate) page.drawings.delete(scrollToSection);
}
page.drawings.add(scrollToSection);

function load() {
  for (const part of [balance, lanes, operations, queue, letters, groups]) part.load();
}
page.session.onChange(load);
load();
followAddress();
await page.session.look();
