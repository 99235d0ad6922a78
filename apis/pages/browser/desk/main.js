import { html } from 'lit-html';
import { followMessageLinks } from '../message/links.js';
import { deskTexts } from '../text/desk-texts.js';
import { whenLoaded } from '../view/dialog.js';
import { startPage } from '../view/page.js';
import { createSearchBox } from '../view/search-box.js';
import { startDrawing, withSession } from '../view/session.js';
import { startBalance } from './balance.js';
import { withCommands } from './commands.js';
import { createFilter } from './filter.js';
import { createLanes } from './lanes.js';
import { createGroups, createLetters } from './letters.js';
import { createOperations } from './operations.js';
import { startQueue } from './queue.js';

/** @import { DeskTexts } from '../text/desk-texts.js' */

const base = startPage(/** @type {DeskTexts} */ (deskTexts));
/** @type {import('./components.js').Desk} */
const page = withCommands(withSession(base, { why: base.text.text('login.why') }), (operation) => {
  operations.onStarted(operation);
  letters.refresh();
});

/** @type {() => ReturnType<typeof import('./line.js').createSchedulerLists> | undefined} */
const loadSchedulerLists = whenLoaded(page, async () =>
  (await import('./line.js')).createSchedulerLists(page, lanes.all),
);
const line = () => (lanes.all().some((lane) => lane.line) ? loadSchedulerLists() : undefined);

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

const searchBox = createSearchBox(page);
const oneColumn = matchMedia('(max-width: 1080px)');
oneColumn.addEventListener('change', page.draw);

startDrawing(page, () => {
  const aside = [lanes.view(), line()?.links(), operations.view(), queue.view()];
  // On a narrow screen, the balance and the filters would push the causes out of sight.
  if (oneColumn.matches)
    return [groups.view(), filter.view(), line()?.groups(), letters.view(), balance.view(searchBox), aside];
  return html`
    ${balance.view(searchBox)}
    <div class="columns">
      <div class="column stack">${line()?.groups()} ${filter.view()} ${groups.view()} ${letters.view()}</div>
      <div class="column stack">${aside}</div>
    </div>
  `;
});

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
followMessageLinks(page);
await page.session.look();
