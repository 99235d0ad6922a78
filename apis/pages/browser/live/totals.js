import { byId, draw } from '../view/html.js';
import { ask } from '../view/request.js';
import { countOf, shownCount } from '../view/states.js';
import { sumOf } from './state.js';
import { extension } from './extension.js';

/** @import { LivePage, Totals } from './state.js' */

/** Animations are disabled above this many attempts per second. */
const BUSY = 50;

/** Renders the four totals at the top of the page, plus getting-started instructions if there are no messages yet. @param {LivePage} page */
export function startTotals(page) {
  const { formats, state, drawings } = page;
  const { text, count, known } = page.text;

  /** @param {string} name @param {string} number @param {string} note */
  function tile(name, number, note) {
    draw(byId(`total-${name}`), number);
    draw(byId(`total-${name}-note`), note);
  }

  /** @param {Totals} totals */
  function showExact(totals) {
    const { stored, waiting, dead, discarded } = sumOf(totals);
    tile('stored', formats.number(stored), extension.storedNote?.(page, totals) ?? '');
    showWaiting(waiting);
    const [first] = [...totals.dead_by_reason].sort((a, b) => b.count - a.count);
    const why = first && first.count > 0 ? known(`reason.${first.reason}`, first.reason) : text('totals.dead.none');
    const givenUp = count('totals.dead.discarded', discarded);
    tile('dead', formats.number(dead), discarded > 0 ? givenUp : why);
    const isEmpty = stored + waiting + dead + discarded + (state.queues.primary_ready ?? 0) === 0;
    byId('empty').hidden = !isEmpty;
    byId('columns').hidden = isEmpty;
  }

  /** @param {number} unfinished is shown to users who cannot read the overview */
  function showWaiting(unfinished) {
    const { kinds } = state;
    const others = /** @type {const} */ (['running', 'retrying', 'scheduled']).flatMap((other) => {
      const n = countOf(kinds ?? [], other);
      return n > 0 ? count(`overview.${other}`, n) : [];
    });
    if (kinds) tile('waiting', shownCount(page, kinds, 'waiting'), others.join(' · '));
    else tile('waiting', formats.number(unfinished), text('totals.waiting.all'));
  }

  drawings.add(() => {
    if (!state.known) return;
    if (state.totals) showExact(state.totals);
    const { succeeded, retrying, dead } = state.rates.outcomes;
    const all = succeeded + retrying + dead;
    byId('main').dataset.pace = all > BUSY ? 'busy' : '';
    if (state.connections.broker.state === 'away') tile('rate', '–', text('totals.rate.away'));
    else if (all === 0) tile('rate', formats.rate(0), text('totals.rate.quiet'));
    else tile('rate', formats.rate(all), text('totals.rate.note', { rate: formats.rate(succeeded) }));
    byId('totals').ariaBusy = String(state.totals === null);
  });

  const sample = document.getElementById('sample');
  if (sample) startSample(page, sample);
}

/** Shows the command that sends a first message. A private dashboard only gets it after the login. @param {LivePage} page @param {HTMLElement} sample */
function startSample({ text: { text }, announce, session, attempt }, sample) {
  /** @param {string} command */
  const show = (command) =>
    (sample.textContent = command.replace('{origin}', new URL('.', location.href).href.slice(0, -1)));
  async function load() {
    const answer = /** @type {{ command: string }} */ (await ask('/v0/sample', {}, AbortSignal.timeout(30_000)));
    show(answer.command);
  }
  show(sample.textContent);
  session.onChange(() => {
    if (sample.textContent === '' && session.isViewer()) void attempt('sample', load);
  });
  const copy = byId('copy-command');
  // The clipboard needs a secure origin. The command can still be selected by hand.
  copy.hidden = !window.isSecureContext;
  copy.addEventListener('click', () => {
    navigator.clipboard.writeText(sample.textContent).then(
      () => {
        copy.title = text('empty.copied');
        announce(text('empty.copied'));
      },
      () => undefined,
    );
  });
}
