import { html, nothing } from 'lit-html';
import { createSchedulerText } from '../text/line-texts.js';
import { has } from '../text/project.js';
import { messageLink } from '../view/hash-link.js';
import { foreignText } from '../view/html.js';

/** @import { QueuePosition } from '../../../web/scheduler/queue-position.ts' */
/** @import { Page } from '../view/page.js' */

export const schedulerText = createSchedulerText();
const { text } = schedulerText;

/** Renders a group key, or a login hint if the key is hidden from this user. @param {string | null} key @param {string} [className] */
export const groupKey = (key, className) =>
  key === null ? html`<span class="quiet">${text('line.group.hidden')}</span>` : foreignText(key, className);

/**
 * Explains why a message is waiting in the scheduler, or that it blocks its group.
 * @param {Pick<Page, 'formats'>} page @param {{ next_attempt_at?: string | null }} message @param {QueuePosition} position
 * @param {unknown} [more]
 */
export function queuePositionNote({ formats }, { next_attempt_at: due }, position, more) {
  const { lane, group, status, behind, service } = position;
  const first = behind && messageLink.hashOf(behind);
  const isStuck = status === 'blocked' || status === 'blocking';
  return html`<div class="standing well entry small" data-tone=${isStuck ? 'warn' : 'info'} data-status=${status}>
    <p class="firm">
      ${text(`line.status.${status === 'retry' && !due ? 'ready' : status}`, { time: due ? formats.dateTime(due) : '' })}
      ${service === null ? nothing : foreignText(text('line.service', { service }))}
      ${first && html`<a href=${first}>${text('line.first')}</a>`}
    </p>
    <p ?hidden=${!has('jobs')}>
      ${text('line.lane')}: ${foreignText(lane)}
      ${group === '' ? nothing : html`· ${text('line.group')}: ${groupKey(group)}`}
    </p>
    ${more}
  </div>`;
}
