import { html, nothing } from 'lit-html';
import { reloads, withCommands } from '../dead-letters/commands.js';
import { letterTexts } from '../text/letter-texts.js';
import { openDialog } from '../view/dialog.js';
import { letterLink, openedMessage } from '../view/hash-link.js';
import { button } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask, RequestFailed } from '../view/request.js';
import { hint } from './timeline.js';
import { messageView } from './view.js';

/** @import { Desk, Details, LetterDetails } from '../dead-letters/components.js' */
/** @import { SessionPage } from '../view/session.js' */

/** Polling intervals in milliseconds: `SOON` while the message is being processed, and `LATER` otherwise. */
const SOON = 1_500;
const LATER = 10_000;
/** When the message may have changed, we poll faster for this many milliseconds. That is normally enough for a redrive or discard to take effect. */
const BEGINS_WITHIN = 20_000;

/** Reads as much of a message as this user may see. @param {Desk} page @param {AbortSignal} signal @returns {Promise<Details>} */
async function readMessage({ session }, signal) {
  const id = encodeURIComponent(openedMessage() ?? '');
  const query = { content: session.isViewer() ? 'true' : undefined };
  const message = /** @type {Details} */ (await ask(`/v0/messages/${id}`, query, signal));
  const mayHaveDied = message.state === 'dead' || message.state === 'discarded' || Boolean(message.position?.cycle);
  if (!mayHaveDied && !letterLink.named(location.hash)) return message;
  try {
    return { ...message, letter: /** @type {LetterDetails} */ (await ask(`/v0/dead-letters/${id}`, {}, signal)) };
  } catch (error) {
    if (error instanceof RequestFailed && [401, 403, 404].includes(error.status ?? 0)) return message;
    throw error;
  }
}

/**
 * A dialog that shows one message and keeps it up to date. The message ID is in the URL fragment, so users can share a link
 * to the dialog and close it with the back button.
 * @param {SessionPage | Desk} base
 */
export function createMessageDialog(base) {
  const page = 'openCommand' in base ? base : withCommands(base);
  page.addTexts(letterTexts);
  const { text } = page.text;
  /** @type {ReturnType<typeof openDialog> | undefined} */
  let dialog;
  /** @type {Details | undefined} */
  let details;
  /** Why there is nothing to show, or why the details may be out of date. */
  let failure = '';
  let isRefused = false;
  let busyUntil = 0;

  const poll = createPoll(page, {
    read: (signal) => readMessage(page, signal),
    every() {
      const { state, next_attempt_at: due } = details ?? {};
      const isDue = state === 'waiting' && (!due || Date.parse(due) - page.clock.now() < LATER);
      const isMoving =
        !details ||
        isDue ||
        details.job?.state === 'running' ||
        performance.now() < busyUntil ||
        details.history === 'unavailable' ||
        state === 'unsettled' ||
        details.timeline.some(({ record }) => record === 'not_yet');
      return isMoving ? SOON : LATER;
    },
    onAnswer(answer) {
      details = answer;
      failure = '';
    },
    onFailure(status = 0) {
      const why = poll.failure;
      let said = page.text.known(`message.refused.${status}`, text('failed', { why }));
      if (details) {
        said = text('stale', { time: page.formats.time(poll.answeredAt), why });
        if (status !== 401) said += ` ${text('stale.again')}`;
        if (said !== failure) page.announce(said);
      }
      failure = said;
      isRefused = status === 401;
      if (isRefused && page.session.current()) page.session.forget();
    },
  });

  function content() {
    if (details)
      return html`${failure === '' ? nothing : hint(failure, 'message-stale')} ${messageView(page, details)}`;
    const [label, run] = isRefused ? [text('login.submit'), () => page.askLogin()] : [text('message.again'), poll.now];
    return failure === ''
      ? html`<p class="unseen" role="status">${text('message.loading')}</p>
          <p class="bone bone-line"></p>
          <p class="bone bone-block"></p>`
      : html`<p role="status">${failure}</p>
          ${button(label, run)}`;
  }

  function onClose() {
    poll.stop();
    dialog = details = undefined;
    if (openedMessage() !== undefined) history.replaceState(history.state, '', location.pathname + location.search);
  }

  page.everySecond(() => {
    if (details?.state === 'waiting' || details?.job?.state === 'running') page.draw();
  });

  function followAddress() {
    details = undefined;
    failure = '';
    if (openedMessage() === undefined) {
      dialog?.close();
      return;
    }
    // The dialog that opens last is on top, so wait for an open login instead of covering it.
    const login = document.getElementById('login-dialog');
    if (login && !dialog) {
      login.addEventListener('close', followAddress);
      return;
    }
    const title = () => text(letterLink.named(location.hash) ? 'message.state.dead' : 'message.title');
    dialog ??= openDialog(page, { id: 'message-dialog', className: 'is-wide', title, view: content, onClose });
    poll.now();
  }

  /** Call this when the message may have changed: polls now, and frequently for a while. */
  function hurry() {
    busyUntil = performance.now() + BEGINS_WITHIN;
    if (dialog) poll.now();
  }

  reloads.add(hurry);
  page.session.onChange(hurry);
  window.addEventListener('hashchange', followAddress);
  followAddress();
  return { hurry };
}
