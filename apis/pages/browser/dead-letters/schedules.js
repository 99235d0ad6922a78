// The schedules that the application has created. Lazy-loaded when there are any.
import { html, nothing } from 'lit-html';
import { directButton, sendChange } from '../message/actions.js';
import { chooseLocale, createText } from '../text/language.js';
import { scheduleTexts } from '../text/schedule-texts.js';
import { openForm } from '../view/forms.js';
import { messageLink } from '../view/hash-link.js';
import { foreignText, icon, panel, stateOf } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask } from '../view/request.js';
import { reloads } from './commands.js';
import { openTable, operatorButton, whyStale } from './components.js';

/** @import { Desk } from './components.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/scheduler/keyed-schedules.ts').KeyedSchedulePage>} Answer */

const { text, count, known } = createText(scheduleTexts, chooseLocale(navigator.languages));
const PATH = '/v0/keyed-schedules';
/** In milliseconds. Each answer counts all schedules. */
const EVERY = 15_000;

/** @param {Desk} page */
export function createSchedulePanel(page) {
  /** @type {Answer['kinds']} */
  let kinds = [];
  const poll = createPoll(page, {
    read: async (signal) => /** @type {Answer} */ (await ask(PATH, { limit: '1' }, signal)),
    every: () => EVERY,
    onAnswer: (answer) => (kinds = answer.kinds),
  });
  page.session.onChange(poll.now);
  reloads.add(poll.now);
  poll.now();

  const timeOf = (/** @type {string} */ at) => html`<time datetime=${at}>${page.formats.dateTime(at)}</time>`;

  /** @param {Answer['schedules'][number]} schedule @param {() => unknown} reload */
  function cells({ id, key, data, last_at: last, last_message_id: lastId, ...one }, reload) {
    const name = key ?? text('schedules.key.hidden');
    const send = (/** @type {'run' | 'remove'} */ change) =>
      sendChange(page, `${PATH}/${id}/${change}`, text(`schedules.done.${change}`)).finally(reload);
    const remove = () =>
      openForm(page, {
        title: text('schedules.remove.title'),
        className: 'is-narrow',
        first: '.dialog-foot button',
        cancel: page.text.text('operation.cancel.keep'),
        view: () =>
          html`<p class="firm clamp">${foreignText(name)}</p>
            <p>${text('schedules.remove.lead')}</p>`,
        submit: () => html`<button type="submit" class="button is-danger">${text('schedules.remove')}</button>`,
        send: () => send('remove'),
      });
    return [
      foreignText(name, 'clamp'),
      foreignText(data ?? '', 'clamp'),
      foreignText(`${one.cron} ${one.time_zone}`),
      timeOf(one.next_at),
      last && lastId
        ? html`<a href=${messageLink.hashOf(lastId)}>${timeOf(last)}</a>${known(`schedules.${one.last_state}`, '')}`
        : '',
      html`<div class="cluster" .style=${'white-space: nowrap'}>
        ${directButton(page, text('schedules.run'), name, () => send('run'))}
        ${operatorButton(page, 'discard', remove, { className: 'is-small', of: name, label: text('schedules.remove') })}
      </div>`,
    ];
  }

  /** @param {string} kind */
  function show(kind) {
    /** @type {Record<string, string>} */
    const query = { kind };
    /** @param {Event & { currentTarget: HTMLInputElement }} event */
    function find({ currentTarget: { value } }) {
      if (value === '') delete query.key;
      else query.key = value;
      void list.load({ isOther: true });
    }
    const label = text('schedules.search');
    const columns = /** @type {const} */ (['key', 'data', 'times', 'next', 'last', 'actions']);
    /** @type {{ load: (how?: { isOther: boolean }) => Promise<void> }} */
    const list = openTable(page, {
      title: text('schedules.of', { kind }),
      lead: html`<span class="search" .style=${'display: block'}
        >${icon('search')}<input type="search" maxlength="255" aria-label=${label} placeholder=${label} @change=${find}
      /></span>`,
      columns: columns.map((name) => text(`schedules.${name}`)),
      path: PATH,
      query,
      itemsOf: (/** @type {Answer} */ { schedules }) => schedules,
      cells: (schedule) => cells(schedule, () => list.load()),
      said: (n) => count('schedules.count', n),
    });
  }

  const row = (/** @type {Answer['kinds'][number]} */ { kind, count: n, is_gone: isGone }) =>
    html`<li class="entry">
      <h3>${foreignText(kind)}</h3>
      <button type="button" class="link" aria-haspopup="dialog" @click=${() => show(kind)}>
        ${count('schedules.count', n)}<span class="unseen"> ${kind}</span>
      </button>
      ${isGone ? html`<p class="note">${text('schedules.gone')}</p>` : nothing}
    </li>`;

  return () => {
    const failure = whyStale(page, poll);
    const list = html`<ul class="list">
        ${kinds.map(row)}
      </ul>
      ${stateOf('schedules-state', failure)}`;
    return panel('schedules', text('schedules.title'), { isStale: failure !== '' }, list);
  };
}
