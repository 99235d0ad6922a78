// The buttons that change a message or its group.
import { html, nothing } from 'lit-html';
import { reloads } from '../dead-letters/commands.js';
import { commandButtons, openTable, operatorButton, whyNot } from '../dead-letters/components.js';
import { openDialog } from '../view/dialog.js';
import { openForm } from '../view/forms.js';
import { messageLink } from '../view/hash-link.js';
import { foreignText, icon } from '../view/html.js';
import { post, whyNotChanged } from '../view/request.js';
import { schedulerText } from './standing.js';

/** @import { Desk, Details } from '../dead-letters/components.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/scheduler/groups.ts').BlockedMessagePage>} BlockedMessagePage */
/** @typedef {{ message_id: string, title: string | null, kind: string | null }} Named */

const { text, count } = schedulerText;

/** @param {Named} message */
const nameOf = ({ title, kind }) => title ?? kind ?? '';

/** A link that opens a waiting message's dialog. @param {Named} message */
const linkTo = (message) => html`<a href=${messageLink.hashOf(message.message_id)}>${foreignText(nameOf(message))}</a>`;

/** Posts a change. If it succeeds, announces the given text to screen readers. @param {Desk} page @param {string} path @param {string} success */
export async function sendChange(page, path, success) {
  await page
    .withLogin(() => post(path))
    .finally(() => {
      for (const reload of reloads) reload();
    });
  page.announce(success);
}

/** A button that acts without a confirmation. @param {Desk} page @param {string} label @param {string} of @param {() => Promise<void>} send */
export function directButton(page, label, of, send) {
  const run = () =>
    void send().catch((/** @type {unknown} */ error) => {
      const view = () => html`<p>${whyNotChanged(error, page.text)}</p>`;
      openDialog(page, { title: label, className: 'is-narrow', view });
    });
  return operatorButton(page, 'run', run, { className: 'is-small', of, label, isDirect: true });
}

/** A button that releases the message's held group. @param {Desk} page @param {string} id @param {string | null} group */
export const releaseButton = (page, id, group) =>
  directButton(page, text('held.release'), group ?? '', () =>
    sendChange(page, `/v0/held-groups/${id}/release`, text('held.released')),
  );

/** @param {Desk} page @param {string} letter the ID of a dead letter @param {number} waiting */
export function behindButton(page, letter, waiting) {
  const show = () =>
    openTable(page, {
      title: text('blocked.behind.title'),
      lead: text('blocked.behind.lead'),
      columns: [text('line.message'), text('line.kind'), text('line.accepted')],
      path: `/v0/blocked-groups/${letter}/messages`,
      itemsOf: (/** @type {BlockedMessagePage} */ { messages }) => messages,
      cells: (message) => [
        linkTo(message),
        foreignText(message.kind, 'clamp'),
        page.formats.dateTime(message.accepted_at),
      ],
      said: (n) => count('line.messages', n),
    });
  const said = count('blocked.behind', waiting);
  return waiting === 0
    ? said
    : html`<button type="button" class="link" aria-haspopup="dialog" @click=${show}>${said}</button>`;
}

/** Renders the actions that a message's state allows. Only operators can use them. @param {Desk} page @param {Details} message */
export function actions(page, message) {
  const { message_id: id, actions: allowed = [], letter } = message;
  const isJob = message.job?.state === 'running';
  const paths = { cancel: 'cancel', run: `run?step=${encodeURIComponent(message.wait?.step ?? '')}` };
  const send = (/** @type {'cancel' | 'run'} */ change) =>
    sendChange(page, `/v0/messages/${id}/${paths[change]}`, text(`scheduled.done.${change}`));
  /** @param {'cancel' | 'run'} change @param {string} lead */
  const confirming = (change, lead) => () =>
    openForm(page, {
      title: text(change === 'run' ? 'wait.end.title' : 'scheduled.cancel.title'),
      className: 'is-narrow',
      first: '.dialog-foot button',
      cancel: page.text.text('operation.cancel.keep'),
      view: () =>
        html`<p class="firm clamp">${foreignText(nameOf(message))}</p>
          <p>${lead}</p>`,
      submit: () =>
        html`<button type="submit" class="button is-danger">
          ${icon(change === 'run' ? 'play' : 'close')}${text(change === 'run' ? 'wait.end.submit' : 'scheduled.cancel.submit')}
        </button>`,
      send: () => send(change),
    });
  const cancel = confirming(
    'cancel',

    text(isJob ? 'running.cancel.lead' : message.wait?.total ? 'wait.cancel.lead' : 'scheduled.cancel.lead'),
  );
  const endWait = confirming('run', text('wait.end.lead'));
  const command = { selection: { message_ids: [id] }, scope: page.text.text('scope.this') };
  const isDead = allowed.includes('redrive');
  const canSendAgain = letter?.state === 'stored' && letter.sends_back && letter.body;
  const buttons = [
    message.wait &&
      allowed.includes('run') &&
      operatorButton(page, 'run', endWait, { className: 'is-small', label: text('wait.end.submit') }),
    !message.wait && allowed.includes('run') && directButton(page, text('scheduled.run'), '', () => send('run')),
    allowed.includes('cancel') &&
      operatorButton(page, 'cancel', cancel, { className: 'is-small', label: text('scheduled.cancel.submit') }),
    isDead && commandButtons(page, 'dead', command, { hasPrimary: true }),
    isDead && letter && !letter.not_editable && operatorButton(page, 'edit', () => page.openEdit(letter)),
    allowed.includes('restore') && letter?.fate?.state !== 'given_back' && commandButtons(page, 'discarded', command),
    canSendAgain &&
      operatorButton(page, 'redrive', () => page.openCommand({ ...command, kind: 'redrive', again: true })),
  ];
  if (!buttons.some(Boolean)) return nothing;
  const outlook =
    letter?.sends_back && (canSendAgain ? page.text.text('letter.send-again') : isDead && forecastOf(page, letter));
  const whyNoEdit = letter?.not_editable && page.text.text(`error.code.${letter.not_editable}`);
  // Each button keeps its position, so that the focused one is never reused for another action.
  return html`<div class="letter-actions cluster">
    ${buttons.map((one) => one || nothing)}
    ${[outlook, whyNoEdit, whyNot(page)].map((note) => (note ? html`<p class="note wide">${note}</p>` : nothing))}
  </div>`;
}

/** @param {Desk} page @param {import('../dead-letters/components.js').LetterDetails} letter */
function forecastOf({ text: { text, count } }, { redrive: { queue, consumers, refusal: why } = {} }) {
  if (why !== undefined) return foreignText(text('letter.stays-dead', { why }));
  if (queue === undefined) return text('letter.sends-back');
  const isCounted = typeof consumers === 'number';
  return foreignText(
    isCounted ? count('letter.sends-to-consumers', consumers, { queue }) : text('letter.sends-to', { queue }),
  );
}
