import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { byId, draw, foreignText, icon } from '../../../../../apis/pages/browser/view/html.js';
import { startSwitch } from '../../../../../apis/pages/browser/view/theme.js';
import { extension } from '../../../../../apis/pages/browser/live/extension.js';

/** @import { ServerFrame } from '../../../../../apis/pages/browser/live/state.js' */
/** @import { Storefront } from './search-box.js' */

/** How many messages we remember having announced on arrival. This avoids announcing them a second time when they are stored. */
const MAX_ARRIVALS = 200;

/** The minimum interval between screen reader announcements, in milliseconds. */
const ANNOUNCE_INTERVAL = 10_000;

/** A project may have its own kinds beside the orders. @param {{ kind?: string }} message */
const isOrder = ({ kind = 'order' }) => ['order', 'new-order', 'purchase'].includes(kind);

/** Shows notifications for new orders. Returns a feed listener. @param {Storefront} page */
export function startNotifications({ text: { text, count }, formats, drawings, refresh, announce, openMessage }) {
  const button = byId('notify-switch');
  let groups = createNotificationGroups();
  let isOn = true;
  let unsaid = 0;
  let saidAt = -Infinity;
  /** Message IDs, oldest first. @type {string[]} */
  let arrived = [];

  const keyOf = (/** @type {Notification} */ { id }) => id;
  /** @param {NewMessage} message */
  function amount(message) {
    const shown = extension.amountOf?.({ formats }, message);
    return shown ? html`<span>${shown}</span>` : nothing;
  }
  /** @param {Notification} notification */
  const toast = ({ count: messages, message }) =>
    html`<li data-outcome="succeeded">
      <button type="button" class="pill toast" @click=${() => message && openMessage(message.message_id)}>
        ${icon('succeeded')}
        <span class="firm">${messages === 1 ? text('notify.message') : count('notify.messages', messages)}</span>
        ${foreignText(message?.title ?? '', 'cut quiet')} ${messages === 1 && message ? amount(message) : nothing}
      </button>
    </li>`;

  drawings.add(() => {
    draw(byId('toasts'), repeat(groups.at(performance.now()), keyOf, toast));
    if (unsaid === 0 || performance.now() - saidAt < ANNOUNCE_INTERVAL) return;
    announce(count('notify.messages', unsaid));
    unsaid = 0;
    saidAt = performance.now();
  });

  startSwitch(button, 'notifications', { on: 'bell', off: 'bell-off' }, (wanted) => {
    isOn = wanted === 'on';
    button.ariaPressed = String(isOn);
    groups = createNotificationGroups();
    unsaid = 0;
    refresh();
  });

  /** @param {readonly NewMessage[]} messages the known ones @param {number} of their total number */
  function notify(messages, of) {
    if (!isOn || document.hidden) return;
    groups.add(messages, of, performance.now());
    unsaid += of;
  }

  return (/** @type {ServerFrame} */ frame) => {
    if (frame.type !== 'delta') return;
    const { attempts } = frame;
    const arrivals = frame.arrivals?.filter(isOrder) ?? [];
    arrived = [...arrived, ...arrivals.map(({ message_id: id }) => id)].slice(-MAX_ARRIVALS);
    notify(arrivals, arrivals.length);
    if (!attempts) return;
    const stored = attempts.list.filter(({ outcome }) => outcome === 'succeeded');
    const unannounced = stored.filter((event) => isOrder(event) && !arrived.includes(event.message_id));
    // The list is a sample. We only count the other successes if it suggests that they are orders, too.
    const unlisted = stored.length > 0 && stored.every(isOrder) ? attempts.outcomes.succeeded - stored.length : 0;
    notify(unannounced, unannounced.length + unlisted);
  };
}

/** How long a notification is shown, in milliseconds. */
const TOAST_DURATION = 5_000;
/** Above this limit, notifications are collapsed into a single count. */
const MAX = 3;

/** @typedef {{ message_id: string, title: string | null }} NewMessage */
/** @typedef {{ id: number, count: number, message: NewMessage | undefined, until: number }} Notification */

/** Shows up to three messages individually, and more as a single notification with a count. */
export function createNotificationGroups() {
  /** @type {Notification[]} */
  let shown = [];
  let lastId = 0;

  /** Returns the current notifications, oldest first. @param {number} now */
  const at = (now) => (shown = shown.filter(({ until }) => until > now));

  return {
    at,
    /** @param {readonly NewMessage[]} messages newest first @param {number} of their total number @param {number} now */
    add(messages, of, now) {
      if (of === 0) return;
      const before = at(now).reduce((sum, { count }) => sum + count, 0);
      const until = now + TOAST_DURATION;
      const last = shown.at(-1);
      const isGroup = last !== undefined && last.count > 1;
      if (!isGroup && of <= messages.length && before + of <= MAX) {
        for (const message of messages.toReversed()) shown.push({ id: (lastId += 1), count: 1, message, until });
        return;
      }
      // Merges all current notifications into one.
      if (!isGroup) lastId += 1;
      shown = [{ id: lastId, count: before + of, message: messages[0] ?? last?.message, until }];
    },
  };
}
