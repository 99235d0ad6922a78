/** @import { LivePage, ServerFrame, Totals } from './state.js' */

/**
 * @typedef {object} LiveExtension
 * @property {((page: LivePage) => (frame: ServerFrame) => void)[]} parts each sets up a page section and returns its feed listener
 * @property {(page: Pick<LivePage, 'formats'>, message: object) => string | undefined} [amountOf] a value to show next to a title
 * @property {(page: LivePage, totals: Totals) => string | undefined} [storedNote] a note below the number of stored messages
 */

/** Plugins register their additions to the live page here. Their scripts run before the page's script. @type {LiveExtension} */
export const extension = { parts: [] };
