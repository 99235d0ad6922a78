/** @import { MessageDetails } from '../../../web/messages/details.ts' */
/** @import { Desk, LetterDetails } from './components.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/balance/unaccounted.ts').UnaccountedPage>['rows'][number]} UnaccountedRow */

/**
 * Extra form fields that a plugin shows above the JSON editor, for editing parts of the message body.
 * @typedef {object} EditFields
 * @property {string} hint the hint below the JSON editor
 * @property {(json: string, faults: Partial<Record<string, string>>) => unknown} view
 * @property {(json: string, name: string, value: string) => string} onInput returns the updated JSON after a field has changed
 * @property {(why: string) => string} fieldOfRefusal maps an API error to a field name, or to 'json' for the JSON editor
 */

/**
 * @typedef {object} DeskExtension
 * @property {(page: Desk, letter: LetterDetails) => EditFields | undefined} [editFields]
 * @property {(page: Desk, details: MessageDetails) => [name: string, value: unknown][]} [factsOf] replaces "Source" in the message dialog
 * @property {(page: Desk) => { columns: string[], cells: (row: UnaccountedRow) => unknown[] }} [unaccounted] custom columns for unaccounted rows
 */

/** Plugins register their additions to the desk and the message dialog here. Their scripts run before the page's script. @type {DeskExtension} */
export const extension = {};
