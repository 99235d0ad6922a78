import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { searchTexts } from '../text/search-texts.js';
import { openDialog } from './dialog.js';
import { button, foreignText, icon, withValue } from './html.js';
import { createList, PAUSE } from './list.js';
import { ask, needsLogin } from './request.js';
import { STATE_SYMBOLS } from './timeline.js';

/** @import { FoundMessage as Found, FoundPage } from '../../../web/messages/search.ts' */
/** @import { SessionPage } from './session.js' */
/** @typedef {import('./page.js').Page<typeof import('../text/texts.js').texts & typeof searchTexts>['text']} SearchText */

const STATES = /** @type {const} */ (['waiting', 'stored', 'dead', 'discarded', 'deleted']);

/** After this many requests without a match, the search pauses until the user continues it. Each request takes about a second. */
const MAX_REQUESTS = 20;

const keyOf = (/** @type {Found} */ { message_id: id }) => id;

/** Opens the dialog for finding messages in any state. @param {SessionPage} page @param {string} typed @param {(found: Found) => string} linkOf */
export function openSearch(page, typed, linkOf) {
  page.addTexts(searchTexts);
  const { formats } = page;
  const { text, count, known } = /** @type {SearchText} */ (page.text);
  let words = typed;
  let state = '';
  let timer = 0;
  let isRefused = false;
  /** @type {FoundPage | undefined} */
  let last;
  const isEmpty = () => words.trim() === '' && state === '';

  /** @param {{ after: string | undefined }} asked @param {AbortSignal} signal */
  async function read({ after }, signal) {
    isRefused = false;
    if (isEmpty()) return { items: [], next: null };
    try {
      const query = { q: words.trim() || undefined, state: state || undefined };
      for (let requests = 1, cursor = after; ; requests += 1) {
        const answer = /** @type {FoundPage} */ (await ask('/v0/messages', { ...query, after: cursor }, signal));
        const { messages, next } = answer;
        last = answer;
        if (messages.length > 0 || next === null || requests === MAX_REQUESTS) return { items: messages, next };
        cursor = next;
        page.draw();
      }
    } catch (error) {
      isRefused = needsLogin(error);
      throw error;
    }
  }
  const list = createList(page, keyOf, read, 'search.failed');

  function search(pause = 0) {
    clearTimeout(timer);
    // Clear the list now. Otherwise "Continue" could send the new query with the stale cursor.
    list.clear();
    list.isBusy = true;
    last = undefined;
    timer = window.setTimeout(() => void list.load({ isOther: true }), pause);
    page.draw();
  }
  const onWords = withValue((value) => {
    words = value;
    search(PAUSE);
  });
  const onState = withValue((value) => {
    state = value;
    search();
  });
  async function logIn() {
    if (await page.askLogin()) search();
  }

  const nameOf = (/** @type {Found['state'] | 'replaced'} */ of) =>
    text(`message.state.${of === 'waiting' ? 'resting' : of}`);

  /** @param {Found} found */
  function row(found) {
    const { title, kind, source, matched, reason, changed_at: at } = found;
    const facts = [
      reason && known(`reason.${reason}`, reason),
      kind,
      page.text.source(source),
      known(`found.by.${matched}`, ''),
    ];
    return html`<li>
      <a class="row found" href=${linkOf(found)} data-state=${found.state}>
        ${icon(STATE_SYMBOLS[found.state])} ${foreignText(title ?? found.message_id, 'row-title clamp firm')}
        <time class="row-time note" datetime=${at} title=${formats.dateTime(at)}
          >${formats.fromNow(Date.parse(at) - page.clock.now())}</time
        >
        <span class="row-line line note">
          <span class="row-label toned firm">${nameOf(found.reason === 'replaced' ? found.reason : found.state)}</span>
          ${foreignText(facts.filter(Boolean).join(' · '))}
        </span>
      </a>
    </li>`;
  }

  function said() {
    if (isEmpty()) return text('found.start');
    const share = formats.percent(Math.floor((last?.searched ?? 0) * 100) / 100);
    if (list.isBusy) return last ? `${text('searching')} ${share}` : text('searching');
    if (list.failure !== '') return isRefused ? text('found.login') : list.failure;
    const { length } = list.items;
    const complete = length > 0 ? count('found.all', length) : text('found.none');
    const result = list.next === null ? complete : count('found.part', length, { share });
    return last?.keys_searched ? result : `${result} ${text('found.no-keys')}`;
  }

  openDialog(page, {
    title: text('find.title'),
    id: 'search-dialog',
    className: 'is-wide',
    first: 'input',
    view: () => html`
      <div class="search-fields">
        <label class="field stack note firm">
          ${text('found.words')}
          <input
            type="search"
            maxlength="512"
            autocomplete="off"
            spellcheck="false"
            .value=${typed}
            @input=${onWords}
          />
        </label>
        <label class="field stack note firm">
          ${text('found.state')}
          <select @change=${onState}>
            <option value="">${text('found.every-state')}</option>
            ${STATES.map((one) => html`<option value=${one}>${nameOf(one)}</option>`)}
          </select>
        </label>
      </div>
      <ul class="list">
        ${repeat(list.items, keyOf, row)}
      </ul>
      <p class="note" role="status">${said()}</p>
      <div class="cluster">
        ${list.next !== null ? button(text('found.continue'), list.more) : nothing}
        ${list.failure !== '' && !isRefused && list.next === null ? button(text('message.again'), () => search()) : nothing}
        ${isRefused || last?.keys_searched === false ? button(text('login.submit'), logIn) : nothing}
      </div>
    `,
    onClose() {
      clearTimeout(timer);
      list.clear();
    },
  });
  search();
}
