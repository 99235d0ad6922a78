import { html } from 'lit-html';
import { auditTexts } from '../text/audit-texts.js';
import { foreignText } from '../view/html.js';
import { openTable } from './components.js';

/** @import { Desk } from './components.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/access/audit.ts').AuditPage>} AuditPage */

/** Opens the audit log. @param {Desk} page */
export function showAudit(page) {
  page.addTexts(auditTexts);
  const { formats } = page;
  const { text, count, known } = page.text;
  /** @param {Record<string, unknown>} detail */
  const inWords = (detail) =>
    Object.entries(detail)
      .map(([name, value]) => `${name}: ${typeof value === 'string' ? value : JSON.stringify(value)}`)
      .join(' · ');
  openTable(page, {
    title: text('audit.title'),
    lead: text('audit.lead'),
    columns: [text('audit.when'), text('audit.who'), text('audit.what'), text('audit.details')],
    path: '/v0/audit',
    itemsOf: (/** @type {AuditPage} */ { entries }) => entries,
    cells: ({ at, actor, action, queues, detail }) => [
      html`<time datetime=${at}>${formats.dateTime(at)}</time>`,
      actor === '' ? text('audit.nobody') : foreignText(actor.slice(0, 100), 'clamp'),
      known(`audit.action.${action}`, known(`operation.${action}`, action)),
      foreignText(inWords({ ...(queues && { queues: queues.join(', ') }), ...detail }), 'clamp'),
    ],
    said: (n, isAll) => count(isAll ? 'audit.all' : 'audit.part', n),
  });
}
