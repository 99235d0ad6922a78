// Dialogs that let operators cancel waiting messages or run them immediately.
import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { openDialog } from '../view/dialog.js';
import { openForm } from '../view/forms.js';
import { messageLink } from '../view/hash-link.js';
import { foreignText, icon, panel, stateOf, wideButton, withValue } from '../view/html.js';
import { createList } from '../view/list.js';
import { messageView } from '../view/message-view.js';
import { createPoll } from '../view/poll.js';
import { ask, post, whyItFailed } from '../view/request.js';
import { groupKey, schedulerText, queuePositionNote } from '../view/standing.js';
import { createMessageDialog } from '../view/timeline.js';
import { bar, operatorButton, whyStale } from './components.js';

/** @import { MessageDetails } from '../../../web/messages/details.ts' */
/** @import { Desk } from './components.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/scheduler/scheduled.ts').ScheduledPage>} ScheduledPage */
/** @typedef {import('typebox').Static<typeof import('../../../web/scheduler/scheduled.ts').RunningPage>} RunningPage */
/** @typedef {{ message_id: string, title: string | null, kind: string | null }} Named */

const { text, count } = schedulerText;

/** Reload callbacks for open dialogs and panels. They run after each action, even a rejected one, which suggests a stale view. @type {Set<() => void>} */
export const reloads = new Set();

/** @param {Named} message */
const nameOf = ({ title, kind }) => title ?? kind ?? '';

/** A link that opens a waiting message's dialog. @param {Named} message */
export const linkTo = (message) =>
  html`<a href=${messageLink.hashOf(message.message_id)}>${foreignText(nameOf(message))}</a>`;

/** Posts a change. If it succeeds, announces the given text to screen readers. @param {Desk} page @param {string} path @param {string} success */
async function sendChange(page, path, success) {
  await page
    .withLogin(() => post(path))
    .finally(() => {
      for (const reload of reloads) reload();
    });
  page.announce(success);
}

/** A button that acts without a confirmation. @param {Desk} page @param {string} label @param {string} of @param {() => Promise<void>} send */
function directButton(page, label, of, send) {
  const run = () =>
    void send().catch((/** @type {unknown} */ error) => {
      const view = () => html`<p>${whyItFailed(error, page.text)}</p>`;
      openDialog(page, { title: label, className: 'is-narrow', view });
    });
  return operatorButton(page, 'run', run, { className: 'is-small', of, label, isDirect: true });
}

/** A button that releases the message's held group. @param {Desk} page @param {string} id @param {string | null} group */
export const releaseButton = (page, id, group) =>
  directButton(page, text('held.release'), group ?? '', () =>
    sendChange(page, `/v0/held-groups/${id}/release`, text('held.released')),
  );

/**
 * Renders the "Run now" and "Cancel" buttons for a waiting message.
 * @param {Desk} page @param {Named} message @param {{ isRunning?: boolean, isDue?: boolean, isJob?: boolean }} [state]
 */
function waitingButtons(page, message, { isRunning = false, isDue = false, isJob = false } = {}) {
  const send = (/** @type {'cancel' | 'run'} */ change) =>
    sendChange(page, `/v0/messages/${message.message_id}/${change}`, text(`scheduled.done.${change}`));
  const cancel = () =>
    openForm(page, {
      title: text('scheduled.cancel.title'),
      className: 'is-narrow',
      first: '.dialog-foot button',
      cancel: page.text.text('operation.cancel.keep'),
      view: () =>
        html`<p class="firm clamp">${foreignText(nameOf(message))}</p>
          <p>${text(isJob ? 'running.cancel.lead' : 'scheduled.cancel.lead')}</p>`,
      submit: () =>
        html`<button type="submit" class="button is-danger">
          ${icon('close')}${text('scheduled.cancel.submit')}
        </button>`,
      send: () => send('cancel'),
    });
  if (isRunning) return nothing;
  const how = { className: 'is-small', of: nameOf(message) };
  return html`<div class="cluster">
    ${isDue ? nothing : directButton(page, text('scheduled.run'), how.of, () => send('run'))}
    ${operatorButton(page, 'cancel', cancel, how)}
  </div>`;
}

/** The dialog for the message in the URL fragment. @param {Desk} page */
export function startWaitingDialog(page) {
  const { text: shared } = page.text;
  const dialog = createMessageDialog(page, {
    kind: 'message',
    link: messageLink,
    path: '/v0/messages',
    title: text('line.message'),
    refusals: { 401: shared('message.needs-login'), 404: shared('message.unknown') },
    logOf: (/** @type {MessageDetails} */ { history }) => history,
    view(message) {
      const { state, line, next_attempt_at: due } = message;
      const now = { isRunning: line?.status === 'running', isDue: !due || Date.parse(due) <= page.clock.now() };
      /** @type {unknown} */
      const buttons = state === 'waiting' ? waitingButtons(page, message, now) : nothing;
      const release =
        line?.status === 'held' ? html`<p>${releaseButton(page, message.message_id, line.group)}</p>` : nothing;
      return messageView(page, message, {
        notes: line ? queuePositionNote(page, message, line, [buttons, release]) : buttons,
        desk: '',
      });
    },
  });
  reloads.add(dialog.hurry);
}

/** The panel of running jobs. It only polls while `hasLeases` returns true. @param {Desk} page @param {() => boolean} hasLeases */
export function createRunningJobs(page, hasLeases) {
  /** @type {RunningPage | undefined} */
  let answer;
  let [isOn, limit] = [false, '10'];
  const poll = createPoll(page, {
    read: async (signal) => /** @type {RunningPage} */ (await ask('/v0/running-jobs', { limit }, signal)),
    every: () => 2_000,
    onAnswer: (next) => (answer = next),
  });
  reloads.add(() => isOn && poll.now());
  function showMore() {
    limit = '200';
    poll.now();
  }

  /** @param {RunningPage['jobs'][number]} job */
  function row(job) {
    const percent = Math.round((job.progress ?? 0) * 100);
    const since = text('running.since', { time: page.formats.dateTime(job.started_at) });
    return html`<li class="entry">
      <div class="cluster">
        <p class="firm">${linkTo(job)}</p>
        <div class="to-end">
          ${job.canceled ? text('running.stopping') : waitingButtons(page, job, { isDue: true, isJob: true })}
        </div>
      </div>
      <p class="note">${foreignText(job.kind)} · ${since}${job.progress === null ? '' : ` · ${percent}%`}</p>
      <div role="progressbar" aria-label=${nameOf(job)} aria-valuenow=${percent} ?hidden=${job.progress === null}>
        ${bar([
          { name: 'in_flight', count: percent },
          { name: 'waiting', count: 100 - percent },
        ])}
      </div>
    </li>`;
  }

  return () => {
    if (isOn !== hasLeases()) {
      [isOn, answer] = [!isOn, undefined];
      (isOn ? poll.now : poll.stop)();
    }
    if (!answer?.jobs.length) return nothing;
    const failure = whyStale(page, poll);
    const content = html`<ul class="list">
        ${repeat(answer.jobs, (job) => job.message_id, row)}
      </ul>
      ${answer.next && limit === '10' ? wideButton(page.text.text('more'), showMore) : nothing}
      ${stateOf('running-state', failure)}`;
    return panel('running', text('running.title'), { isStale: failure !== '' }, content);
  };
}

/** Lists the scheduled messages, soonest first. @param {Desk} page */
export function openScheduled(page) {
  const { formats, clock } = page;
  /** @type {ScheduledPage['kinds']} */
  let kinds = [];
  let chosen = '';
  const keyOf = (/** @type {ScheduledPage['messages'][number]} */ one) => one.message_id;
  const list = createList(page, keyOf, async (asked, signal) => {
    const read = () => ask('/v0/scheduled-messages', { ...asked, kind: chosen || undefined }, signal);
    const answer = /** @type {ScheduledPage} */ (await page.withLogin(read));
    kinds = answer.kinds;
    return { items: answer.messages, next: answer.next };
  });
  const reload = () => void list.load();
  const choose = withValue((kind) => {
    chosen = kind;
    void list.load({ isOther: true });
  });

  /** @param {string} kind */
  function option(kind) {
    const n = kinds.reduce((sum, one) => (kind === '' || one.kind === kind ? sum + one.count : sum), 0);
    return html`<option value=${kind} .selected=${kind === chosen}>
      ${kind || page.text.text('message.every-kind')} (${formats.number(n)})
    </option>`;
  }

  /** @param {ScheduledPage['messages'][number]} message */
  const row = (message) =>
    html`<li class="scheduled-message cluster">
      <div>
        <p class="firm">${linkTo(message)}</p>
        <p class="note">
          <time datetime=${message.due_at}>${formats.dateTime(message.due_at)}</time>
          (${formats.fromNow(Date.parse(message.due_at) - clock.now())}) · ${foreignText(message.kind)}
          ${message.group ? html`· ${groupKey(message.group)}` : nothing}
        </p>
      </div>
      <div class="to-end">${waitingButtons(page, message)}</div>
    </li>`;

  openDialog(page, {
    title: text('scheduled.title'),
    id: 'scheduled-dialog',
    className: 'is-wide',
    view: () => html`
      <label class="field stack note firm">
        ${text('line.kind')}
        <select @change=${choose}>
          ${[...new Set(['', ...kinds.map(({ kind }) => kind), chosen])].map(option)}
        </select>
      </label>
      <ul class="list" ?hidden=${list.items.length === 0}>
        ${repeat(list.items, keyOf, row)}
      </ul>
      <p class="panel-state note" role="status">
        ${list.isBusy ? page.text.text('searching') : list.failure || count('line.messages', list.items.length)}
      </p>
      ${list.isBusy || (list.next === null && list.failure === '') ? nothing : html`<button type="button" class="button" @click=${list.more}>${page.text.text('more')}</button>`}
    `,
    onClose() {
      reloads.delete(reload);
      list.clear();
    },
  });
  reloads.add(reload);
  reload();
}
