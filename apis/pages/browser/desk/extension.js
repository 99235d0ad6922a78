/** @import { Desk, LetterDetails } from './components.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/balance/unaccounted.ts').UnaccountedPage>['rows'][number]} UnaccountedRow */

/**
 * Form fields that a plugin shows above the text of a body, for parts of it.
 * @typedef {object} EditFields
 * @property {string} hint the hint below the text
 * @property {(json: string, faults: Partial<Record<string, string>>) => unknown} view
 * @property {(json: string, name: string, value: string) => string} onInput returns the text after an input in any field
 * @property {(why: string) => string} fieldOfRefusal names the field that an error of the API is about; `json` is the text
 */

/**
 * @typedef {object} DeskExtension
 * @property {(page: Desk, letter: LetterDetails) => EditFields | undefined} [editFields]
 * @property {(page: Desk) => { columns: string[], cells: (row: UnaccountedRow) => unknown[] }} [unaccounted] replaces the columns of unaccounted rows
 */

/** Plugins register their additions to the desk here. Their scripts run before the page's script. @type {DeskExtension} */
export const extension = {};
