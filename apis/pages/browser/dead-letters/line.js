// The desk's UI for blocked and held groups. Lazy-loaded when a lane uses the scheduler.
import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { behindButton, releaseButton } from '../message/actions.js';
import { groupKey, schedulerText } from '../message/standing.js';
import { letterLink, messageLink } from '../view/hash-link.js';
import { foreignText, panel, stateOf, wideButton } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask } from '../view/request.js';
import { reloads } from './commands.js';
import { commandButtons, EVERY, openTable, whyStale } from './components.js';

/** @import { Desk } from './components.js' */
/** @import { Lane } from '../kind/lanes.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/scheduler/groups.ts').BlockedGroupPage>} BlockedGroupPage */
/** @typedef {import('typebox').Static<typeof import('../../../web/scheduler/groups.ts').HeldGroupPage>} HeldGroupPage */

const { text, count } = schedulerText;
/** The maximum number of groups shown in a panel. The full list opens in a dialog. */
const SHOWN = 5;

/** @param {Desk} page @param {() => readonly Lane[]} lanes */
export function createGroupPanels(page, lanes) {
  const { formats } = page;
  const sumOf = (/** @type {'blocked_groups' | 'held_groups'} */ field) =>
    lanes().reduce((sum, { line }) => sum + (line?.[field] ?? 0), 0);
  const timeOf = (/** @type {string} */ at) => html`<time datetime=${at}>${formats.dateTime(at)}</time>`;

  /** @param {BlockedGroupPage['groups'][number]} group */
  const letterOf = ({ dead_letter: { message_id: id, title, kind } }) =>
    html`<a href=${letterLink.hashOf(id)}>${foreignText(title ?? kind)}</a>`;

  /** @param {HeldGroupPage['groups'][number]} group */
  const whyHeld = ({ service, until }) =>
    foreignText(
      `${service === null ? '' : text('line.service', { service })} ${text('held.until', { time: formats.dateTime(until) })}`,
    );

  /**
   * A panel that lists the oldest blocked or held groups. While there are none, it is hidden and does not poll.
   * @template {{ lane: string, group: string | null, since: string, waiting: number }} Group
   * @param {'blocked' | 'held'} sort
   * @param {{ keyOf: (group: Group) => unknown, details: (group: Group) => unknown, column: string, cell: (group: Group) => unknown }} how
   *   `column` and `cell` define an extra column for the "Show all" dialog
   */
  function groupPanel(sort, { keyOf, details, column, cell }) {
    /** @typedef {{ groups: Group[], next: string | null }} Answer */
    const path = `/v0/${sort}-groups`;
    /** @type {Answer | undefined} */
    let answer;
    let isOn = false;
    const poll = createPoll(page, {
      read: async (signal) => /** @type {Answer} */ (await ask(path, { limit: String(SHOWN) }, signal)),
      every: () => EVERY,
      onAnswer: (next) => (answer = next),
    });
    const reload = () => isOn && poll.now();
    page.session.onChange(reload);
    reloads.add(reload);
    const showAll = () =>
      openTable(page, {
        title: text(`${sort}.title`),
        lead: text(`${sort}.lead`),
        columns: [text('line.group'), text('line.lane'), text('line.since'), text('line.waiting'), column],
        path,
        itemsOf: (/** @type {Answer} */ { groups }) => groups,
        cells: (one) => [
          groupKey(one.group, 'clamp'),
          foreignText(one.lane),
          timeOf(one.since),
          formats.number(one.waiting),
          cell(one),
        ],
        said: (n) => count('line.groups', n),
      });
    const row = (/** @type {Group} */ one) =>
      html`<li class="entry">
        <h3>${groupKey(one.group)}</h3>
        <p class="note">${foreignText(text('line.summary', { lane: one.lane, time: formats.dateTime(one.since) }))}</p>
        ${details(one)}
      </li>`;

    return () => {
      const all = sumOf(`${sort}_groups`);
      if (isOn !== all > 0) {
        isOn = all > 0;
        answer = undefined;
        (isOn ? poll.now : poll.stop)();
      }
      const failure = whyStale(page, poll);
      if (!isOn || (!answer?.groups.length && failure === '')) return nothing;
      const head = html`<p class="note">${count('line.groups', all)}. ${text(`${sort}.lead`)}</p>`;
      return panel(
        sort,
        text(`${sort}.title`),
        { isStale: failure !== '', head },
        html`
          <ul class="list">
            ${repeat(answer?.groups ?? [], keyOf, row)}
          </ul>
          ${answer?.next ? wideButton(text('line.all'), showAll) : nothing} ${stateOf(`${sort}-state`, failure)}
        `,
      );
    };
  }

  const blocked = groupPanel('blocked', {
    keyOf: (/** @type {BlockedGroupPage['groups'][number]} */ one) => one.dead_letter.message_id,
    details(one) {
      const { message_id: id, error_message: error, title, kind } = one.dead_letter;
      const command = { selection: { message_ids: [id] }, scope: page.text.text('scope.this') };
      return html`
        <p class="small">${text('blocked.letter')}: ${letterOf(one)}</p>
        <p class="small clamp">${foreignText(error.slice(0, 400))}</p>
        <div class="cluster small">
          ${behindButton(page, id, one.waiting)}
          <div class="line to-end">
            ${commandButtons(page, 'dead', command, { className: 'is-small', of: title ?? kind })}
          </div>
        </div>
      `;
    },
    column: text('blocked.letter'),
    cell: letterOf,
  });
  const held = groupPanel('held', {
    keyOf: (/** @type {HeldGroupPage['groups'][number]} */ one) => one.message_id,
    details: (one) =>
      html`<p class="small">${count('line.messages', one.waiting)} · ${whyHeld(one)}</p>
        <p>${releaseButton(page, one.message_id, one.group)}</p>`,
    column: text('held.why'),
    cell: (one) => html`<a href=${messageLink.hashOf(one.message_id)}>${whyHeld(one)}</a>`,
  });

  return () => [blocked(), held()];
}
