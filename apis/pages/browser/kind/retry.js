import { html } from 'lit-html';
import { reloads } from '../dead-letters/commands.js';
import { operatorButton, whyNot } from '../dead-letters/components.js';
import { commandTexts } from '../text/command-texts.js';
import { field, openForm } from '../view/forms.js';
import { icon } from '../view/html.js';
import { post } from '../view/request.js';

/** Offers to make all retries of a kind due. @param {import('./address.js').KindPage} page @param {string} kind */
export function retryBar(page, kind) {
  const { text } = page.text;
  function confirm() {
    page.addTexts(commandTexts);
    openForm(page, {
      title: text('retry.title'),
      className: 'is-narrow',
      view: (faults) => html`
        <p>${text('retry.lead', { kind })}</p>
        ${field('rate', text('redrive.rate'), {
          ...{
            fault: faults.rate,
            hint: text('redrive.rate.hint'),
            unit: text('redrive.rate.unit'),
            inputmode: 'numeric',
          },
          ...{ type: 'number', min: 1, max: 100_000, step: 1, placeholder: text('redrive.rate.none') },
        })}
      `,
      submit: (isSending) =>
        html`<button type="submit" class="button is-primary" ?disabled=${isSending}>
          ${icon('play')}${text('retry.submit')}
        </button>`,
      check: (_, isInvalid) => ({ rate: isInvalid('rate') ? text('redrive.rate.wrong') : '' }),
      async send({ rate }) {
        await page.withLogin(() => post('/v0/messages/retry', { kind, rate: rate ? Number(rate) : undefined }));
        for (const reload of reloads) reload();
      },
    });
  }
  return html`<div class="list-bar cluster small">
    ${operatorButton(page, 'run', confirm, { className: 'is-primary to-end', label: text('retry.title') })}
    <p class="note wide">${whyNot(page)}</p>
  </div>`;
}
