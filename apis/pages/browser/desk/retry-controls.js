// The buttons that pause, stop and resume the retries of a queue, and the note that they are paused.
import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { operatorButton } from '../dead-letters/components.js';
import { field, openForm } from '../view/forms.js';
import { foreignText } from '../view/html.js';
import { post } from '../view/request.js';

/** @import { Queue } from '../../../web/desk/queue-schema.ts' */
/** @import { Desk } from '../dead-letters/components.js' */
/** @import { QueuePage } from './figures.js' */
/** @typedef {'pause' | 'stop' | 'resume'} Change */

/** @type {Record<Queue['retry_state'], Change[]>} */
const CHANGES = { on: ['pause', 'stop'], off: [], paused: ['resume', 'stop'], stopped: ['resume'] };

/** Says who has paused or stopped the retries. @param {Pick<QueuePage, 'text' | 'formats'>} page @param {Queue} queue */
export function controlNote({ text: { text }, formats }, { retry_state: state, retry_control: control }) {
  if (!control) return nothing;
  const { actor, since, comment } = control;
  const said = text(state === 'paused' ? 'retries.paused' : 'retries.stopped', {
    actor,
    time: formats.dateTime(since),
  });
  return foreignText(comment ? `${said} “${comment}”` : said);
}

/** @param {Desk & QueuePage} page @param {Queue} queue @param {() => void} onChanged */
export function retryControls(page, queue, onChanged) {
  const { text, count } = page.text;

  /** @param {Change} change */
  const ask = (change) =>
    openForm(page, {
      title: text(`retries.${change}`),
      className: 'is-narrow',
      first: '[name=comment]',
      view: () => html`
        <p class="firm clamp">${foreignText(queue.queue)}</p>
        <p>${count(`retries.${change}.lead`, queue.retrying)}</p>
        ${field('comment', text('retries.comment'), { maxlength: 1000, autocomplete: 'off' })}
      `,
      submit: () =>
        html`<button type="submit" class="button ${change === 'stop' ? 'is-danger' : 'is-primary'}">
          ${text(`retries.${change}`)}
        </button>`,
      async send({ comment = '' }) {
        const command = { queue: queue.queue, ...(comment.trim() && { comment: comment.trim() }) };
        await page.withLogin(() => post(`/v0/retries/${change}`, command));
        page.announce(text(`retries.${change}.done`));
        onChanged();
      },
    });

  const disabledReason = page.session.isOperatorOf(queue.teams) ? undefined : text('retries.viewer');
  const buttons = repeat(
    CHANGES[queue.retry_state],
    (change) => change,
    (change) =>
      operatorButton(page, change, () => ask(change), {
        className: 'is-small',
        label: text(`retries.${change}`),
        disabledReason,
      }),
  );
  return html`<div class="cluster" id="retry-controls">${buttons}</div>`;
}
