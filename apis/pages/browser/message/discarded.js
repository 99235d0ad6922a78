import { foreignText } from '../view/html.js';

/** @import { Desk } from '../dead-letters/components.js' */

/** Says who has discarded a letter, and why. @param {Desk} page @param {{ actor: string, reason: string | null }} discard */
export const discardNote = ({ text: { text } }, { actor, reason }) =>
  foreignText([text('discarded.by', { actor }), reason ?? []].flat().join(': '), 'clamp');
