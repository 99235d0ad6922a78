import { html, nothing } from 'lit-html';
import { live } from 'lit-html/directives/live.js';
import { has } from '../text/project.js';
import { isMessageId, openedMessage } from '../view/hash-link.js';
import { button, icon, withValue } from '../view/html.js';
import { PAUSE } from '../view/list.js';
import { ask, parametersOf } from '../view/request.js';

/** @import { LetterFilter } from '../../../web/dead-letters/filter.ts' */
/** @import { Query } from '../view/request.js' */
/** @import { Desk } from './components.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/dead-letters/dead-letters.ts').LetterSummary>} LetterSummary */
/** @typedef {Partial<Record<keyof DeskFilter, string | string[] | undefined>>} Fields */

/** @typedef {LetterFilter & { state: LetterState, message_id?: string }} DeskFilter */
/** @typedef {Exclude<NonNullable<LetterFilter['state']>, 'any'>} LetterState */
/** @typedef {import('typebox').Static<typeof import('../../../web/dead-letters/dead-letters.ts').LetterCounts>} LetterCounts */

const STATES = /** @type {const} */ (['dead', 'retrying', 'discarded']);
/** @type {readonly NonNullable<LetterFilter['reason']>[]} */
const REASONS = [
  'attempts_exhausted',
  'invalid_message',
  'refused_by_endput',
  'consumer_crashed',
  'canceled',
  'erased',
];

const isTime = (/** @type {string} */ value) => !Number.isNaN(Date.parse(value));
/** Per-field validators that mirror the API's rules. @type {Map<string, (value: string) => boolean>} */
const FITS = new Map([
  ['state', (value) => [...STATES, 'dead_or_retrying'].includes(value)],
  ['source', (value) => value.length <= 63],
  ['kind', (value) => value.length <= 255],
  ['queue', (value) => value.length <= 255],
  ['fate', (value) => value === 'not_sent' || value === 'unknown'],
  ['reason', (value) => REASONS.some((reason) => reason === value)],
  ['cause_key', isMessageId],
  ['q', (value) => value.length <= 256],
  ['died_from', isTime],
  ['died_before', isTime],
  ['message_id', isMessageId],
]);

/** These fields can be repeated. */
const LISTS = ['where', 'queues', 'kinds'];

/** Parses a filter from a query string, ignoring invalid values. @param {string} search */
export function filterOfAddress(search) {
  // In the desk's URL, `q` searches messages in all states.
  const given = [...new URLSearchParams(search.replace(/([?&])search=/, '$1q='))].filter(([name, value]) =>
    FITS.get(name)?.(value),
  );
  const lists = LISTS.map((name) => /** @type {const} */ ([name, new URLSearchParams(search).getAll(name)]));
  return changeFilter({ state: 'dead' }, { ...Object.fromEntries(given), ...Object.fromEntries(lists) });
}

/** The newest letters come first by default. @param {string} search */
const orderOfAddress = (search) => (new URLSearchParams(search).get('order') === 'oldest' ? 'oldest' : undefined);

/** Returns the URL query for a filter; empty for the default filter. @param {DeskFilter} filter @param {'oldest'} [order] */
export function addressOfFilter({ state, q, ...others }, order) {
  const parameters = parametersOf({ ...(state !== 'dead' && { state }), ...others, ...(q && { search: q }), order });
  return parameters.size > 0 ? `?${parameters}` : '';
}

/** Returns a copy of the filter with `change` applied. Undefined values remove fields. @param {DeskFilter} filter @param {Fields} change */
export function changeFilter(filter, change) {
  const set = Object.entries({ ...filter, ...change }).filter(([, value]) => value !== undefined && value.length > 0);
  return /** @type {DeskFilter} */ (Object.fromEntries(set));
}

/** Builds the API query. A search by message ID ignores all other fields. @param {DeskFilter} filter @returns {Query} */
export const queryOf = (filter) =>
  filter.message_id === undefined ? { ...filter } : { message_id: filter.message_id };

/** @param {DeskFilter} filter */
export const hasRetrying = ({ state }) => state === 'retrying' || state === 'dead_or_retrying';

/** Returns the filter for a bulk command. The command implies the state, unless it is to take retrying letters. @param {DeskFilter} filter */
export const commandFilter = (filter) =>
  changeFilter(filter, { ...(!hasRetrying(filter) && { state: undefined }), message_id: undefined });

/** Converts the value of a `datetime-local` field to ISO 8601. @param {string} local */
const isoOf = (local) => (isTime(local) ? new Date(local).toISOString() : undefined);

/** @param {string | undefined} iso */
function localOf(iso) {
  if (iso === undefined) return '';
  const time = new Date(iso);
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/**
 * Whether this is our ID of a message. Any other UUID may be a service's own ID, which only a search finds. If the request fails for
 * another reason, the search fails too, and says why.
 * @param {string} id
 */
const isOurId = (id) =>
  ask(`/v0/messages/${id}`, {}, AbortSignal.timeout(30_000)).then(
    () => true,
    () => false,
  );

/** The filter form. The filter and the order are part of the URL, so that a user can share them and go back. @param {Desk} page @param {() => void} onChange */
export function createFilter(page, onChange) {
  const { formats } = page;
  const { text, known } = page.text;
  let filter = filterOfAddress(location.search);
  /** @type {'oldest' | undefined} */
  let order = orderOfAddress(location.search);
  let isPeriodOpen = false;
  const searched = () => filter.message_id ?? filter.q ?? '';
  let words = searched();
  let timer = 0;
  const hasQueues = document.body.dataset.queues !== undefined;
  /** Names of the causes seen so far, by key. @type {Map<string, string>} */
  const causes = new Map();
  /** @type {LetterSummary['sources']} */
  let sources = [];
  /** @type {LetterSummary['kinds']} */
  let kinds = [];
  /** Only a desk with the letters of other programs counts these. @type {LetterCounts | undefined} */
  let counts;

  function followAddress() {
    const before = addressOfFilter(filter, order);
    filter = filterOfAddress(location.search);
    order = orderOfAddress(location.search);
    if (addressOfFilter(filter, order) === before) return;
    if (words.trim().toLowerCase() !== searched().toLowerCase()) words = searched();
    page.draw();
    onChange();
  }
  window.addEventListener('popstate', followAddress);

  /** @param {DeskFilter} wanted @param {typeof order} wantedOrder @param {boolean} [isSameStep] */
  function goTo(wanted, wantedOrder, isSameStep = false) {
    const address = addressOfFilter(wanted, wantedOrder);
    if (address === addressOfFilter(filter, order)) return;
    // Without the fragment, the browser does not jump to a section when the user goes back and forth.
    const hash = openedMessage() ? location.hash : '';
    history[isSameStep ? 'replaceState' : 'pushState'](null, '', `${location.pathname}${address}${hash}`);
    followAddress();
  }

  /** @param {Fields} fields @param {boolean} [isSameStep] true while the user keeps typing, which is one step in the browser's history */
  const change = (fields, isSameStep) => goTo(changeFilter(filter, fields), order, isSameStep);

  /** @param {string} typed @param {number} [pause] */
  function search(typed, pause = 0) {
    words = typed;
    page.draw();
    clearTimeout(timer);
    timer = window.setTimeout(() => void searchFor(words.trim()), pause);
  }

  /** @param {string} said */
  async function searchFor(said) {
    const isId = isMessageId(said) && (await isOurId(said));
    if (said !== words.trim()) return;
    change(
      { message_id: isId ? said.toLowerCase() : undefined, q: isId ? undefined : said },
      said !== '' && searched() !== '',
    );
  }

  /** @param {KeyboardEvent & { target: HTMLInputElement }} event */
  function addCondition({ key, target }) {
    if (key !== 'Enter' || target.value.trim() === '') return;
    change({ where: [...new Set([...(filter.where ?? []), target.value.trim()])], message_id: undefined });
    target.value = '';
  }

  /** @param {Fields} fields */
  function without(fields) {
    // The clicked chip disappears, so move the focus to the search box.
    change(fields);
    document.getElementById('letter-search')?.focus();
  }

  /** Returns a label for each filter that is set, and the change that removes it. @param {DeskFilter} of */
  function describe(of) {
    /** @type {[keyof DeskFilter, string | undefined][]} */
    const said = [
      [
        'state',
        hasRetrying(of) ? text(`filter.${of.state === 'retrying' ? 'retrying' : 'dead-or-retrying'}`) : undefined,
      ],
      ['message_id', of.message_id],
      ['cause_key', of.cause_key && text('filter.cause', { cause: causes.get(of.cause_key) ?? of.cause_key })],
      ['source', of.source && page.text.source(of.source)],
      ['kind', of.kind && text('filter.of-kind', { kind: of.kind })],
      ['queue', of.queue && text('filter.of-queue', { queue: of.queue })],
      ['kinds', of.kinds && text('filter.of-kind', { kind: of.kinds.join(', ') })],
      ['queues', of.queues && text('filter.of-queue', { queue: of.queues.join(', ') })],
      ['fate', of.fate && text(`send.${of.fate}`)],
      ['reason', of.reason && text(`reason.${of.reason}`)],
      ['q', of.q && text('filter.containing', { words: of.q })],
      ['title', of.title && text('filter.named', { title: of.title })],
      ['died_from', of.died_from && text('filter.from', { time: formats.dateTime(of.died_from) })],
      ['died_before', of.died_before && text('filter.before', { time: formats.dateTime(of.died_before) })],
    ];
    const { where = [] } = of;
    /** @type {{ field: keyof DeskFilter, said: string, removal: Fields }[]} */
    const conditions = where.map((one) => ({
      field: 'where',
      said: one,
      removal: { where: where.filter((other) => other !== one) },
    }));
    const others = said.flatMap(([field, inWords]) =>
      inWords ? [{ field, said: inWords, removal: { [field]: undefined } }] : [],
    );
    return [...others, ...conditions];
  }

  /** Returns undefined if the number is not known. @param {(typeof STATES)[number]} state */
  function countOf(state) {
    if (counts || state === 'retrying') return counts?.[state];
    if (hasQueues || sources.length === 0 || (filter.queue ?? filter.queues ?? filter.kinds)) return undefined;
    const counted = filter.kind === undefined ? sources : kinds.filter(({ kind }) => kind === filter.kind);
    return counted.reduce((added, one) => added + one[state], 0);
  }

  /** @param {(typeof STATES)[number]} state */
  function tab(state) {
    if (state === 'retrying' && !hasQueues) return nothing;
    const sum = countOf(state);
    const isChosen = filter.message_id === undefined && filter.state.split('_or_').includes(state);
    const choose = () => change({ state, message_id: undefined });
    return html`
      <button type="button" class="tab line small firm" data-state=${state} aria-pressed=${isChosen} @click=${choose}>
        <span>${text(`balance.${state}`)}</span>
        <span class="tab-count">${sum === undefined ? '' : formats.number(sum)}</span>
      </button>
    `;
  }

  /** @param {'source' | 'kind' | 'reason'} field @param {string} label @param {readonly string[]} values */
  const choice = (field, label, values, nameOf = (/** @type {string} */ value) => value) => html`
    <label class="field stack note firm" data-field=${field}>
      ${label}
      <select @change=${withValue((value) => change({ [field]: value }))}>
        ${[...new Set(['', ...values, filter[field] ?? ''])].map((value) => {
          const isChosen = value === (filter[field] ?? '');
          return html`<option value=${value} .selected=${isChosen}>${nameOf(value) || text('filter.any')}</option>`;
        })}
      </select>
    </label>
  `;

  /** @param {'died_from' | 'died_before'} field @param {string} label */
  function time(field, label) {
    const set = withValue((value) => change({ [field]: isoOf(value) }, value !== '' && filter[field] !== undefined));
    // A partly typed time reads as ''. The `live()` directive keeps Lit from writing '' back, which would clear the field.
    return html`
      <label class="field stack note firm">
        ${label}
        <input type="datetime-local" .value=${live(localOf(filter[field]))} @change=${set} />
      </label>
    `;
  }

  /** @param {string} name */
  function withCount(name) {
    const { state } = filter;
    const n = state === 'dead' || state === 'discarded' ? kinds.find(({ kind }) => kind === name)?.[state] : undefined;
    return n === undefined ? name : `${name} (${formats.number(n)})`;
  }

  /** The queue is the subject of its page, so it is not a filter that a user can remove there. */
  const removable = () => describe(filter).filter(({ field }) => field !== 'queue');

  const tabs = () =>
    html`<div class="tabs line" role="group" aria-label=${text('filter.states')}>${STATES.map(tab)}</div>`;

  function togglePeriod() {
    isPeriodOpen = !isPeriodOpen;
    page.draw();
  }

  function allChips() {
    const set = removable();
    if (set.length === 0) return nothing;
    const chips = set.map(({ said, removal }) => {
      const label = text('filter.without', { what: said });
      const remove = () => without(removal);
      return html`
        <button type="button" class="pill chip" data-tone="info" title=${label} aria-label=${label} @click=${remove}>
          <bdi>${said}</bdi>${icon('close')}
        </button>
      `;
    });
    const clear = () => without(Object.fromEntries(set.map(({ field }) => [field, undefined])));
    return html`
      <div class="cluster small" id="filter-chips">
        ${chips} ${set.length > 1 ? button(text('filter.clear'), clear, 'link') : nothing}
      </div>
    `;
  }

  return {
    current: () => filter,
    change,
    order: () => order,
    turnAround: () => goTo(filter, order ? undefined : 'oldest'),
    isSet: () => removable().length > 0,
    tabs,
    /** @param {DeskFilter} of */
    inWords: (of) => describe(of).map(({ said }) => said),
    causes,
    /** @param {LetterSummary} summary */
    onSummary: (summary) => void ({ sources, kinds } = summary),
    /** @param {LetterCounts | undefined} answer */
    onCounts: (answer) => void (counts = answer),
    view() {
      const sourceNames = sources.map(({ source }) => source);
      const kindNames = kinds.map(({ kind }) => kind);
      const isOfQueue = filter.queue !== undefined;
      const isOfJobs = has('jobs') && !isOfQueue;
      const times = [time('died_from', text('filter.died-from')), time('died_before', text('filter.died-before'))];
      const period = html`
        <button type="button" class="button" aria-expanded=${isPeriodOpen} @click=${togglePeriod}>
          ${icon('waiting')}${text('filter.period')}
        </button>
        ${isPeriodOpen ? times : nothing}
      `;
      const onKey = (/** @type {KeyboardEvent} */ { key }) => key === 'Escape' && search('');
      return html`
        <search class="stack" aria-label=${text('filter.title')}>
          ${isOfQueue ? nothing : tabs()}
          <div class="filter-fields">
            <div class="search wide">
              ${icon('search')}
              <input
                type="search"
                id="letter-search"
                maxlength="256"
                autocomplete="off"
                spellcheck="false"
                aria-label=${text('filter.search')}
                placeholder=${text('filter.search.hint')}
                .value=${words}
                @input=${withValue((value) => search(value, PAUSE))}
                @keydown=${onKey}
              />
            </div>
            ${isOfJobs ? choice('kind', text('filter.kind'), kindNames, withCount) : nothing}
            ${!isOfQueue && (has('sources') || sources.length > 1) ? choice('source', text('message.source'), sourceNames, page.text.source) : nothing}
            ${isOfJobs ? choice('reason', text('filter.reason'), REASONS, (reason) => known(`reason.${reason}`, reason)) : nothing}
            <label class="field stack note firm">
              <span class=${isOfQueue ? 'unseen' : nothing}>${text('filter.where')}</span>
              <input
                id="letter-where"
                maxlength="2000"
                autocomplete="off"
                autocapitalize="off"
                spellcheck="false"
                enterkeyhint="search"
                placeholder=${isOfQueue ? text('filter.where.hint') : 'body.currency=CHF'}
                @keydown=${addCondition}
              />
            </label>
            ${isOfQueue ? period : times}
          </div>
          ${allChips()}
        </search>
      `;
    },
  };
}
/** @typedef {ReturnType<typeof createFilter>} FilterForm */
