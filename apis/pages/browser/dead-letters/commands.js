import { deskTexts } from '../text/desk-texts.js';
import { onDemand } from '../view/dialog.js';
import { letterLink } from '../view/hash-link.js';
import { post } from '../view/request.js';

/** @import { Desk } from './components.js' */
/** @import { Operation } from './operations.js' */

/** Reload callbacks for open dialogs and panels. They run after each action. @type {Set<() => void>} */
export const reloads = new Set();

const newKey = () => crypto.getRandomValues(new Uint32Array(4)).join('-');

/**
 * Adds the desk's commands to a page.
 * @param {import('../view/session.js').SessionPage} base @param {(operation: Operation) => void} [onStarted]
 */
export function withCommands(base, onStarted) {
  base.addTexts(deskTexts);
  const openCommand = onDemand(base, async () => (await import('./operation-dialogs.js')).openCommand);
  const openEdit = onDemand(base, async () => (await import('./operation-dialogs.js')).openEdit);
  const openForeignEdit = onDemand(base, async () => (await import('../desk/edit.js')).openForeignEdit);
  /** The key stays until we get an operation, so the server recognizes the repeat of a request whose response was lost. */
  let key = newKey();
  /** @type {Desk} */
  const page = {
    ...base,
    text: /** @type {Desk['text']} */ (base.text),
    openCommand: (command) => void openCommand(page, command),
    openEdit: (letter) => void (letter.sends_back ? openForeignEdit : openEdit)(page, letter),
    openLetter: (messageId) => (location.hash = letterLink.hashOf(messageId)),
    async startOperation(path, wanted) {
      const operation = /** @type {Operation} */ (
        await page.withLogin(() => post(path, wanted, { 'idempotency-key': key }))
      );
      key = newKey();
      onStarted?.(operation);
      for (const reload of reloads) reload();
    },
  };
  return page;
}
