import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { onDemand } from '../view/dialog.js';
import { bones, button, foreignText, icon, panel, stateOf, wideButton } from '../view/html.js';
import { discardNote } from '../message/discarded.js';
import { createList, MAX } from '../view/list.js';
import { ask } from '../view/request.js';
import { commandButtons, whyNot } from './components.js';
import { commandFilter, queryOf } from './filter.js';

/** @import { Desk } from './components.js' */
/** @import { FilterForm } from './filter.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/dead-letters/dead-letters.ts').LetterPage>['dead_letters'][number]} Letter */
/** @typedef {import('typebox').Static<typeof import('../../../web/dead-letters/dead-letters.ts').LetterPage>} LetterPage */

/** The maximum number of IDs in a command. Larger selections need a filter. */
const MAX_BY_NAME = 1_000;

const keyOf = (/** @type {Letter} */ { message_id: id }) => id;

const TITLES = /** @type {const} */ ({
  dead: 'letters.title',
  discarded: 'letters.title',
  retrying: 'filter.retrying',
  dead_or_retrying: 'filter.dead-or-retrying',
});

/** Maps each message state to its icon and its color. Colors are named after attempt outcomes. */
const LOOKS = /** @type {const} */ ({
  dead: ['dead', 'dead'],
  discarded: ['trash', 'unknown'],
  retrying: ['retrying', 'retrying'],
});

/** @param {Desk} page @param {FilterForm} filter @param {() => number | undefined} sum number of matching dead letters, if known */
export function createLetters(page, filter, sum) {
  const { formats } = page;
  const { text, count } = page.text;
  let hasChanged = false;
  /** Whether the user has moved the pointer over the rows. It may also rest there because a dialog has closed beneath it. */
  let isPointedAt = false;
  /** How many letters the search or the conditions could not look into, on the pages so far. */
  let unread = 0;
  /** Names the fields of a condition that no letter has. */
  let hint = '';
  /** The selected IDs, or `all` for every matching dead letter, whether loaded or not. @type {Set<string> | 'all'} */
  let chosen = new Set();
  const list = createList(page, keyOf, async (asked, signal) => {
    const query = { ...queryOf(filter.current()), order: filter.order(), ...asked };
    const answer = /** @type {LetterPage} */ (await ask('/v0/dead-letters', query, signal));
    unread = (asked.after === undefined ? 0 : unread) + (answer.unread ?? 0);
    if (asked.after === undefined) hint = answer.hint ?? '';
    return { items: answer.dead_letters, next: answer.next };
  });

  const startExport = onDemand(page, async () => (await import('./export.js')).createExport(page));

  const isChosen = (/** @type {string} */ id) => chosen === 'all' || chosen.has(id);
  const ids = () => list.items.map(keyOf).filter(isChosen);
  /** Rows cannot be selected during a search by ID, which may find a message in any state. The message's dialog still offers the actions. */
  const canChoose = () => filter.current().message_id === undefined;

  /** @param {Set<string> | 'all'} which */
  function choose(which) {
    chosen = which;
    page.draw();
  }

  /** @param {boolean} [isOther] whether the filter or the order has changed */
  async function read(isOther = false) {
    await list.load({ isOther });
    hasChanged &&= list.failure !== '';
    // Deselects dead letters that are no longer listed, so that no command applies to something the user cannot see.
    if (chosen !== 'all') choose(new Set(ids()));
  }

  function load() {
    choose(new Set());
    void read(true);
  }

  /** Whether to defer reloading the list, because the user is reading it or has selected rows. */
  function isHeld() {
    const isThere = isPointedAt || document.getElementById('letter-list')?.contains(document.activeElement) === true;
    return list.items.length > 0 && (chosen === 'all' || chosen.size > 0 || isThere || document.hidden);
  }

  /** The title of another program's letter begins with its queue, which the row shows elsewhere. @param {string | null} title @param {Pick<Letter, 'queue' | 'preview'>} letter */
  function nameOf(title, { queue, preview }) {
    if (title === null || queue === undefined || !`${title} `.startsWith(`${queue} `))
      return title ?? text('messages.unread');
    const parts = [preview?.key === queue ? '' : preview?.key, title.slice(queue.length + 1)];
    return parts.filter(Boolean).join(' · ') || title;
  }

  /** @param {Letter} letter */
  function row({ message_id: id, title, died_at: died, cycle, times_sent: sends = cycle, reason, ...letter }) {
    const [symbol, outcome] = LOOKS[letter.state];
    const name = nameOf(title, letter);
    const { queue } = filter.current();
    const { preview } = letter;
    // If all rows have the same error, the list of causes shows it once.
    const differs = !preview || list.items.some((other) => other.error_message !== letter.error_message);
    const hasError = differs && !letter.restates_death;
    const place = letter.queue ?? [letter.kind, page.text.notableSource(letter.source)].filter(Boolean).join(' · ');
    const turn = () => choose(new Set(isChosen(id) ? ids().filter((other) => other !== id) : [...ids(), id]));
    return html`
      <li class="letter" data-outcome=${outcome}>
        <label class="letter-box">
          <input
            type="checkbox"
            aria-label=${text('letters.choose', { title: `${name.slice(0, 80)}, ${id}` })}
            .checked=${isChosen(id)}
            ?disabled=${!canChoose()}
            @change=${turn}
          />
        </label>
        <button type="button" class="row letter-row" aria-haspopup="dialog" @click=${() => page.openLetter(id)}>
          ${icon(symbol)}<span class="unseen">${text(`balance.${letter.state}`)}: </span>
          ${foreignText(name.slice(0, 300), `row-title clamp firm ${title === null ? 'is-unread' : ''}`)}
          <time class="row-time note" datetime=${died} title=${formats.dateTime(died)}
            >${formats.fromNow(Date.parse(died) - page.clock.now())}</time
          >
          <span class="letter-error small">
            ${hasError ? foreignText(letter.error_message.slice(0, 400), 'clamp') : nothing}
            ${preview && foreignText(preview.body ?? text(`format.${preview.format}`), 'letter-start')}
          </span>
          <span class="row-line line note">
            <span class="row-label toned firm">${page.text.reason({ reason, death: letter.death })}</span>
            ${place === queue ? nothing : foreignText(place, 'row-source')}
            ${letter.holds_wait && html`<span class="toned firm">${text('letters.holds-wait')}</span>`}
            ${letter.known && html`<span class="firm">${foreignText(text('letters.known', { note: letter.known.note }))}</span>`}
            ${letter.not_corrected && html`<span class="firm">${foreignText(text('letters.not-corrected', { why: letter.not_corrected }))}</span>`}
            ${letter.discarded && html`<span class="firm">${discardNote(page, letter.discarded)}</span>`}
            ${letter.fate && html`<span class="firm">${text(`send.${letter.fate.state}`)}</span>`}
            <span
              >${sends > 0 ? (letter.queue ? count('letters.sends', sends) : text('messages.cycle', { cycle })) : ''}</span
            >
          </span>
        </button>
      </li>
    `;
  }

  function chooseBar() {
    const isAll = chosen === 'all';
    const named = ids();
    const size = named.length;
    const fits = filter.current();
    // On the page of a queue, the buttons need no selection. They then say that they act on all letters of the filter.
    const isForAll = size === 0 && fits.queue !== undefined;
    const command =
      isAll || isForAll
        ? { selection: { filter: commandFilter(fits) }, scope: text('scope.filter'), inWords: filter.inWords(fits) }
        : { selection: { message_ids: named }, scope: count('scope.selected', size) };
    const tooMany = !isAll && size > MAX_BY_NAME ? text('letters.too-many', { most: formats.number(MAX_BY_NAME) }) : '';
    const disabledReason = tooMany || (size === 0 && !isForAll ? text('may.nothing-chosen') : undefined);

    /** @param {'all' | 'choose-all'} what */
    function ofAll(what) {
      const n = sum();
      return n === undefined ? text(`letters.${what}.uncounted`) : count(`letters.${what}`, n);
    }
    const ofSome = tooMany || (size > 0 ? count('letters.chosen', size) : isForAll ? '' : text('letters.none-chosen'));
    const turnPage = () => choose(new Set(size === list.items.length ? [] : list.items.map(keyOf)));
    return html`
      <div class="choose-bar cluster small">
        <label class="letter-box">
          <input
            type="checkbox"
            aria-label=${text('letters.choose-page')}
            .checked=${size === list.items.length}
            .indeterminate=${size > 0 && size < list.items.length}
            @change=${turnPage}
          />
        </label>
        <p class="chosen">
          <span role="status">${isAll ? ofAll('all') : ofSome}</span>
          ${button(isAll ? text('letters.choose-none') : ofAll('choose-all'), () => choose(isAll ? new Set() : 'all'), 'link')}
        </p>
        <div class="line to-end" id="letter-actions">
          ${commandButtons(page, fits.state, { ...command, onStarted: () => choose(new Set()) }, { hasPrimary: true, isForAll, disabledReason, areForeign: list.items.every(({ queue }) => queue) })}
        </div>
      </div>
    `;
  }

  function said() {
    const { message_id: one, state } = filter.current();
    if (list.mistake !== '') return '';
    if (list.failure !== '' || list.isBusy || list.items.length > 0) return list.failure;
    // Text searches have a time limit, so a page may be empty even though more results exist.
    if (list.next !== null) return text('letters.look-on');
    if (one !== undefined) return text('letters.unknown');
    if (state !== 'dead' && state !== 'discarded') return text('letters.none-retrying');
    return text(filter.isSet() ? 'letters.none-fit' : `letters.none.${state}`);
  }

  /** The buttons for the order and the export. */
  function tools() {
    const isOldestFirst = filter.order() === 'oldest';
    const queries = () =>
      chosen !== 'all' && chosen.size > 0 ? ids().map((id) => ({ message_id: id })) : [queryOf(filter.current())];
    return html`
      <button type="button" class="button is-small" aria-pressed=${isOldestFirst} @click=${filter.turnAround}>
        ${text('letters.oldest')}
      </button>
      <button
        type="button"
        class="button is-small"
        ?disabled=${list.items.length === 0}
        @click=${() => startExport(queries(), filter.current().queue)}
      >
        ${text('letters.export')}
      </button>
    `;
  }

  /** Shows the server's words about a mistake in the filter, or its hint about a search that may have gone wrong. */
  function remarks() {
    if (list.isBusy) return nothing;
    if (list.mistake !== '')
      return html`<p class="well small" data-tone="bad" id="letters-mistake" role="alert">
        <strong>${text('filter.invalid')}</strong> <span lang="en">${foreignText(list.mistake)}</span>
      </p>`;
    if (hint === '' || list.failure !== '') return nothing;
    return html`<p class="well small" data-tone="warn" id="letters-hint" role="status" lang="en">
      ${foreignText(hint)}
    </p>`;
  }

  /** Call this when the dead letters have changed. Reloads the list unless that would disturb the user. */
  function onChange() {
    hasChanged = list.items.length > MAX || isHeld();
    if (!hasChanged) void read();
    page.draw();
  }

  return {
    load,
    isInvalid: () => list.mistake !== '',
    refresh: () => void read(),
    onChange,
    /** Catches up on a reload that has failed, or that we have deferred. */
    tryAgain: () => (hasChanged ? onChange() : list.tryAgain()),
    view() {
      const { message_id: one, queue } = filter.current();
      // The page of a queue saves room by keeping the filter inside this panel, with its tabs in place of the title.
      const isOfQueue = queue !== undefined;
      const reason = whyNot(page);
      const head = html`
        ${isOfQueue ? filter.tabs() : nothing} ${reason && html`<p class="note why-not">${reason}</p>`}
        <div class="line to-end">${tools()}</div>
      `;
      return panel(
        'letters',
        text(TITLES[filter.current().state]),
        { isBusy: list.isBusy, head },
        html`
          ${isOfQueue ? filter.view() : nothing} ${remarks()}
          ${canChoose() && list.items.length > 0 ? chooseBar() : nothing}
          <p class="changed well small" data-tone="info" role="status" ?hidden=${!hasChanged}>
            ${text('letters.changed')} ${button(text('letters.update'), () => read(true), 'link')}
          </p>
          <ul
            class="list"
            id="letter-list"
            @pointermove=${() => (isPointedAt = true)}
            @pointerleave=${() => (isPointedAt = false)}
          >
            ${list.isBusy && list.items.length === 0 ? bones('bone', 6) : repeat(list.items, keyOf, row)}
          </ul>
          ${stateOf('letters-state', said())}
          ${unread > 0 && !list.isBusy && list.failure === '' ? html`<p class="well small" id="letters-unread">${count(page.session.isViewer() ? 'search.unread' : 'search.unread.login', unread)}</p>` : nothing}
          ${one && list.items.length === 0 && !list.isBusy ? wideButton(text('messages.open-id'), () => page.openLetter(one)) : nothing}
          ${list.next === null ? nothing : wideButton(text('more'), list.more)}
        `,
      );
    },
  };
}
