// The form that corrects another program's dead letter, or sends it to another queue.
import { html } from 'lit-html';
import { commandTexts } from '../text/command-texts.js';
import { field, openForm } from '../view/forms.js';
import { foreignText, icon } from '../view/html.js';
import { parseJson } from '../view/json.js';
import { ask, whyItFailed } from '../view/request.js';
import { isRecord } from '../dead-letters/message-text.js';
import { followCycle } from '../dead-letters/edit-conflict.js';
import { indented, inLayoutOf } from './json-layout.js';

/** @import { Desk, LetterDetails } from '../dead-letters/components.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/desk/editor.ts').LetterDraft>} Draft */

const CODE = { class: 'code-input', spellcheck: 'false', dir: 'ltr', autocapitalize: 'off' };

/** @param {string} json @returns {Record<string, string | null> | undefined} */
function headersIn(json) {
  const parsed = parseJson(json);
  const isValid =
    isRecord(parsed) && Object.values(parsed).every((value) => typeof value === 'string' || value === null);
  return isValid ? /** @type {Record<string, string | null>} */ (parsed) : undefined;
}

/** Leaves out what is unchanged, so that it stays byte for byte. @param {Draft} draft @param {import('../view/forms.js').Values} values */
function changesOf(draft, { text, headers = '', queue }) {
  const before = draft.text ?? '';
  const changed = Object.entries(headersIn(headers) ?? {}).filter(([name, value]) => draft.headers[name] !== value);
  // A text area turns every line break into a line feed.
  const typed = text?.replace(/\r\n?/g, '\n');
  const shown = indented(before);
  const isTouched = typed !== undefined && typed !== shown.replace(/\r\n?/g, '\n');
  const after = isTouched
    ? inLayoutOf(before, shown.includes('\r\n') ? typed.replaceAll('\n', '\r\n') : typed)
    : before;
  return {
    ...(after !== before && { text: after }),
    ...(changed.length > 0 && { headers: /** @type {object} */ (Object.fromEntries(changed)) }),
    ...(queue && { queue }),
  };
}

/** @param {Desk} page @param {LetterDetails} letter */
export function openForeignEdit(page, letter) {
  page.addTexts(commandTexts);
  const { text } = page.text;
  const cycle = followCycle(page, letter, (said) => form.say(said));
  const { path } = cycle;
  /** @type {Draft | undefined} */
  let draft;
  let shownBody = '';

  /** @param {Draft} draft @param {import('../view/forms.js').Values} faults */
  const fields = ({ text: body, refusal: why, headers, queues }, faults) => html`
    ${
      body === null
        ? html`<p class="note">${foreignText(text('edit.body.stays', { why: why ?? '' }))}</p>`
        : field('text', text('edit.body'), { ...CODE, value: shownBody, rows: 14 })
    }
    ${field('headers', text('edit.headers'), {
      ...{ ...CODE, value: JSON.stringify(headers, null, 2), rows: 5 },
      ...{ hint: text('edit.headers.hint'), fault: faults.headers },
    })}
    ${field('queue', text('edit.queue'), { hint: text('edit.queue.hint'), list: 'queues', autocomplete: 'off' })}
    <datalist id="queues">${queues.map((queue) => html`<option .value=${queue}></option>`)}</datalist>
    ${field('comment', text('comment'), { hint: text('comment.hint'), rows: 2, maxlength: 1000 })}
  `;

  const form = openForm(page, {
    title: text('action.edit'),
    className: 'is-wide',
    view: (faults) =>
      html`<p>${text('edit.lead')}</p>
        ${draft ? fields(draft, faults) : html`<p class="bone bone-line"></p>`}`,
    submit: (isSending) => html`
      <button type="submit" class="button is-primary" ?disabled=${isSending || !draft}>
        ${icon('retrying')}${text('edit.submit')}
      </button>
    `,
    check(values) {
      if (!headersIn(values.headers ?? '')) return { headers: text('edit.headers.fault') };
      return { headers: draft && Object.keys(changesOf(draft, values)).length > 0 ? '' : text('edit.unchanged') };
    },
    send: (values) =>
      page.startOperation(`${path}/edit`, {
        changes: draft && changesOf(draft, values),
        cycle: cycle.current(),
        comment: values.comment?.trim() || undefined,
      }),
    explain: (error) => ({ failure: cycle.explain(error) }),
  });
  page
    .withLogin(() => ask(`${path}/draft`, {}, AbortSignal.timeout(30_000)))
    .then((answer) => {
      draft = /** @type {Draft} */ (answer);
      shownBody = indented(draft.text ?? '');
      form.draw();
    })
    .catch((/** @type {unknown} */ error) => form.say(text('failed', { why: whyItFailed(error, page.text) })));
}
