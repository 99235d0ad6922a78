// Groups the dead letters by their errors.
import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { bones, foreignText, panel, stateOf, wideButton } from '../view/html.js';
import { createList } from '../view/list.js';
import { ask } from '../view/request.js';
import { commandButtons } from './components.js';
import { changeFilter, commandFilter } from './filter.js';

/** @import { Desk } from './components.js' */
/** @import { FilterForm } from './filter.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/dead-letters/dead-letters.ts').LetterGroup>} LetterGroup */
/** @typedef {import('typebox').Static<typeof import('../../../web/dead-letters/dead-letters.ts').LetterGroupPage>} LetterGroupPage */

/** How many causes to show at first. */
const FEW = { ofAll: 6, ofQueue: 3 };
/** The maximum number of kinds listed per cause, most frequent first. */
const NAMED_KINDS = 2;

const causeOf = (/** @type {LetterGroup} */ { cause_key: key }) => key;

/** @param {Desk} page @param {FilterForm} filter */
export function createGroups(page, filter) {
  const { formats } = page;
  const { text, count } = page.text;
  let showsAll = false;
  /** @type {Set<string>} */
  const foreignCauses = new Set();
  /** The current filter without its cause, so that selecting one cause does not hide the others. */
  const others = () => changeFilter(filter.current(), { message_id: undefined, cause_key: undefined });
  const list = createList(page, causeOf, async (asked, signal) => {
    const query = { ...others(), ...asked };
    const { groups, next } = /** @type {LetterGroupPage} */ (await ask('/v0/dead-letters/groups', query, signal));
    for (const { cause_key: key, cause } of groups) filter.causes.set(key, cause);
    for (const { cause_key: key, queues } of groups) if (queues) foreignCauses.add(key);
    return { items: groups, next };
  });

  function showMore() {
    if (showsAll) list.more();
    showsAll = true;
    page.draw();
  }

  /** Omits the date if it is today. @param {string} iso */
  const timeOf = (iso) =>
    new Date(iso).toDateString() === new Date().toDateString() ? formats.time(iso) : formats.dateTime(iso);

  /** Buttons for the largest kinds of a cause, or for its queues if it has any. @param {LetterGroup} group */
  function parts({ kinds, queues }) {
    const field = queues ? 'queue' : 'kind';
    const all = (queues ?? kinds).map((of) => ({ name: 'queue' in of ? of.queue : of.kind, n: of.count }));
    const pill = (/** @type {(typeof all)[number]} */ { name, n }) =>
      html`<button
        type="button"
        class="pill"
        title=${text(`groups.only-${field}`)}
        @click=${() => filter.change({ [field]: name })}
      >
        ${foreignText(name)} ${all.length > 1 ? formats.number(n) : nothing}
      </button>`;
    return html`<p class="group-kinds cluster">
      ${all
        .toSorted((a, b) => b.n - a.n)
        .slice(0, NAMED_KINDS)
        .map(pill)}
      ${all.length > NAMED_KINDS ? html`<span class="note">${count(`groups.more-${field}s`, all.length - NAMED_KINDS)}</span>` : nothing}
    </p>`;
  }

  /** @param {string} key @param {string} name */
  function heading(key, name) {
    const isChosen = filter.current().cause_key === key;
    const choose = () => filter.change({ cause_key: isChosen ? undefined : key, message_id: undefined });
    return html`<h3>
      <button type="button" class="entry-name" aria-pressed=${isChosen} @click=${choose}>
        ${foreignText(name === '' ? text('groups.no-text') : name)}
      </button>
    </h3>`;
  }

  /** @param {LetterGroup} group @param {{ className: string, areForeign?: boolean }} how */
  function actions({ cause_key: key, cause }, how) {
    const fits = { ...others(), cause_key: key };
    const command = {
      selection: { filter: commandFilter(fits) },
      scope: text('scope.group'),
      inWords: filter.inWords(fits),
    };
    const of = text('groups.of', { cause: cause.slice(0, 120) });
    return html`<div class="group-actions line">${commandButtons(page, fits.state, command, { ...how, of })}</div>`;
  }

  /** The page of a queue has less room, and its first letters serve as examples. @param {LetterGroup} group */
  function rowOfQueue(group) {
    const name = group.restates_death ? text('groups.no-error', { reason: page.text.reason(group) }) : group.cause;
    return html`<li class="group entry" data-outcome="dead">
      <p class="group-count toned big" title=${count('groups.count', group.count)}>${formats.number(group.count)}</p>
      ${heading(group.cause_key, name)} ${actions(group, { className: 'is-small is-plain', areForeign: true })}
    </li>`;
  }

  /** @param {LetterGroup} group */
  function row(group) {
    const { cause_key: key, cause, count: n, first_died_at: first, last_died_at: last, example } = group;
    const sources = group.sources.filter(({ source }) => !group.queues && page.text.notableSource(source));
    return html`
      <li class="group entry" data-outcome="dead">
        <p class="group-count toned big" title=${count('groups.count', n)}>${formats.number(n)}</p>
        <div>
          ${heading(key, cause)} ${parts(group)}
          <p class="note" title="${formats.dateTime(first)} – ${formats.dateTime(last)}">
            ${page.text.reason(group)}
            ${sources.map((of) => html`· ${foreignText(page.text.source(of.source))} (${formats.number(of.count)}) `)} ·
            ${timeOf(first)} – ${timeOf(last)}
          </p>
          <p class="note clamp">
            <span class="unseen">${text('groups.example')}</span>
            ${foreignText((example.title ?? text('messages.unread')).slice(0, 200))}${group.restates_death ? nothing : [': ', foreignText(example.error_message.slice(0, 400))]}
          </p>
        </div>
        ${actions(group, { className: 'is-small' })}
      </li>
    `;
  }

  function note() {
    const { length } = list.items;
    if (length === 0) return '';
    return list.next === null ? count('groups.groups', length) : text('groups.many', { n: length });
  }

  function said() {
    if (list.failure !== '' || list.isBusy || list.items.length > 0) return list.failure;
    return text(filter.isSet() || filter.current().state !== 'dead' ? 'groups.none' : 'groups.good');
  }

  /** The page of a queue leaves out a lone cause that only repeats how the letters died. Its list of letters reports a failed request. */
  const areTelling = () => list.items.length > 1 || list.items.some((group) => !group.restates_death);

  return {
    areTelling,
    /** Call this when the filter or the user has changed. */
    load: () => void list.load({ isOther: true }),
    refresh: () => void list.load(),
    tryAgain: list.tryAgain,
    /** Whether the chosen cause belongs to the letters of other programs. */
    isForeign: () => foreignCauses.has(filter.current().cause_key ?? ''),
    /** The number of dead letters that match the filter, or undefined if some may be on pages that are not loaded yet. */
    sum: () => {
      const { cause_key: chosen } = filter.current();
      const counted = list.items.filter(({ cause_key: key }) => chosen === undefined || key === chosen);
      if (list.next !== null && (chosen === undefined || counted.length === 0)) return undefined;
      return counted.reduce((sum, { count: n }) => sum + n, 0);
    },
    view() {
      const { cause_key: chosen, queue } = filter.current();
      const isOfQueue = queue !== undefined;
      if (isOfQueue && !areTelling()) return nothing;
      const most = isOfQueue ? FEW.ofQueue : FEW.ofAll;
      const few = list.items.filter(({ cause_key: key }, index) => index < most || key === chosen);
      const shown = showsAll ? list.items : few;
      const digits = formats.number(Math.max(0, ...shown.map(({ count: n }) => n))).length;
      const hasMore = list.next !== null || shown.length < list.items.length;
      return panel(
        'groups',
        text('groups.title'),
        { isBusy: list.isBusy, head: isOfQueue ? nothing : html`<p class="note">${note()}</p>` },
        html`
          <ul class="list" id="group-list" .style=${`--digits: ${digits}`}>
            ${list.isBusy && list.items.length === 0 ? bones('bone', 5) : repeat(shown, causeOf, isOfQueue ? rowOfQueue : row)}
          </ul>
          ${stateOf('groups-state', said())}
          ${hasMore ? wideButton(text(showsAll ? 'more' : 'groups.show-all'), showMore) : nothing}
        `,
      );
    },
  };
}
