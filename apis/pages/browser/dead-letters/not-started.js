import { RequestFailed, whyItFailed } from '../view/request.js';

/** @import { Desk } from './components.js' */

/** Explains why `startOperation` has rejected. @param {Desk} page @param {unknown} error */
export function whyNotStarted({ text: texts }, error) {
  const mayHaveActed = error instanceof RequestFailed && error.mayHaveActed;
  return texts.text(mayHaveActed ? 'command-unknown' : 'command-failed', { why: whyItFailed(error, texts) });
}
