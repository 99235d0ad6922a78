import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { openForm } from '../view/forms.js';
import { bones, foreignText, icon, panel, stateOf, wideButton } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask, post } from '../view/request.js';
import { bar, EVERY, legendEntry, openTable, operatorButton, SYMBOLS, whyStale } from './components.js';
import { selectionInWords } from './recorded-selection.js';

/** @import { Desk } from './components.js' */
/** @import { FilterForm } from './filter.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/dead-letters/operation-view.ts').Operation>} Operation */
/** @typedef {import('typebox').Static<typeof import('../../../web/dead-letters/operations.ts').OperationPage>} OperationPage */
/** @typedef {import('typebox').Static<typeof import('../../../web/dead-letters/operations.ts').OperationMessagePage>} OperationMessagePage */
/** @typedef {'pause' | 'resume' | 'cancel'} Control */

/** How many operations to show initially, to add per click on "More", and to fetch per request, respectively. */
const FEW = 8;
const MORE = 50;
const MAX_AT_ONCE = 200;
/** How long the notice about a new operation is shown, in milliseconds. */
const NOTICE_DURATION = 12_000;

/** @typedef {'dead_again' | 'not_sent' | 'unknown' | 'erased'} AtDesk */
/** @param {string} name @returns {name is AtDesk} */
const isAtDesk = (name) => ['dead_again', 'not_sent', 'unknown', 'erased'].includes(name);

/** The API's `dead_again` includes the other counts. @param {Pick<Operation['messages'], AtDesk>} counts */
const partsAtDesk = ({ dead_again, not_sent = 0, unknown = 0, erased = 0 }) =>
  /** @type {const} */ ([
    { name: 'dead_again', count: dead_again - not_sent - unknown - erased },
    { name: 'not_sent', count: not_sent },
    { name: 'unknown', count: unknown },
    { name: 'erased', count: erased },
  ]);

/** Returns the controls available in the operation's current state. @param {Operation} operation @returns {Control[]} */
export function controlsOf({ state, waits_for: waitsFor }) {
  // Its letters have been handed to the consumers, but still wait for another program's queue.
  if (state === 'done' && waitsFor) return ['cancel'];
  if (state === 'cancelled' || state === 'done') return [];
  return [state === 'running' ? 'pause' : 'resume', 'cancel'];
}

/**
 * Splits an operation's messages into progress bar segments. `on_the_way` counts published messages with no outcome yet.
 * `marked` counts messages that need no further processing, such as discarded or restored ones.
 * @param {Operation} operation
 */
export function progressOf(operation) {
  const { total, waiting, sent, stored, dead_again, not_corrected = 0, skipped } = operation.messages;
  const isSent = operation.kind === 'redrive' || operation.kind === 'edit';
  const parts = /** @type {const} */ ([
    { name: 'stored', count: stored },
    ...partsAtDesk(operation.messages),
    { name: 'on_the_way', count: isSent ? Math.max(0, sent - stored - dead_again) : 0 },
    { name: 'marked', count: isSent ? 0 : sent },
    { name: 'not_corrected', count: not_corrected },
    { name: 'skipped', count: skipped },
    { name: operation.state === 'cancelled' ? 'left' : 'waiting', count: waiting },
  ]);
  return { parts, share: total === 0 ? 1 : Math.min(1, (total - waiting) / total) };
}

/**
 * Explains why an operation is waiting or was stopped by its canary, or returns ''. Error messages are not translated.
 * @param {Pick<Desk, 'text' | 'formats'>} page @param {Operation} operation
 */
export function whyItStands({ text: { text, count }, formats }, operation) {
  const { waits_for: why, stopped_by: stopped, canary } = operation;
  if (why !== null) return text(operation.waits_for_queue ? 'operation.waits-for-queue' : 'operation.waits', { why });
  if (stopped === null) return '';
  const { sent, dead_again: dead, not_sent = 0, unknown = 0, error } = stopped;
  const isMixed = not_sent + unknown > 0;
  const said = count(isMixed ? 'operation.dead-again' : 'operation.died-again', sent, {
    dead: formats.number(dead),
    sent: formats.number(sent),
    share: formats.percent(dead / sent),
    most: formats.percent(canary?.max_dead_share ?? 0),
  });
  const outcomes = partsAtDesk(stopped).flatMap(({ name, count: n }) =>
    isMixed && n > 0 ? `${text(`progress.${name}`)}: ${formats.number(n)}` : [],
  );
  return [said, ...outcomes, ...(error === null ? [] : [text('operation.most-often', { error })])].join('; ');
}

/** @param {Desk} page @param {FilterForm} filter has the chosen kind and the names of causes */
export function createOperations(page, filter) {
  const { formats, notices } = page;
  const { text, count } = page.text;
  /** The unfinished ones come first, and then the newest. @type {readonly Operation[]} */
  let operations = [];
  let limit = FEW;
  let hasMore = false;

  /** Announces a state change to screen readers. Count updates are not announced. @param {Operation} operation */
  function onState(operation) {
    const { id, kind, state } = operation;
    const reason = whyItStands(page, operation);
    page.announce(`${text(`operation.${kind}`)}: ${text(`operation.state.${state}`)}. ${reason}`);
    const said = text('operation.stopped.notice', { reason });
    if (state !== 'running' && state !== 'done') notices.hide('started');
    if (state === 'stopped') notices.show(`stopped-${id}`, { tone: 'warn', text: said, canDismiss: true });
    else notices.hide(`stopped-${id}`);
  }

  /** @param {number} most @param {AbortSignal} signal @param {'true'} [unfinished] */
  async function readNewest(most, signal, unfinished) {
    const { kind, queue, queues } = filter.current();
    /** @type {OperationPage} */
    const all = { operations: [], next: null };
    do {
      const atOnce = Math.min(MAX_AT_ONCE, most - all.operations.length);
      const query = { limit: String(atOnce), after: all.next ?? undefined, kind, queue, queues, unfinished };
      const page = /** @type {OperationPage} */ (await ask('/v0/operations', query, signal));
      all.operations.push(...page.operations);
      all.next = page.next;
    } while (all.next !== null && all.operations.length < most);
    return all;
  }

  const poll = createPoll(page, {
    async read(signal) {
      const { operations: newest, next } = await readNewest(limit, signal);
      const unfinished = next === null ? [] : (await readNewest(MAX_AT_ONCE, signal, 'true')).operations;
      const all = [...new Map([...newest, ...unfinished].map((one) => [one.id, one])).values()];
      return { operations: all.sort((a, b) => Number(a.finished_at !== null) - Number(b.finished_at !== null)), next };
    },
    every: () => EVERY,
    onAnswer(answer) {
      const before = new Map(operations.map(({ id, state }) => [id, state]));
      operations = answer.operations;
      hasMore = answer.next !== null;
      for (const operation of operations)
        if ((before.get(operation.id) ?? operation.state) !== operation.state) onState(operation);
    },
  });

  function showMore() {
    limit += MORE;
    poll.now();
  }

  /** @param {Operation} operation @param {Control} what */
  async function control({ id }, what) {
    const send = () => page.withLogin(() => post(`/v0/operations/${id}/${what}`));
    await page.attempt(`control-${id}`, send, (why) => text('operation.failed', { why }));
    poll.now();
  }

  /** Asks for confirmation, because canceling cannot be undone. @param {Operation} operation */
  const confirmCancel = (operation) =>
    openForm(page, {
      title: text('operation.cancel.title'),
      className: 'is-narrow',
      first: '.dialog-foot button',
      cancel: text('operation.cancel.keep'),
      view: () => html`<p>${count('operation.cancel.lead', operation.messages.waiting)}</p>`,
      submit: () => html`
        <button type="submit" class="button is-danger">${icon('close')}${text('operation.cancel.submit')}</button>
      `,
      send: () => void control(operation, 'cancel'),
    });

  /** @param {Operation} operation */
  function inWords({ filter: of, queues, to, messages, ...operation }) {
    const cause = operation.cause ?? filter.causes.get(of?.cause_key ?? '');
    const ofLetters = queues.length > 1 ? queues.filter((queue) => queue !== to) : queues;
    const labels = selectionInWords(page, { filter: of, queues: ofLetters, cause });
    if (of === null) return [...labels, count('recorded.by-id', messages.total)];
    return Object.keys(of).length > 0 ? labels : [text('scope.every'), ...labels];
  }

  /** Lists the operation's kinds, unless its filter already specifies a kind. @param {Operation} operation */
  function kindsOf({ kinds, filter: of, sends_back: isForeign }) {
    if (of?.kind || isForeign || kinds.length === 0) return '';
    return kinds.length > FEW
      ? count('operation.kinds', kinds.length)
      : html`${text('filter.kind')}: ${foreignText(kinds.join(', '))}`;
  }

  /** @param {Operation} operation */
  function reasonOf(operation) {
    const { state, canary, rate } = operation;
    const facts = [whyItStands(page, operation)];
    if (canary !== null && controlsOf(operation).length > 0) {
      const share = formats.percent(canary.max_dead_share);
      facts.push(text('operation.canary', { step: formats.number(canary.step), share }));
    }
    if (rate !== null && (state === 'running' || state === 'paused'))
      facts.push(text('operation.rate', { rate: formats.number(rate) }));
    return facts.filter((fact) => fact !== '').join(' · ');
  }

  /** @param {Operation} operation @param {AtDesk} state @param {string} n */
  function deadAgainLink(operation, state, n) {
    const label = `${n} ${text(`progress.${state}`)}: ${text('dead-again.show')}`;
    const show = () => showDeadAgain(page, operation, state);
    return html`
      <button type="button" class="link" aria-haspopup="dialog" aria-label=${label} title=${label} @click=${show}>
        ${n}
      </button>
    `;
  }

  /** @param {Operation} operation */
  function row(operation) {
    const { id, kind, state, actor, comment, started_at: startedAt, messages } = operation;
    const { parts, share } = progressOf(operation);
    const shown = parts.filter((part) => part.count > 0);
    const awaitsOutcomes = state === 'done' && shown.some(({ name }) => name === 'on_the_way');
    /** @param {typeof parts[number]} part */
    const entry = ({ name, count: n }) => {
      const number = formats.number(n);
      const value = isAtDesk(name) ? deadAgainLink(operation, name, number) : number;
      return legendEntry(
        name,
        text(name === 'stored' && operation.sends_back ? 'progress.sent-back' : `progress.${name}`),
        value,
      );
    };
    const controls = controlsOf(operation).map((what) => {
      const isDirect = what !== 'cancel';
      const run = () => void (isDirect ? control(operation, what) : confirmCancel(operation));
      return operatorButton(page, what, run, { className: 'is-small', isDirect });
    });
    return html`
      <li class="operation entry" data-state=${state}>
        <div class="line">
          <span data-tone="info">${icon(SYMBOLS[kind])}</span>
          <h3 id="operation-${id}">${text(`operation.${kind}`)}</h3>
          <span class="pill to-end">${text(`operation.state.${awaitsOutcomes ? 'sent' : state}`)}</span>
        </div>
        <p class="note">${foreignText(actor)} · <time datetime=${startedAt}>${formats.dateTime(startedAt)}</time></p>
        ${inWords(operation).map((label) => html`<p class="small">${foreignText(label, 'clamp')}</p>`)}
        ${operation.to ? html`<p class="small firm">${foreignText(text('operation.to', { queue: operation.to }))}</p>` : nothing}
        ${operation.changes && html`<p class="small firm">${foreignText(operation.changes.join(', ') || text('operation.from-file'))}</p>`}
        <p class="note">${kindsOf(operation)}</p>
        ${comment === null ? nothing : html`<p class="comment small">${foreignText(comment)}</p>`}
        <p class=${state === 'stopped' ? 'fault small firm' : 'note'}>${reasonOf(operation)}</p>
        ${operation.reasons?.map(({ fate, why, count: n }) => html`<p class="note">${text(`send.${fate}`)} (${formats.number(n)}): <span lang="en">${foreignText(why)}</span></p>`)}
        ${messages.handled_since ? html`<p class="note">${count('operation.handled-since', messages.handled_since)}</p>` : nothing}
        ${operation.repeated ? html`<p class="note">${count('operation.repeated', operation.repeated)}</p>` : nothing}
        ${operation.refusals?.map(({ why, count: n }) => html`<p class="note">${foreignText(text('letters.not-corrected', { why }))} (${formats.number(n)})</p>`)}
        <div role="progressbar" aria-labelledby="operation-${id}" aria-valuenow=${Math.round(share * 100)}>
          ${bar(parts)}
        </div>
        <dl class="legend">
          <div>
            <dt class="unseen">${text('operation.total')}</dt>
            <dd>${count('operation.messages', messages.total)}</dd>
          </div>
          ${repeat(shown, ({ name }) => name, entry)}
        </dl>
        ${controls.length === 0 ? nothing : html`<div class="operation-controls cluster">${controls}</div>`}
      </li>
    `;
  }

  return {
    load: poll.now,
    /** Shows an operation that was just started. @param {Operation} operation */
    onStarted(operation) {
      operations = [operation, ...operations.filter(({ id }) => id !== operation.id)];
      notices.show('started', {
        tone: 'info',
        text: count(`started.${operation.kind}`, operation.messages.total),
        action: { text: text('operations.title'), run: () => document.getElementById('operations')?.scrollIntoView() },
        canDismiss: true,
      });
      setTimeout(() => notices.hide('started'), NOTICE_DURATION);
      poll.now();
    },
    view() {
      const failure = whyStale(page, poll);
      const isBusy = poll.answeredAt === '' && failure === '';
      const { kind, queue, queues } = filter.current();
      const none = (queue ?? queues) ? 'operations.none-here' : 'operations.none';
      const said = isBusy || operations.length > 0 ? '' : text(kind ? 'operations.none-fit' : none);
      const head = kind && html`<p class="note">${foreignText(text('operations.of-kind', { kind }))}</p>`;
      return panel(
        'operations',
        text('operations.title'),
        { isBusy, isStale: failure !== '', head },
        html`
          <ul class="list">
            ${isBusy ? bones('bone', 1) : repeat(operations, ({ id }) => id, row)}
          </ul>
          ${stateOf('operations-state', failure || said)} ${hasMore ? wideButton(text('more'), showMore) : nothing}
        `,
      );
    },
  };
}

/** @param {Desk} page @param {Operation} operation @param {AtDesk} state */
function showDeadAgain(page, { id, kind }, state) {
  const { text, count } = page.text;
  const link = (/** @type {string} */ of) => html`
    <button type="button" class="link" aria-haspopup="dialog" @click=${() => page.openLetter(of)}>
      <code>${of}</code>
    </button>
  `;
  const operation = text(`operation.${kind}`);
  const hasDied = state === 'dead_again';
  openTable(page, {
    title: hasDied ? text('dead-again.title', { operation }) : `${operation}: ${text(`progress.${state}`)}`,
    columns: [text('message.id'), text(hasDied ? 'dead-again.died-of' : 'filter.reason')],
    path: `/v0/operations/${id}/messages`,
    query: { state },
    itemsOf: (/** @type {OperationMessagePage} */ { messages }) => messages,
    cells: ({ message_id: of, error_message: error, why = error }) => [
      link(of),
      foreignText(why.slice(0, 400), 'clamp'),
    ],
    said: (n, isAll) => count(isAll ? 'dead-again.all' : 'dead-again.part', n),
  });
}
