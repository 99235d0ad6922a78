import { html, nothing } from 'lit-html';
import { foreignText, panel, withValue } from '../../../../../apis/pages/browser/view/html.js';

/** @import { ImportTexts } from '../text/import-texts.js' */
/** @import { Page } from '../../../../../apis/pages/browser/view/page.js' */
/** @import { Preview, Question, Result, Understood } from './request.js' */
/** @typedef {Page<ImportTexts>} ImportPage */

/** The roles a column can have. The first two are required. */
const USES = /** @type {const} */ (['product', 'price', 'created_at', 'security_check', 'key']);

/** The choices offered for overriding the detected format. */
const READINGS = {
  delimiter: [',', ';', '|', 'tab'],
  quotes: ['double', 'none'],
  decimal: ['comma', 'point'],
  dates: ['dmy', 'mdy'],
  encoding: [
    'utf-8',
    'windows-1252',
    'windows-1250',
    'iso-8859-2',
    'windows-1251',
    'shift_jis',
    'gb18030',
    'utf-16le',
    'utf-16be',
  ],
};

/** Translation keys use these words in place of the delimiter characters. @type {Record<string, string>} */
const SIGNS = { ',': 'comma', ';': 'semicolon', '|': 'bar' };

/**
 * Forms that let the user correct how a file is parsed. The callback sets an import query parameter, or removes it if the value is ''.
 * @param {ImportPage} page @param {(parameter: string, value: string) => void} choose
 */
export function createCorrections(page, choose) {
  const { text, known } = page.text;

  /**
   * @param {string} name @param {string} label @param {string} value
   * @param {[value: string, label: string][]} options @param {boolean} isOpen whether the user must still choose a value
   */
  const select = (name, label, value, options, isOpen) => html`
    <label class="field stack note firm">
      ${label}
      <select
        name=${name}
        aria-invalid=${isOpen ? 'true' : nothing}
        @change=${withValue((chosen) => choose(name, chosen))}
      >
        ${options.map(([option, said]) => html`<option value=${option} .selected=${option === value}>${said}</option>`)}
      </select>
    </label>
  `;

  /** @param {Understood} understood @param {readonly Question[]} questions */
  function columns({ columns: all }, questions) {
    const named = all.map(({ name, parameter }) => /** @type {[string, string]} */ ([parameter, name]));
    return USES.map((use, index) => {
      const value = all.find(({ used_as }) => used_as.includes(use))?.parameter ?? '';
      const none = text(index < 2 ? 'columns.choose' : use === 'created_at' ? 'columns.now' : 'columns.none');
      const isOpen = questions.some(({ parameter }) => parameter === use);
      // A required column can be changed but not unset.
      const options = index < 2 && value !== '' ? named : [/** @type {[string, string]} */ (['', none]), ...named];
      return select(use, text(`columns.${use}`), value, options, isOpen);
    });
  }

  /** @param {Understood | null} understood @param {readonly Question[]} questions */
  function readings(understood, questions) {
    return Object.entries(READINGS).flatMap(([name, values]) => {
      const value = understood?.[/** @type {keyof typeof READINGS} */ (name)] ?? '';
      const isOpen = questions.some(({ parameter }) => parameter === name);
      // Hide an option that does not affect this file.
      if (value === '' && !isOpen) return [];
      const offered = values.includes(value) ? values : [value, ...values];
      const options = offered.map((option) => {
        const said =
          option === '' ? text('reading.choose') : known(`reading.${name}.${SIGNS[option] ?? option}`, option);
        return /** @type {[string, string]} */ ([option, said]);
      });
      const label = text(/** @type {'reading.encoding'} */ (`reading.${name}`));
      return [select(name, label, value, options, isOpen)];
    });
  }

  /** @param {Understood} understood @param {readonly Question[]} questions */
  const all = (understood, questions) => html`
    <fieldset class="corrections">
      <legend class="firm">${text('columns.title')}</legend>
      ${columns(understood, questions)}
      <p class="note">${text('columns.key.hint')}</p>
    </fieldset>
    <details class="readings" ?open=${questions.some(({ parameter }) => parameter in READINGS)}>
      <summary class="firm">${text('reading.title')}</summary>
      <div class="corrections">${readings(understood, questions)}</div>
    </details>
  `;

  // A file in an unknown encoding has no columns yet.
  return (/** @type {Understood | null} */ understood, /** @type {readonly Question[]} */ questions) =>
    understood
      ? all(understood, questions)
      : questions.length > 0
        ? html`<div class="corrections">${readings(null, questions)}</div>`
        : nothing;
}

/** Renders the counts, warnings and rejected rows for an import or preview. @param {ImportPage} page @param {Result} result */
export function outcome({ text: { text, count } }, { rejected_count, rejected, already_imported, warnings }) {
  const listed = rejected.map(
    ({ line, reason }) =>
      html`<li><span class="quiet">${text('preview.line')} ${line}</span> ${foreignText(reason)}</li>`,
  );
  return html`
    ${warnings.map((warning) => html`<p class="well small" data-tone="warn">${warning}</p>`)}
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
  const isShown = (/** @type {(typeof USES)[number]} */ use) => uses.has(use);
  const head = [
    text('preview.line'),
    text('columns.product'),
    text('columns.price'),
    ...(isShown('created_at') ? [text('columns.created_at')] : []),
    ...(isShown('security_check') ? [text('columns.security_check')] : []),
  ];
  const rows = preview.preview.map(({ line, given, order, reason }) => {
    const cells = order
      ? html`
          <td>${foreignText(order.product)}</td>
          <td class="amount">${page.formats.money(order.price)}</td>
          ${isShown('created_at') ? html`<td>${order.created_at && page.formats.dateTime(order.created_at)}</td>` : nothing}
          ${isShown('security_check') ? html`<td>${String(order.security_check)}</td>` : nothing}
        `
      : html`
          <td>${foreignText(/** @type {string} */ (given.product ?? ''))}</td>
          <td class="fault" colspan=${head.length - 2}>${reason}</td>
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
