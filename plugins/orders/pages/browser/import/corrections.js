// The forms that correct how a file is read. Each list sets one query parameter of the import.
import { html, nothing } from 'lit-html';
import { live } from 'lit-html/directives/live.js';
import { withValue } from '../../../../../apis/pages/browser/view/html.js';

/** @import { ImportPage } from './preview.js' */
/** @import { Question, Understood } from './request.js' */
/** @typedef {{ understood: Understood | null, questions: readonly Question[], parameters: Record<string, string> }} Reading */
/** @typedef {[value: string, label: string]} Option */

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

/** How many lines are offered as the header, unless it was found further down. */
const HEADER_LINES = 20;

/** Unlike the API, the page assumes that an order can have several lines, because that leaves out no row. */
export const DEFAULT_PARAMETERS = { key_of: 'order' };

/**
 * Sets a parameter, or removes it if the value is empty. Another header or delimiter gives other columns, so it also resets those.
 * @param {Record<string, string>} parameters @param {string} name @param {string} value
 */
export function withChoice(parameters, name, value) {
  /** @type {readonly string[]} */
  const outdated = name === 'header' || name === 'delimiter' ? USES : [];
  const all = Object.entries({ ...parameters, [name]: value });
  return Object.fromEntries(all.filter(([one, chosen]) => chosen !== '' && !outdated.includes(one)));
}

/** @param {ImportPage} page @param {Reading} reading @param {(parameter: string, value: string) => void} choose */
export function corrections({ text: { text, known } }, { understood, questions, parameters }, choose) {
  const isAsked = (/** @type {string} */ name) => questions.some(({ parameter }) => parameter === name);

  /** @param {string} name @param {string} label @param {string} detected @param {Option[]} options */
  function select(name, label, detected, options) {
    const value = parameters[name] ?? detected;
    // The user changes `selected` without lit-html, which would otherwise compare it with the value that it has set last.
    const optionOf = (/** @type {Option} */ [option, said]) =>
      html`<option value=${option} .selected=${live(option === value)}>${said}</option>`;
    return html`<label class="field stack note firm">
      ${label}
      <select
        name=${name}
        aria-invalid=${isAsked(name) ? 'true' : nothing}
        @change=${withValue((chosen) => choose(name, chosen))}
      >
        ${options.map(optionOf)}
      </select>
    </label>`;
  }

  /** @param {Understood} file */
  function header({ format, header: line }) {
    if (format === 'json' || format === 'ndjson') return nothing;
    const lines = Array.from({ length: Math.max(HEADER_LINES, line ?? 0) }, (_, index) => String(index + 1));
    const options = lines.map((one) => /** @type {Option} */ ([one, text('header.line', { line: one })]));
    return select('header', text('header.title'), String(line ?? 'none'), [['none', text('header.none')], ...options]);
  }

  /** @param {Understood} file */
  function columns({ columns: all }) {
    const named = all.map(({ name, parameter, examples: [example = ''] }, index) => {
      const byPosition = text('columns.position', { n: index + 1, example: example.slice(0, 30) });
      return /** @type {Option} */ ([parameter, name === parameter && !name.startsWith('#') ? name : byPosition]);
    });
    return USES.map((use, index) => {
      const isRequired = index < 2;
      const detected = isRequired ? all.find(({ used_as }) => used_as.includes(use))?.parameter : undefined;
      const none = text(isRequired ? 'columns.choose' : use === 'created_at' ? 'columns.now' : 'columns.none');
      // A required column can be changed but not unset.
      return select(use, text(`columns.${use}`), detected ?? '', detected ? named : [['', none], ...named]);
    });
  }

  /** @param {'key_of' | 'total_rows'} name @param {[usual: string, other: string]} values */
  function choice(name, values) {
    const options = values.map((value) => /** @type {Option} */ ([value, known(`rows.${name}.${value}`, value)]));
    return select(name, text(`rows.${name}`), values[0], options);
  }

  const readings = Object.entries(READINGS).map(([name, values]) => {
    const value = parameters[name] ?? understood?.[/** @type {keyof typeof READINGS} */ (name)] ?? '';
    // Hide an option that does not affect this file.
    if (value === '' && !isAsked(name)) return nothing;
    const options = (values.includes(value) ? values : [value, ...values]).map((option) => {
      const said = option === '' ? text('reading.choose') : known(`reading.${name}.${SIGNS[option] ?? option}`, option);
      return /** @type {Option} */ ([option, said]);
    });
    return select(name, text(/** @type {'reading.encoding'} */ (`reading.${name}`)), value, options);
  });
  const needsReadings = Object.keys(READINGS).some((name) => isAsked(name) || name in parameters);

  // A file in an unknown encoding has no columns yet.
  return html`
    ${
      understood
        ? html`<fieldset class="corrections">
            <legend class="firm">${text('columns.title')}</legend>
            ${header(understood)} ${columns(understood)}
            ${parameters.key ? choice('key_of', ['order', 'row']) : nothing}
            ${choice('total_rows', ['reject', 'import'])}
            <p class="note">${text('columns.key.hint')}</p>
          </fieldset>`
        : nothing
    }
    ${
      understood || needsReadings
        ? html`<details class="readings" ?open=${needsReadings}>
            <summary class="firm">${text('reading.title')}</summary>
            <div class="corrections">${readings}</div>
          </details>`
        : nothing
    }
  `;
}
