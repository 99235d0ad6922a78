import { onDemand } from '../view/dialog.js';
import { openedMessage } from '../view/hash-link.js';

/**
 * Loads the message dialog when the URL first names a message. After that, the dialog watches the URL itself.
 * Returns a function that refreshes it. @param {import('../view/session.js').SessionPage} page
 */
export function followMessageLinks(page) {
  /** @type {{ hurry: () => void } | undefined} */
  let dialog;
  const start = onDemand(page, async () => {
    const { createMessageDialog } = await import('./dialog.js');
    return () => (dialog ??= createMessageDialog(page));
  });
  const follow = () => void (openedMessage() && start());
  window.addEventListener('hashchange', follow);
  follow();
  return () => dialog?.hurry();
}
