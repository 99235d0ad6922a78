// Adds rules and their differences to the dialog of a command, so that it corrects many letters.
import { html, nothing } from 'lit-html';
import { openCommand } from '../dead-letters/operation-dialogs.js';
import { hint } from '../message/timeline.js';
import { correctionTexts } from '../text/correction-texts.js';
import { field } from '../view/forms.js';
import { foreignText, table } from '../view/html.js';

/** @import { Command, Desk } from '../dead-letters/components.js' */

const EXAMPLES = { rename: 'body.qty=body.quantity', set: 'body.currency=CHF', unset: 'header.x-test' };
const ACTIONS = /** @type {const} */ (['rename', 'set', 'unset']);

/** @param {Desk} page @param {Command} command */
export function openCorrection(page, command) {
  page.addTexts(correctionTexts);
  openCommand(page, command, createRules(page));
}

/** @param {Desk} page @returns {import('../dead-letters/operation-dialogs.js').Rules} */
function createRules({ text: { text, count }, formats }) {
  /** @type {Partial<Record<string, string[]>>} */
  let rules = {};
  return {
    current: () => (Object.values(rules).flat().length > 0 ? rules : undefined),
    onInput(name, value) {
      if (!Object.hasOwn(EXAMPLES, name)) return false;
      rules = { ...rules, [name]: value.split('\n').filter((line) => line.trim() !== '') };
      return true;
    },
    fields: () =>
      ACTIONS.map((name) =>
        field(name, text(`correct.${name}`), {
          ...{ hint: text(`correct.${name}.hint`), placeholder: EXAMPLES[name], rows: 1, class: 'code-input' },
          ...{ spellcheck: 'false', dir: 'ltr', autocapitalize: 'off' },
        }),
      ),
    differences({ examples, refusals, unchecked }) {
      const value = (/** @type {string | null} */ json) =>
        json === null ? text('correct.missing') : html`<code>${foreignText(json)}</code>`;
      const rows = examples.flatMap(({ differences }) =>
        differences.map(({ field: name, before, after }) => [foreignText(name), value(before), value(after)]),
      );
      const reasons = refusals.map((of) => [foreignText(of.reason), formats.number(of.count)]);
      return [
        rows.length > 0
          ? table([text('correct.examples'), text('correct.before'), text('correct.after')], rows)
          : nothing,
        reasons.length > 0 ? table([text('correct.refusals'), text('letters.title')], reasons) : nothing,
        unchecked > 0 ? hint(count('correct.unchecked', unchecked)) : nothing,
      ];
    },
  };
}
