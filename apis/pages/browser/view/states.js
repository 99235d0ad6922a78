import { html, nothing } from 'lit-html';

/** @import { KindOverview } from '../../../web/status/schema.ts' */
/** @import { JobState } from '../../../../messages/job-state.ts' */
/** @import { Page } from './page.js' */

/** The icon and color of each public state. @satisfies {Record<JobState, unknown>} */
export const STATE_LOOKS = {
  scheduled: { symbol: 'waiting', tone: 'none' },
  waiting: { symbol: 'waiting', tone: 'warn' },
  running: { symbol: 'play', tone: 'info' },
  retrying: { symbol: 'retrying', tone: 'warn' },
  stored: { symbol: 'succeeded', tone: 'good' },
  dead: { symbol: 'dead', tone: 'bad' },
  discarded: { symbol: 'trash', tone: 'none' },
  replaced: { symbol: 'ended', tone: 'none' },
};
export const STATES = /** @type {JobState[]} */ (Object.keys(STATE_LOOKS));

/** @param {readonly KindOverview[]} kinds @param {JobState | 'waiting_in_broker'} state */
export const countOf = (kinds, state) => kinds.reduce((sum, kind) => sum + kind[state], 0);

/** Formats a count, and marks it if it is a lower bound. @param {Pick<Page, 'formats'>} page @param {readonly KindOverview[]} kinds @param {JobState} state */
export const shownCount = ({ formats }, kinds, state) =>
  (state === 'waiting' && kinds.some((kind) => !kind.waiting_is_exact) ? '≥\u00a0' : '') +
  formats.number(countOf(kinds, state));

/**
 * Returns the label of a message's state. A row that was deleted at its source counts as stored, but keeps a label of its own.
 * @param {Pick<Page, 'text'>} page @param {{ state: string, job?: { state: JobState } }} message
 */
export const stateName = ({ text: { known } }, { state, job }) =>
  known(`message.state.${!job || (state === 'deleted' && job.state === 'stored') ? state : job.state}`, state);

/** Shows how much of an attempt is done. @param {Pick<Page, 'text' | 'formats'>} page @param {number | null | undefined} share */
export const progress = ({ text: { text }, formats }, share) =>
  typeof share === 'number'
    ? html`<span class="line note"
        ><progress aria-label=${text('message.progress')} value=${share}></progress
        >${formats.percent(Math.min(Math.round(share * 100) / 100, share < 1 ? 0.99 : 1))}</span
      >`
    : nothing;
