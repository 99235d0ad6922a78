import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { reloads } from '../dead-letters/commands.js';
import { commandButtons, whyNot, whyStale } from '../dead-letters/components.js';
import { addressOfFilter } from '../dead-letters/filter.js';
import { has } from '../text/project.js';
import { messageLink, openedMessage, shortId } from '../view/hash-link.js';
import { bones, button, byId, foreignText, icon, panel, withValue } from '../view/html.js';
import { PAUSE } from '../view/list.js';
import { createPoll } from '../view/poll.js';
import { ask } from '../view/request.js';
import { countOf, progress, STATE_LOOKS, stateName } from '../view/states.js';
import { follow, go, here, linkTo, watch } from './address.js';
import { retryBar } from './retry.js';

/** @import { FoundMessage, FoundPage } from '../../../web/messages/search.ts' */
/** @import { KindOverview } from '../../../web/status/schema.ts' */
/** @import { KindPage } from './address.js' */

/** After this many milliseconds without a match, the search pauses until the user continues it. */
const SEARCH_TIME = 20_000;
/** A search may scan the destination, so it is only repeated after this multiple of its duration. */
const REST_FACTOR = 30;

const keyOf = (/** @type {FoundMessage} */ { message_id: id }) => id;

/** Whether the user is reading the list, so that its rows must stay in place. On touch screens, `:hover` sticks after a tap. */
const isHeld = () =>
  openedMessage() !== undefined ||
  document.querySelector('#found :focus-visible') !== null ||
  (matchMedia('(hover: hover)').matches && document.querySelector('#found:hover') !== null) ||
  (document.getElementById('found')?.getBoundingClientRect().top ?? 0) < 0;

/** Keeps the page of messages that the URL asks for up to date. Returns its view. @param {KindPage} page */
export function createMessageList(page) {
  const { text, count } = page.text;
  /** @type {FoundPage | undefined} */
  let latest;
  /** @type {FoundPage | undefined} */
  let shown;
  let [words, timer, rest] = ['', 0, 0];

  const poll = createPoll(page, {
    async read(signal) {
      const { name: kind, state, q, after } = here();
      const start = performance.now();
      for (let cursor = after; ;) {
        const answer = /** @type {FoundPage} */ (
          await ask('/v0/messages', { kind, job_state: state, q, after: cursor }, signal)
        );
        const took = performance.now() - start;
        rest = q ? took * REST_FACTOR : 0;
        if (answer.messages.length > 0 || answer.next === null || took > SEARCH_TIME) return answer;
        cursor = answer.next;
      }
    },
    every: () => Math.min(60_000, Math.max(2_000, rest)),
    onAnswer: (answer) => (latest = answer),
  });
  function load() {
    latest = shown = undefined;
    Object.assign(poll, { failure: '', answeredAt: '' });
    rest = 0;
    poll.now();
  }
  watch(['name', 'state', 'q', 'after'], load);
  watch(['q'], () => {
    const { q = '' } = here();
    if (words.trim() !== q) words = q;
  });
  page.session.onChange(load);
  reloads.add(poll.now);

  const search = withValue((value) => {
    words = value;
    clearTimeout(timer);
    timer = window.setTimeout(() => go(linkTo({ q: words.trim() }) + location.hash, here().q !== undefined), PAUSE);
  });

  function update() {
    shown = latest;
    page.draw();
  }

  /** Offers commands for the retries or the dead letters of the list, including those on its other pages. @param {FoundPage} found */
  function commands({ messages, next }) {
    const { name: kind, state, q, after } = here();
    if (kind && state === 'retrying' && !q && messages.length > 0) return retryBar(page, kind);
    const dead = messages.filter((one) => one.state === 'dead').map(keyOf);
    if (dead.length === 0 || (state !== 'dead' && !q)) return nothing;
    const filter = { ...(kind && { kind }), ...(q && { q }) };
    const inWords = [kind && text('filter.of-kind', { kind }), q && text('filter.containing', { words: q })].flatMap(
      (said) => said ?? [],
    );
    // The filter of an operation does not search keys and groups, so such matches are selected by ID, one page at a time.
    const hasKeys = messages.some(({ matched }) => matched === 'key' || matched === 'group');
    const command =
      hasKeys || (q && next === null && !after)
        ? { selection: { message_ids: dead }, scope: count('jobs.scope.found', dead.length) }
        : { selection: { filter }, scope: text(q ? 'jobs.scope.matching' : 'scope.every') };
    return html`<div class="list-bar cluster small" id="list-actions">
      <span class="firm">${command.scope}</span>
      <a href="desk${addressOfFilter({ ...filter, state: 'dead' })}#groups">${text('jobs.by-cause')}</a>
      <div class="line to-end">${commandButtons(page, 'dead', { ...command, inWords }, { hasPrimary: true })}</div>
      <p class="note wide">${whyNot(page)}</p>
    </div>`;
  }

  /** Explains what the list cannot show. @param {KindOverview[]} kinds */
  function unlisted(kinds) {
    const { state = 'waiting' } = here();
    const n = countOf(kinds, 'waiting_in_broker');
    const isExact = kinds.every((kind) => kind.waiting_is_exact);
    if (state !== 'waiting' || (n === 0 && isExact)) return nothing;
    return html`<p class="list-bar well line small" data-tone="info">
      ${icon('info')} ${n > 0 ? count('jobs.in-broker', n) : ''} ${isExact ? '' : text('jobs.at-least')}
    </p>`;
  }

  /** @param {FoundPage} found */
  function summary({ messages: { length }, next, searched, unread, keys_searched: isComplete }) {
    const { q, state, after } = here();
    if (!q) return `${length === 0 ? text('jobs.none') : ''} ${state === 'running' ? text('jobs.running-note') : ''}`;
    const share = page.formats.percent(Math.floor(searched * 100) / 100);
    const all = length > 0 ? count('found.all', length) : text('found.none');
    return html`${next === null && !after ? all : count('found.part', length, { share })}
    ${state && html`<a href=${linkTo({ state: undefined })} @click=${follow}>${text('found.everywhere')}</a>`}
    ${unread && count(page.session.isViewer() ? 'search.unread' : 'search.unread.login', unread)}
    ${isComplete ? nothing : [text('found.no-keys'), ' ', button(text('login.submit'), () => page.askLogin(), 'link')]}`;
  }

  /** @param {string} label @param {string} [after] */
  const pageButton = (label, after) =>
    button(label, () => {
      go(linkTo({ after }));
      byId('main').focus();
    });

  return (/** @type {KindOverview[]} */ kinds) => {
    if (!shown?.messages.length || !isHeld()) shown = latest;
    const { q, state, after } = here();
    const current = new Map(latest?.messages.map((one) => [keyOf(one), one]));
    const messages = shown?.messages.map((one) => current.get(keyOf(one)) ?? one) ?? [];
    const hasChanged = messages.map(keyOf).join() !== [...current.keys()].join();
    const failure = whyStale(page, poll);
    const isBusy = !shown && failure === '';
    const head = html`
      <p class="note" ?hidden=${!hasChanged}>
        ${text('letters.changed')} ${button(text('letters.update'), update, 'link')}
      </p>
      <div class="search to-end" role="search">
        ${icon('search')}
        <input
          type="search"
          maxlength="256"
          spellcheck="false"
          aria-label=${text('find.title')}
          placeholder=${text('find.hint')}
          .value=${words}
          @input=${search}
        />
      </div>
    `;
    return panel(
      'list',
      text(state ? `jobs.state.${state}` : 'jobs.title'),
      { isBusy, isStale: failure !== '', head },
      html`${unlisted(kinds)} ${shown && commands({ ...shown, messages })}
        <ul class="list" id="found">
          ${isBusy ? bones('bone', 6) : repeat(messages, keyOf, (one) => row(page, one, current.has(keyOf(one))))}
        </ul>
        <p class="panel-state note" role="status">${failure || (shown ? summary(shown) : text('searching'))}</p>
        <div class="cluster">
          ${after && pageButton(text('jobs.first'))}
          ${shown?.next && pageButton(text(q ? 'found.continue' : 'jobs.next'), shown.next)}
        </div>`,
    );
  };
}

/** @param {KindPage} page @param {FoundMessage} message @param {boolean} isCurrent is false if the row is only kept in place for the reader */
function row(page, message, isCurrent) {
  const { formats } = page;
  const { text, known } = page.text;
  const { message_id: id, job, kind } = message;
  const { symbol, tone } = STATE_LOOKS[job.state];
  const at = job.started_at ?? job.due_at ?? message.changed_at;
  const left = Date.parse(at) - page.clock.now();
  const label = job.progress !== null && left > 0 ? 'jobs.deadline' : 'jobs.due';
  let when = job.due_at ? text(label, { when: formats.fromNow(left) }) : formats.fromNow(Math.min(-1, left));
  if (job.started_at) when = text('message.running-for', { duration: formats.duration(Math.max(1000, -left)) });
  if (!isCurrent && job.state !== 'stored') when = text('jobs.moved');
  const ofJob = [
    known(`reason.${message.reason}`, ''),
    kind !== here().name && kind,
    job.attempt > 1 && text('jobs.attempt', { attempt: job.attempt }),
  ];
  const facts = [...(has('jobs') ? ofJob : []), known(`found.by.${message.matched}`, '')];
  return html`<li>
    <a class="row" href=${messageLink.hashOf(id)} data-tone=${tone}>
      ${icon(symbol)} ${foreignText(message.title ?? kind, 'row-title clamp firm')}
      <time class="row-time note" datetime=${at} title=${formats.dateTime(at)}>${when}</time>
      ${job.error && html`<span class="row-line clamp small">${foreignText(job.error.slice(0, 400))}</span>`}
      <span class="row-line line note">
        <span class="toned firm">${stateName(page, message)}</span>
        ${progress(page, job.progress)} ${foreignText(facts.filter(Boolean).join(' · '))}
        <code class="to-end">${shortId(id)}</code>
      </span>
    </a>
  </li>`;
}
