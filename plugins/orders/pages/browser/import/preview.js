import { html, nothing } from 'lit-html';
import { chooseLocale } from '../../../../../apis/pages/browser/text/language.js';
import { foreignText, panel } from '../../../../../apis/pages/browser/view/html.js';

/** @import { ImportTexts } from '../text/import-texts.js' */
/** @import { Page } from '../../../../../apis/pages/browser/view/page.js' */
/** @import { Note } from '../../../import/notes.ts' */
/** @import { Preview, Refusal, Result } from './request.js' */
/** @typedef {Page<ImportTexts>} ImportPage */

/** Words a note of the server in the terms of this page. @param {ImportPage} page @param {Note} note */
export function textOfNote({ text: { text }, formats }, { code, values }) {
  const at = values.at === undefined ? '' : formats.dateTime(values.at);
  return text(`note.${code}`, { ...values, at });
}

/** @param {ImportPage} page @param {Refusal} refusal */
export const whyRefused = (page, { notes, message }) =>
  notes.map((note) => textOfNote(page, note)).join(' ') || message;

/** @param {ImportPage} page @param {{ note?: Note, reason: string }} row */
const whyRejected = (page, { note, reason }) => foreignText(note ? textOfNote(page, note) : reason);

/** Shows the date and time that the file has. In the browser's zone, a date without a time could be a day off. @param {string} time in ISO 8601 */
function asWritten(time) {
  const [, clock, offset = ''] = /^(.{19}).*?([+-]\d\d:\d\d)?$/.exec(time) ?? [];
  const how = /** @type {const} */ ({ dateStyle: 'medium', timeStyle: 'medium', timeZone: 'UTC' });
  return `${new Date(`${clock}Z`).toLocaleString(chooseLocale(navigator.languages), how)} UTC${offset}`;
}

/** Renders the counts, warnings and rejected rows for an import or preview. @param {ImportPage} page @param {Result} result */
export function outcome(page, { rejected_count, rejected, already_imported, notes = [] }) {
  const { text, count } = page.text;
  const listed = rejected.map(
    (row) => html`<li><span class="quiet">${text('preview.line')} ${row.line}</span> ${whyRejected(page, row)}</li>`,
  );
  return html`
    ${notes.map((note) => html`<p class="well small" data-tone="warn">${foreignText(textOfNote(page, note))}</p>`)}
    ${already_imported > 0 ? html`<p class="small">${count('rows.already', already_imported)}</p>` : nothing}
    ${
      rejected_count > 0
        ? html`<details class="well small" data-tone="bad" ?open=${rejected_count <= 10}>
            <summary class="firm">${count('rows.rejected', rejected_count)}</summary>
            <ul class="rejections">
              ${listed}
            </ul>
            ${rejected.length < rejected_count ? text('rows.rejected.first', { n: rejected.length }) : nothing}
          </details>`
        : nothing
    }
  `;
}

/** @param {ImportPage} page @param {Preview} preview @param {unknown} submit the button that starts the import */
export function previewPanel(page, preview, submit) {
  const { text, count } = page.text;
  const uses = new Set(preview.understood.columns.flatMap(({ used_as }) => used_as));
  const isShown = (/** @type {'created_at' | 'security_check'} */ use) => uses.has(use);
  const head = [
    text('preview.line'),
    text('columns.product'),
    text('columns.price'),
    ...(isShown('created_at') ? [text('columns.created_at')] : []),
    ...(isShown('security_check') ? [text('columns.security_check')] : []),
  ];
  const rows = preview.preview.map(({ line, given, order, reason, note }) => {
    const cells = order
      ? html`
          <td>${foreignText(order.product)}</td>
          <td class="amount">${page.formats.money(order.price)}</td>
          ${isShown('created_at') ? html`<td>${order.created_at && asWritten(order.created_at)}</td>` : nothing}
          ${isShown('security_check') ? html`<td>${String(order.security_check)}</td>` : nothing}
        `
      : html`
          <td>${foreignText(/** @type {string} */ (given.product ?? ''))}</td>
          <td class="fault" colspan=${head.length - 2}>
            ${whyRejected(page, { reason: reason ?? '', ...(note && { note }) })}
          </td>
        `;
    return html`<tr>
      <th scope="row">${line}</th>
      ${cells}
    </tr>`;
  });
  return panel(
    'preview',
    text('preview.title'),
    { head: html`<p class="note">${count('preview.rows', preview.rows)}</p>` },
    html`
      <div class="surface entry">
        ${outcome(page, preview)}
        <div class="preview-rows" tabindex="0" role="group" aria-label=${text('preview.first')}>
          <table>
            <thead>
              <tr>
                ${head.map((name) => html`<th scope="col">${name}</th>`)}
              </tr>
            </thead>
            <tbody>
              ${rows}
            </tbody>
          </table>
        </div>
        ${preview.rows > 0 ? submit : html`<p>${text('preview.nothing')}</p>`}
      </div>
    `,
  );
}
