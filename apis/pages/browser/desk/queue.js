import { html } from 'lit-html';
import { has } from '../text/project.js';
import { onDemand } from '../view/dialog.js';
import { panel } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask } from '../view/request.js';
import { EVERY, hideConnection, operatorButton, showConnection, whyStale } from './components.js';

/** @import { Desk } from './components.js' */
/** @import { LetterSummary } from './filter.js' */

/**
 * Polls the dead letter counts. The same requests drive the connection indicator.
 * @param {Desk} page
 * @param {(summary: LetterSummary, hasChanged: boolean) => void} onAnswer `hasChanged` means that the lists need a reload
 */
export function startQueue(page, onAnswer) {
  const { notices, session } = page;
  const { text, count } = page.text;
  /** @type {LetterSummary | undefined} */
  let summary;
  let isAway = false;

  const poll = createPoll(page, {
    read: async (signal) => /** @type {LetterSummary} */ (await ask('/v0/dead-letters/summary', {}, signal)),
    every: () => EVERY,
    onAnswer(answer) {
      const hasChanged = summary !== undefined && JSON.stringify(summary.sources) !== JSON.stringify(answer.sources);
      summary = answer;
      page.clock.saw(answer.as_of);
      notices.hide('away');
      showConnection('live', text('connection.live'));
      onAnswer(answer, isAway || hasChanged);
      isAway = false;
    },
    onFailure(status) {
      isAway = true;
      if (status === 401) {
        hideConnection();
        if (session.current()) session.forget();
        const action = { text: text('login.submit'), run: () => void page.askLogin() };
        notices.show('away', { tone: 'info', text: text('login.to-read'), action });
      } else {
        showConnection('waiting', text('desk.stale'));
        const action = { text: text('connection.try'), run: poll.now };
        notices.show('away', { tone: 'bad', text: whyStale(page, poll), action });
      }
    },
  });

  // The next response may take a while, and what went wrong before the login no longer applies.
  session.onChange((how) => {
    if (how !== 'in' || !isAway) return;
    notices.hide('away');
    showConnection('connecting', text('connection.connecting'));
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
      const audit = html`
        <button type="button" class="button is-small" aria-haspopup="dialog" @click=${() => showAudit(page)}>
          ${text('show')}
        </button>
      `;
      if (!has('broker') || summary?.broker === false) return aside('audit', audit);
      return [aside('queue', [html`<p>${holds()}</p>`, button]), aside('audit', audit)];
    },
  };
}
