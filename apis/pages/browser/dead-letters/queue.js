import { html, nothing } from 'lit-html';
import { has } from '../text/project.js';
import { onDemand } from '../view/dialog.js';
import { panel } from '../view/html.js';
import { ask } from '../view/request.js';
import { operatorButton } from './components.js';
import { pollWithNotice } from './main-poll.js';

/** @import { Desk } from './components.js' */
/** @import { LetterSummary } from './filter.js' */

/**
 * Polls the dead letter counts. The same requests drive the connection indicator.
 * @param {Desk} page
 * @param {(summary: LetterSummary, hasChanged: boolean) => void} onAnswer `hasChanged` means that the lists need a reload
 * @param {() => boolean} isBrokerDown
 */
export function startQueue(page, onAnswer, isBrokerDown) {
  const { text, count } = page.text;
  /** @type {LetterSummary | undefined} */
  let summary;

  const poll = pollWithNotice(page, {
    read: async (signal) => /** @type {LetterSummary} */ (await ask('/v0/dead-letters/summary', {}, signal)),
    logIn: text('login.to-read'),
    isBrokerDown,
    onAnswer(answer, wasAway) {
      const hasChanged = summary !== undefined && JSON.stringify(summary.sources) !== JSON.stringify(answer.sources);
      summary = answer;
      onAnswer(answer, wasAway || hasChanged);
    },
  });

  const showAudit = onDemand(page, async () => (await import('./audit.js')).showAudit);
  const start = () => page.startOperation('/v0/dead-letters/rebuild');
  const rebuild = () => void page.attempt('rebuild', start, (why) => text('command-failed', { why }));

  function holds() {
    if (summary === undefined) return '';
    if (summary.queue === null) return text('queue.unknown');
    const copies = summary.queue - summary.sources.reduce((sum, { dead }) => sum + dead, 0);
    return `${count('queue.holds', summary.queue)} ${copies > 0 ? count('queue.copies', copies) : ''}`;
  }

  /** @param {'queue' | 'audit'} id @param {unknown} content */
  const aside = (id, content) =>
    panel(
      id,
      text(`${id}.title`),
      {},
      html`<div class="surface entry small">
        <p class="quiet">${text(`${id}.lead`)}</p>
        ${content}
      </div>`,
    );

  return {
    load: poll.now,
    view() {
      const button = operatorButton(page, 'rebuild', rebuild, { className: 'is-small', isDirect: true });
      const hasQueue = has('broker') && has('jobs') && summary?.broker !== false;
      return hasQueue && !page.session.isMember() ? aside('queue', [html`<p>${holds()}</p>`, button]) : nothing;
    },
    audit: () =>
      aside(
        'audit',
        html`<button type="button" class="button is-small" aria-haspopup="dialog" @click=${() => showAudit(page)}>
          ${text('show')}
        </button>`,
      ),
  };
}
