import { html } from 'lit-html';
import { auditTexts } from '../text/audit-texts.js';
import { foreignText } from '../view/html.js';
import { openTable } from './components.js';
import { selectionInWords } from './recorded-selection.js';

/** @import { Desk } from './components.js' */
/** @import { LetterFilter } from '../../../web/dead-letters/filter.ts' */
/** @typedef {import('typebox').Static<typeof import('../../../web/access/audit.ts').AuditPage>} AuditPage */
/** The details that we put into words. `of` is the action of a paused, resumed or canceled operation. */
/** @typedef {{ filter?: LetterFilter, total?: number, of?: string, to?: string, comment?: string }} Detail */

/** Opens the audit log. @param {Desk} page */
export function showAudit(page) {
  page.addTexts(auditTexts);
  const { formats } = page;
  const { text, count, known } = page.text;

  /** @param {AuditPage['entries'][number]} entry */
  function details({ queues, cause, detail }) {
    const { filter, total, of, to, comment, ...others } = /** @type {Detail} */ (detail);
    const said = [
      of && known(`operation.${of}`, of),
      total !== undefined && count('operation.messages', total),
      ...selectionInWords(page, { filter, queues: queues?.filter((queue) => queue !== to), cause }),
      to && text('operation.to', { queue: to }),
    ];
    const rest = Object.entries(others).map(
      ([name, value]) => `${name}: ${typeof value === 'string' ? value : JSON.stringify(value)}`,
    );
    return html`
      <p>${foreignText(said.filter(Boolean).join(' · '))}</p>
      ${comment && html`<p class="comment">${foreignText(comment)}</p>`}
      <p class="note">${foreignText(rest.join(' · '), 'clamp')}</p>
    `;
  }

  openTable(page, {
    title: text('audit.title'),
    lead: text('audit.lead'),
    columns: [text('audit.when'), text('audit.who'), text('audit.what'), text('audit.details')],
    path: '/v0/audit',
    itemsOf: (/** @type {AuditPage} */ { entries }) => entries,
    cells: (entry) => [
      html`<time datetime=${entry.at}>${formats.dateTime(entry.at)}</time>`,
      entry.actor === '' ? text('audit.nobody') : foreignText(entry.actor.slice(0, 100), 'clamp'),
      known(`audit.action.${entry.action}`, known(`operation.${entry.action}`, entry.action)),
      details(entry),
    ],
    said: (n, isAll) => count(isAll ? 'audit.all' : 'audit.part', n),
  });
}
