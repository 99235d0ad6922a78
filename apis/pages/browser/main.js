import { startCharts } from './live/charts.js';
import { startConnection } from './live/connection.js';
import { extension } from './live/extension.js';
import { startFlow } from './live/flow.js';
import { startLiveMessages } from './live/messages.js';
import { startOverview } from './live/overview.js';
import { createFeedState } from './live/state.js';
import { startTotals } from './live/totals.js';
import { followMessageLinks } from './message/links.js';
import { liveTexts } from './text/live-texts.js';
import { has } from './text/project.js';
import { messageLink, openedMessage } from './view/hash-link.js';
import { draw } from './view/html.js';
import { startPage } from './view/page.js';
import { createSearchBox } from './view/search-box.js';
import { startDrawing, withSession } from './view/session.js';

/** @import { LivePage } from './live/state.js' */

/** The delay between redrawing successive parts of the page, in milliseconds. */
const PACE = 30;

/** Parts that still have to be redrawn. @type {Set<() => void>} */
const outdated = new Set();
const { state, apply } = createFeedState();
const base = startPage(liveTexts);
/** @type {LivePage} */
const page = {
  ...withSession(base, { why: base.text.text('verdict.login') }),
  state,
  refresh() {
    for (const drawing of page.drawings) outdated.add(drawing);
  },
  openMessage: (messageId) => (location.hash = messageLink.hashOf(messageId)),
};

startDrawing(page);
const searchPlace = document.getElementById('find');
if (searchPlace) draw(searchPlace, createSearchBox(page));
const kinds = startOverview(page);
startTotals(page);
const listeners = [startLiveMessages(page, kinds), ...extension.parts.map((start) => start(page))];
const refreshMessage = followMessageLinks(page);
if (has('broker')) startFlow(page);
startCharts(page);
startConnection(page, (frame) => {
  if (frame.type === 'resumed') return;
  if (frame.type === 'snapshot') page.clock.forget();
  page.clock.saw(frame.at);
  apply(frame);
  for (const listener of listeners) listener(frame);
  const open = openedMessage();
  if (frame.type === 'delta' && frame.attempts?.list.some(({ message_id: id }) => id === open)) refreshMessage();
  if (frame.type === 'snapshot') page.draw();
  else page.refresh();
});

let nextFrame = 0;
function drawNext() {
  const [drawing] = outdated;
  if (!drawing) return;
  outdated.delete(drawing);
  drawing();
}
// Draws at most one part per animation frame, so that the page stays responsive however fast the feed is.
setInterval(() => {
  cancelAnimationFrame(nextFrame);
  if (outdated.size > 0) nextFrame = requestAnimationFrame(drawNext);
}, PACE);
// Updates countdowns and removes expired notifications.
page.everySecond(page.refresh);
page.session.onChange(page.draw);
await page.session.look();
