import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { openDialog } from '../view/dialog.js';
import { button, icon, table } from '../view/html.js';
import { createList } from '../view/list.js';
import { ask } from '../view/request.js';

/** @import { MessageDetails } from '../../../web/messages/details.ts' */
/** @typedef {import('typebox').Static<typeof import('../../../web/dead-letters/letter.ts').LetterDetails>} LetterDetails */
/** `letter` is set if the message is or was a dead letter, and the user may read it. @typedef {MessageDetails & { letter?: LetterDetails }} Details */
/** @typedef {import('typebox').Static<typeof import('../../../web/dead-letters/commands.ts').RedriveCommand>} RedriveCommand */

/**
 * A request to start an operation. `scope` is a label for the selected dead letters, and `inWords` has the labels of their filters.
 * @typedef {{ kind: 'redrive' | 'edit' | 'discard' | 'restore', selection: RedriveCommand['selection'], scope: string,
 *   again?: boolean, inWords?: readonly string[], onStarted?: () => void }} Command
 */

/** @typedef {import('../view/page.js').Page<import('../text/desk-texts.js').DeskTexts>} DeskPage */
/**
 * The context shared by all parts of the desk. `startOperation` rejects if the API refuses the request.
 * @typedef {ReturnType<typeof import('../view/session.js').withSession<DeskPage>> & {
 *   openCommand: (command: Command) => void, openEdit: (letter: LetterDetails) => void, openLetter: (messageId: string) => void,
 *   startOperation: (path: string, wanted?: unknown) => Promise<void> }} Desk
 */

/** Polling interval in milliseconds. */
export const EVERY = 1_500;

/** Explains why the user cannot make changes; undefined for operators. @param {Desk} page */
export function whyNot({ text: { text, known }, session }) {
  if (session.isOperator()) return undefined;
  const current = session.current();
  return current === undefined
    ? text('may.nobody')
    : text('may.other', { role: known(`role.${current.role}`, current.role) });
}

/** Explains why the data is missing or out of date; empty if it is current. @param {Pick<import('../view/page.js').Page, 'text' | 'formats'>} page @param {{ failure: string, answeredAt: string }} poll */
export function whyStale({ text: { text }, formats }, { failure: why, answeredAt }) {
  if (why === '') return '';
  return answeredAt === '' ? text('failed', { why }) : text('stale', { time: formats.time(answeredAt), why });
}

export const SYMBOLS = {
  ...{ redrive: 'retrying', edit: 'edit', discard: 'trash', restore: 'undo', rebuild: 'retrying' },
  ...{ pause: 'pause', resume: 'play', stop: 'close', cancel: 'close', run: 'play' },
};

/**
 * A button that is enabled only for operators. Other users get a tooltip that explains why it is disabled.
 * @param {Desk} page @param {keyof typeof SYMBOLS} kind @param {() => void} run
 * @param {{ className?: string, of?: string, isDirect?: boolean, disabledReason?: string | undefined, label?: string }} [how] `of` names the target for
 * screen readers. `isDirect` means that no dialog opens. `disabledReason` disables the button for operators too
 */
export function operatorButton(page, kind, run, { className = '', of, isDirect = false, disabledReason, label } = {}) {
  const { known } = page.text;
  label ??= known(`action.${kind}`, known(`operation.${kind}`, kind));
  const reason = whyNot(page) ?? disabledReason;
  return html`<button
    type="button"
    class="button ${className}"
    data-key=${kind}
    aria-haspopup=${isDirect ? nothing : 'dialog'}
    aria-disabled=${reason === undefined ? nothing : 'true'}
    title=${reason ?? nothing}
    aria-description=${reason ?? nothing}
    @click=${() => reason === undefined && run()}
  >
    ${icon(SYMBOLS[kind])}
    <span>${label} ${of && html`<span class="unseen">${of}</span>`}</span>
  </button>`;
}

/**
 * @param {Desk} page @param {string} state @param {Omit<Command, 'kind'>} command
 * @param {Parameters<typeof operatorButton>[3] & { hasPrimary?: boolean, areForeign?: boolean, isForAll?: boolean }} [how] only the letters
 * of other programs can be edited at once. `isForAll` adds "all" to the labels
 */
export function commandButtons(
  page,
  state,
  command,
  { hasPrimary = false, areForeign = false, isForAll = false, ...how } = {},
) {
  const { text } = page.text;
  /** @type {Command['kind'][]} */
  const ofOpen = areForeign ? ['redrive', 'edit', 'discard'] : ['redrive', 'discard'];
  const kinds = state === 'discarded' ? [/** @type {const} */ ('restore')] : ofOpen;
  /** @param {Command['kind']} kind */
  function labelOf(kind) {
    const action = text(kind === 'edit' ? 'action.correct' : `action.${kind}`);
    return isForAll ? text('action.all', { action }) : action;
  }
  // Key the buttons by action, so that the focused button is never reused for a different action.
  return repeat(
    kinds,
    (kind) => kind,
    (kind) =>
      operatorButton(page, kind, () => page.openCommand({ ...command, kind }), {
        ...(hasPrimary && kind === kinds[0] && { className: 'is-primary' }),
        label: labelOf(kind),
        ...how,
      }),
  );
}

/** A stacked bar. @param {readonly { name: string, count: number | null }[]} parts */
export const bar = (parts) => html`
  <div class="shares" aria-hidden="true">
    ${parts.map(
      ({ name, count }) =>
        html`<span data-progress=${name} ?hidden=${!count} .style=${`flex-grow: ${count ?? 0}`}></span>`,
    )}
  </div>
`;

/** @param {string} name @param {string} label @param {unknown} number */
export const legendEntry = (name, label, number) => html`
  <div data-progress=${name}>
    <dt><i class="swatch"></i>${label}</dt>
    <dd>${number}</dd>
  </div>
`;

/**
 * Opens a dialog with a paginated table.
 * @template Item @template {{ next: string | null }} Answer
 * @param {Desk} page
 * @param {{ title: string, lead?: unknown, columns: readonly string[], path: string, query?: Record<string, string>,
 *   itemsOf: (answer: Answer) => Item[], cells: (item: Item) => unknown[],
 *   said: (count: number, isAll: boolean) => string }} how `said` returns the text below the table
 */
export function openTable(page, { title, lead, columns, path, query, itemsOf, cells, said }) {
  const { text } = page.text;
  const keyOf = (/** @type {Item} */ item) => JSON.stringify(item);
  const list = createList(page, keyOf, async ({ after }, signal) => {
    const read = () => ask(path, { ...query, after }, signal);
    const answer = /** @type {Answer} */ (await page.withLogin(read));
    return { items: itemsOf(answer), next: answer.next };
  });
  const rows = () => html`
    <div class="rows" tabindex="0" role="group" aria-label=${title}>${table(columns, list.items.map(cells))}</div>
  `;
  openDialog(page, {
    title,
    className: 'is-wide',
    view: () => html`
      ${lead && html`<p>${lead}</p>`} ${list.items.length === 0 ? nothing : rows()}
      <p class="panel-state note" role="status">
        ${list.isBusy ? text('searching') : list.failure || said(list.items.length, list.next === null)}
      </p>
      ${list.isBusy || (list.next === null && list.failure === '') ? nothing : button(text('more'), list.more)}
    `,
    onClose: list.clear,
  });
  void list.load();
  return list;
}
