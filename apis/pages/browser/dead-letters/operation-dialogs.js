import { html, nothing } from 'lit-html';
import { commandTexts } from '../text/command-texts.js';
import { has } from '../text/project.js';
import { field, openForm } from '../view/forms.js';
import { button, foreignText, icon, table } from '../view/html.js';
import { parseJson } from '../view/json.js';
import { post, RequestFailed, whyItFailed } from '../view/request.js';
import { hint } from '../message/timeline.js';
import { SYMBOLS } from './components.js';
import { followCycle } from './edit-conflict.js';
import { draftOf, isRecord } from './message-text.js';
import { whyNotStarted } from './not-started.js';
import { extension } from './extension.js';

/** @import { Command, Desk, LetterDetails } from './components.js' */
/** @import { Values } from '../view/forms.js' */
/** @typedef {import('typebox').Static<typeof import('../../../web/dead-letters/dry-run.ts').DryRunAnswer>} DryRunAnswer */

/** The preview follows the name of a queue, or a rule, once the user has stopped typing for this many milliseconds. */
const TYPING_PAUSE = 500;

/**
 * The rules of an edit. `current` returns the fields of the request, once there is a rule. `onInput` returns false for other inputs.
 * @typedef {{ current: () => object | undefined, onInput: (name: string, value: string) => boolean, fields: () => unknown,
 *   differences: (corrections: NonNullable<DryRunAnswer['corrections']>) => unknown }} Rules
 */

/** @param {Desk} page @param {Command} command @param {Rules} [rules] */
export function openCommand(page, { kind, selection, again, scope, inWords = [], onStarted }, rules) {
  page.addTexts(commandTexts);
  const { formats } = page;
  const { text, count } = page.text;
  const path = `/v0/dead-letters/${kind}`;
  const isDiscard = kind === 'discard';
  const isSent = kind === 'redrive' || kind === 'edit';
  /** The prefix of its texts. */
  const name = kind === 'edit' ? 'correct' : kind;
  /** @type {DryRunAnswer | undefined} */
  let counted;
  let failure = '';
  let hasCanary = isSent;

  /** The queue that the user has chosen. @type {string | undefined} */
  let to;
  /** Why the API refuses the chosen queue or a rule. */
  let faultOfInput = '';
  /** The preview without a chosen queue, which lists the choices. @type {DryRunAnswer | undefined} */
  let plain;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let typing;

  const inputs = () => JSON.stringify([to, hasCanary, rules?.current()]);
  const hasLetters = () => plain?.kinds.some((of) => of.sends_back) === true;
  const lacksRules = () => rules !== undefined && rules.current() === undefined;

  async function preview() {
    const asked = inputs();
    failure = '';
    form.draw();
    if (lacksRules()) return;
    try {
      // The API requires a discard reason even for a dry run. The user has not entered one yet, so send a placeholder.
      const wanted = { selection, again, to, ...rules?.current(), dry_run: true, ...(isDiscard && { reason: '–' }) };
      // Some letters can only be sent without a canary.
      const canary = hasCanary ? {} : undefined;
      const answer = /** @type {DryRunAnswer} */ (await page.withLogin(() => post(path, { ...wanted, canary })));
      if (asked !== inputs()) return;
      counted = answer;
      if (to === undefined) plain = answer;
    } catch (error) {
      if (asked !== inputs()) return;
      const why = whyItFailed(error, page.text);
      const { code } = error instanceof RequestFailed ? error : {};
      if (code === (rules ? 'INVALID_REQUEST' : 'QUEUE_REFUSED')) faultOfInput = why;
      else failure = text('dry-run.failed', { why });
    }
    form.draw();
  }

  /** @param {string} queue @param {number} delay */
  function choose(queue, delay) {
    to = queue || undefined;
    previewAgain(delay);
  }

  /** The form cannot be submitted until the preview is about its current inputs. @param {number} delay */
  function previewAgain(delay) {
    counted = undefined;
    failure = '';
    faultOfInput = '';
    clearTimeout(typing);
    typing = setTimeout(() => void preview(), delay);
  }

  function toggleCanary() {
    hasCanary = !hasCanary;
    if (hasLetters() || !counted) previewAgain(0);
    form.draw();
  }

  function queueChoice() {
    if (kind !== 'redrive' || !plain || !hasLetters()) return nothing;
    const candidates = [...new Set(plain.refusals?.flatMap((of) => of.candidates ?? []))];
    const queues = [...new Set([...candidates, ...(plain.queues ?? [])])];
    const candidateButton = (/** @type {string} */ queue) => html`
      <button
        type="button"
        class="button is-small"
        aria-pressed=${queue === to}
        @click=${() => choose(queue === to ? '' : queue, 0)}
      >
        ${foreignText(queue)}
      </button>
    `;
    return html`
      <div class="cluster" role="group" aria-labelledby="candidates" ?hidden=${candidates.length === 0}>
        <span id="candidates">${text('redrive.candidates')}</span> ${candidates.map(candidateButton)}
      </div>
      ${field('to', text('edit.queue'), {
        ...{ value: to ?? '', hint: text('redrive.to.hint'), list: 'targets', maxlength: 255 },
        ...{ autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' },
        'aria-invalid': faultOfInput !== '' && 'true',
      })}
      <datalist id="targets">${queues.map((queue) => html`<option .value=${queue}></option>`)}</datalist>
    `;
  }

  function dryRun() {
    if (lacksRules()) return html`<p>${text('correct.no-rules')}</p>`;
    if (faultOfInput !== '') return html`<p class="fault firm">${foreignText(faultOfInput)}</p>`;
    if (failure !== '')
      return html`<p>${failure}</p>
        ${button(text('message.again'), preview, 'button is-small')}`;
    if (counted === undefined)
      return html`<p class="unseen">${text('dry-run.loading')}</p>
        <p class="bone bone-line"></p>
        <p class="bone bone-line"></p>`;
    const sources = counted.sources.map((of) => [foreignText(page.text.source(of.source)), formats.number(of.count)]);
    const causes = counted.causes.map((of) => [foreignText(of.cause), formats.number(of.count)]);
    const kinds = counted.kinds.map((of) => [foreignText(of.kind), formats.number(of.count)]);
    const targets = (counted.targets ?? []).map((of) => [
      foreignText(of.queue),
      of.consumers === null ? '–' : formats.number(of.consumers),
      formats.number(of.count),
    ]);
    const hazards = (counted.hazards ?? []).map((of) => [foreignText(of.text), formats.number(of.count)]);
    const refusals = (counted.refusals ?? []).map((of) => [foreignText(of.reason), formats.number(of.count)]);
    const number = text('letters.title');
    return html`
      <p><strong class="big">${formats.number(counted.count)}</strong> ${count(`${name}.would`, counted.count)}</p>
      ${counted.retrying ? hint(count('dry-run.retrying', counted.retrying)) : nothing}
      ${counted.hint ? hint(counted.hint) : nothing} ${counted.corrections && rules?.differences(counted.corrections)}
      ${targets.length > 0 ? table([text('dry-run.targets'), text('dry-run.consumers'), number], targets) : nothing}
      ${hazards.length > 0 ? table([text('dry-run.hazards'), number], hazards) : nothing}
      ${refusals.length > 0 ? table([text('dry-run.refusals'), number], refusals) : nothing}
      ${counted.unknown_fates ? hint(count('dry-run.unknown-fates', counted.unknown_fates)) : nothing}
      ${counted.retrying_left_out ? hint(count('dry-run.retrying-left-out', counted.retrying_left_out)) : nothing}
      ${counted.unread ? hint(count('search.unread', counted.unread)) : nothing}
      ${counted.unchecked ? hint(count('dry-run.unchecked', counted.unchecked)) : nothing}
      <div class="pair" ?hidden=${counted.count === 0}>
        ${has('sources') || sources.length > 1 ? table([text('dry-run.sources'), number], sources) : nothing}
        ${table([text('dry-run.causes'), number], causes)}
        ${kinds.length > 1 ? table([text('dry-run.kinds'), number], kinds) : nothing}
      </div>
      <p class="note">${text('dry-run.frozen')}</p>
    `;
  }

  /** @param {Values} faults */
  const redriveOptions = (faults) => html`
    <div class="box entry">
      <label class="line firm">
        <input type="checkbox" checked @change=${toggleCanary} />
        <span>${text('redrive.canary')}</span>
      </label>
      <p class="note">${text('redrive.canary.hint')}</p>
      <div ?hidden=${!hasCanary}>
        ${field('share', text('redrive.share'), {
          ...{ fault: faults.share, unit: '%', value: '0', inputmode: 'decimal' },
          ...{ type: 'number', min: 0, max: 100, step: 'any', required: true },
        })}
      </div>
    </div>
    ${field('rate', text('redrive.rate'), {
      ...{ fault: faults.rate, hint: text('redrive.rate.hint'), unit: text('redrive.rate.unit'), inputmode: 'numeric' },
      ...{ type: 'number', min: 1, max: 100_000, step: 1, placeholder: text('redrive.rate.none') },
    })}
  `;

  const form = openForm(page, {
    title: text(`${name}.title`),
    view: (faults) => html`
      <p class="firm">${scope}</p>
      <ul class="cluster" ?hidden=${inWords.length === 0}>
        ${inWords.map((said) => html`<li class="pill chip" data-tone="info">${foreignText(said)}</li>`)}
      </ul>
      <p>${text(kind === 'redrive' && (hasLetters() || !has('jobs')) ? 'redrive.lead.letters' : `${name}.lead`)}</p>
      ${queueChoice()} ${rules?.fields()}
      <section class="dry-run well stack" aria-live="polite" aria-label=${text('dry-run.title')}>${dryRun()}</section>
      ${isSent ? redriveOptions(faults) : nothing}
      ${field('comment', text(isDiscard ? 'filter.reason' : 'comment'), {
        ...{ fault: faults.comment, hint: text('comment.hint'), rows: 3, maxlength: 1000 },
        'aria-required': isDiscard && 'true',
      })}
    `,
    submit: (isSending) => html`
      <button
        type="submit"
        class="button ${isDiscard ? 'is-danger' : 'is-primary'}"
        ?disabled=${isSending || !counted || counted.count === (counted.corrections?.refused ?? 0)}
      >
        ${icon(SYMBOLS[kind])}<span
          >${counted ? count(`${name}.submit`, counted.count - (counted.corrections?.refused ?? 0)) : text(`action.${name}`)}</span
        >
      </button>
    `,
    onInput(input, value) {
      if (input === 'to') choose(value, TYPING_PAUSE);
      else if (rules?.onInput(input, value)) previewAgain(TYPING_PAUSE);
    },
    check: ({ comment }, isInvalid) => ({
      share: hasCanary && isInvalid('share') ? text('redrive.share.wrong') : '',
      rate: isInvalid('rate') ? text('redrive.rate.wrong') : '',
      comment: isDiscard && !comment?.trim() ? text('discard.reason.missing') : '',
    }),
    async send({ rate, share, comment }) {
      if (!counted) return;
      await page.startOperation(path, {
        selection: { ...selection, preview: counted.preview },
        again,
        to,
        ...rules?.current(),
        [isDiscard ? 'reason' : 'comment']: comment?.trim() || undefined,
        rate: rate ? Number(rate) : undefined,
        canary: hasCanary ? { max_dead_share: Number(share) / 100 } : undefined,
      });
      onStarted?.();
    },
    explain: (error) => ({ failure: whyNotStarted(page, error) }),
  });
  void preview();
}

/** Opens the message edit form. Validation is left to the API. @param {Desk} page @param {LetterDetails} letter */
export function openEdit(page, letter) {
  page.addTexts(commandTexts);
  const { text } = page.text;
  const draft = draftOf(letter);
  const fields = extension.editFields?.(page, letter);
  let json = draft.text;
  const cycle = followCycle(page, letter, (said) => form.say(said));

  /** @param {unknown} error */
  function explain(error) {
    const isRefused = error instanceof RequestFailed && (error.status === 400 || error.status === 422);
    if (!isRefused) return { failure: cycle.explain(error) };
    const why = whyItFailed(error, page.text);
    return { faults: { [fields?.fieldOfRefusal(why) ?? 'json']: why } };
  }

  const form = openForm(page, {
    title: text('action.edit'),
    className: 'is-wide',
    view(faults) {
      return html`
        <p>${text('edit.lead')}</p>
        ${draft.is === 'as_it_was' ? nothing : hint(text(`edit.draft.${draft.is}`))} ${fields?.view(json, faults)}
        ${field('json', text('edit.json'), {
          ...{ value: json, fault: faults.json, hint: fields?.hint ?? '', rows: 16, class: 'code-input' },
          ...{ spellcheck: 'false', dir: 'ltr', autocapitalize: 'off' },
        })}
        ${field('comment', text('comment'), { hint: text('comment.hint'), rows: 2, maxlength: 1000 })}
      `;
    },
    submit: (isSending) => html`
      <button type="submit" class="button is-primary" ?disabled=${isSending}>
        ${icon('retrying')}${text('edit.submit')}
      </button>
    `,
    onInput(name, value) {
      if (name === 'json') json = value;
      else if (fields) json = fields.onInput(json, name, value);
    },
    check: () => ({ json: isRecord(parseJson(json)) ? '' : text('edit.fault') }),
    send({ comment }) {
      const body = parseJson(json);
      return page.startOperation(`${cycle.path}/edit`, {
        body,
        cycle: cycle.current(),
        comment: comment?.trim() || undefined,
      });
    },
    explain,
  });
}
