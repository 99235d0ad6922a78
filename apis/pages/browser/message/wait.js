import { html, nothing } from 'lit-html';
import { messageLink, shortId } from '../view/hash-link.js';
import { foreignText } from '../view/html.js';
import { schedulerText } from './standing.js';
import { hint } from './timeline.js';

/** @import { Desk, Details } from '../dead-letters/components.js' */
/** @import { OpenWait } from '../../../web/messages/wait.ts' */
/** @typedef {Omit<OpenWait['messages'][number], 'key' | 'has_ended'> & { key?: string | null }} Linked */

const { text, count } = schedulerText;

/** Says what a message waits for, or that a dead letter holds a wait. @param {Desk} page @param {Details} message */
export function waitNote({ formats }, { state, wait, waiters }) {
  if (state === 'dead' && waiters?.some((one) => one.is_held)) return hint(text('wait.holding'));
  if (!wait) return nothing;
  const { step, total, blocking } = wait;
  const values = { step, time: formats.dateTime(wait.deadline), ended: formats.number(wait.ended) };
  return html`<div class="standing well entry small" data-tone=${blocking > 0 ? 'warn' : 'info'}>
    <p class="firm">${foreignText(total > 0 ? count('wait.for', total, values) : text('wait.sleeps', values))}</p>
    ${total > 0 ? html`<p>${count('wait.ended', total, values)}</p>` : nothing}
    ${blocking > 0 ? html`<p>${count('wait.blocked', blocking)}</p>` : nothing}
  </div>`;
}

/** Links to the messages that this one waits for, and to those that wait for it. @param {Desk} page @param {Details} message */
export function waitLinks(page, { wait, waiters = [], more_waiters: hasMoreWaiters }) {
  /** @param {Linked} linked */
  function entry({ message_id: id, kind, title, state, key }) {
    const name = html`${foreignText(kind ?? '')} <code>${shortId(id)}</code>`;
    const said = state === 'unknown' ? text('wait.not-arrived') : page.text.text(`message.state.${state}`);
    const facts = [said, key && text('wait.key', { key }), title !== kind && title?.slice(0, 120)];
    return html`<li>
      ${state === 'unknown' ? name : html`<a class="link" href=${messageLink.hashOf(id)}>${name}</a>`}
      ${foreignText(facts.filter(Boolean).join(' · '), 'note')}
    </li>`;
  }
  /** @param {string} title @param {Linked[]} list @param {boolean} [hasMore] */
  const section = (title, list, hasMore) =>
    list.length === 0
      ? nothing
      : html`<h3>${title} ${hasMore ? count('wait.first', list.length) : ''}</h3>
          <ol class="small">
            ${list.map(entry)}
          </ol>`;
  return [
    wait && section(text('wait.awaited'), wait.messages, wait.total > wait.messages.length),
    section(text('wait.waiters'), waiters, hasMoreWaiters),
  ];
}
