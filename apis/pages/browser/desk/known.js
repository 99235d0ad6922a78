// Lists, adds and removes the known causes of one queue.
import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { EVERY, operatorButton, whyStale } from '../dead-letters/components.js';
import { knownTexts } from '../text/known-texts.js';
import { field, openForm } from '../view/forms.js';
import { foreignText, panel, stateOf } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask, post } from '../view/request.js';

/** @import { KnownAdded, KnownList, ShownCause } from '../../../web/desk/known-schema.ts' */
/** @import { Queue } from '../../../web/desk/queue-schema.ts' */
/** @import { Desk } from '../dead-letters/components.js' */
/** @typedef {typeof import('../text/texts.js').texts & typeof import('../text/queue-texts.js').queueTexts & typeof knownTexts} Texts */
/** @typedef {import('../view/page.js').Page<Texts> & Desk} KnownPage */

const PATH = '/v0/known-causes';
const EFFECTS = /** @type {const} */ (['keep', 'no_retry', 'discard']);
const TONES = { active: 'info', escalated: 'bad', ended: 'none' };

/** @param {Desk} desk @param {() => string | undefined} chosen the name of the queue @param {() => void} onChanged */
export function createKnownCauses(desk, chosen, onChanged) {
  desk.addTexts(knownTexts);
  const page = /** @type {KnownPage} */ (/** @type {unknown} */ (desk));
  const { text, count } = page.text;
  /** @type {ShownCause[] | undefined} */
  let causes;
  /** The server's hints about the cause that was added last. @type {string[]} */
  let hints = [];

  const poll = createPoll(desk, {
    read: async (signal) => /** @type {KnownList} */ (await ask(PATH, { queue: chosen() }, signal)),
    every: () => EVERY,
    onAnswer: (answer) => (causes = answer.known_causes),
    onFailure(status) {
      if (status === 401) causes = undefined;
    },
  });

  /** @param {string} said */
  function finish(said) {
    page.announce(said);
    poll.now();
    onChanged();
  }

  /** @param {string} queue @param {ShownCause} [earlier] a cause to add again, whose selection stays */
  function add(queue, earlier) {
    const { queues = [queue], queue_patterns: patterns = [], cause_key: key } = earlier ?? {};
    const [limit, ...otherLimits] = earlier?.unless_over ?? [];
    openForm(desk, {
      title: text('known.add'),
      first: earlier ? '[name=note]' : '[name=where]',
      view: (faults) => html`
        <p class="firm clamp">${foreignText([...queues, ...patterns].join(', '))}</p>
        <p>${text('known.lead')}</p>
        ${field('where', text('known.where'), {
          rows: 2,
          hint: text('known.where.hint'),
          value: earlier?.where.join('\n') ?? '',
          readonly: earlier !== undefined,
          spellcheck: 'false',
        })}
        ${field('note', text('known.note'), { value: earlier?.note ?? '', fault: faults.note, maxlength: 500, autocomplete: 'off' })}
        ${field('for', text('known.for'), { value: '7d', hint: text('known.for.hint') })}
        ${field('limit', text('known.limit'), { value: otherLimits.length > 0 ? '' : (limit ?? ''), hint: text('known.limit.hint') })}
        <div class="field stack">
          <label for="field-effect">${text('known.effect')}</label>
          <select id="field-effect" name="effect">
            ${EFFECTS.map((one) => html`<option value=${one} ?selected=${one === earlier?.effect}>${text(`known.effect.${one}`)}</option>`)}
          </select>
        </div>
      `,
      check: ({ note = '' }) => ({ note: note.trim() === '' ? text('known.note.missing') : '' }),
      submit: () => html`<button type="submit" class="button is-primary">${text('known.add')}</button>`,
      async send({ where = '', note, for: duration = '', limit: rate = '', effect }) {
        const lines = where.split('\n').map((line) => line.trim());
        const conditions = earlier?.where ?? lines.filter(Boolean);
        const command = {
          ...(queues.length > 0 && { queues }),
          ...(patterns.length > 0 && { queue_patterns: patterns }),
          ...(conditions.length > 0 && { where: conditions }),
          ...(key && { cause_key: key }),
          ...(duration.trim() && { for: duration.trim() }),
          ...(rate.trim() && { unless_over: rate.trim() }),
          note,
          effect,
        };
        const added = /** @type {KnownAdded} */ (await page.withLogin(() => post(PATH, command)));
        hints = added.hints;
        finish(count('known.added', added.letters.dead + added.letters.retrying + added.letters.discarded));
      },
    });
  }

  /** @param {ShownCause} cause */
  const remove = ({ id, note }) =>
    openForm(desk, {
      title: text('known.remove'),
      className: 'is-narrow',
      view: () =>
        html`<p class="firm clamp">${foreignText(note)}</p>
          <p>${text('known.remove.lead')}</p>`,
      submit: () => html`<button type="submit" class="button is-danger">${text('known.remove')}</button>`,
      async send() {
        await page.withLogin(() => post(`${PATH}/${id}/remove`, {}));
        hints = [];
        finish(text('known.removed'));
      },
    });

  /** @param {Queue} queue @param {'add' | 'renew' | 'remove'} change @param {() => unknown} run */
  const buttonFor = ({ teams }, change, run) =>
    operatorButton(desk, change === 'remove' ? 'discard' : 'edit', run, {
      className: 'is-small',
      label: text(`known.${change}`),
      disabledReason: page.session.isOperatorOf(teams) ? undefined : text('retries.viewer'),
    });

  /** @param {Queue} queue @param {ShownCause} cause */
  function entry(queue, cause) {
    const { state, note, actor, where, cause_key: key, effect, escalation, letters } = cause;
    const selection = [...where, ...(key ? [text('known.cause', { id: key.slice(0, 8) })] : [])].join(' · ');
    const limits = escalation?.over ?? cause.unless_over.join(', ');
    const { number, dateTime } = page.formats;
    const counts = {
      dead: number(letters.dead),
      retrying: number(letters.retrying),
      discarded: number(letters.discarded),
    };
    return html`<li class="entry stack small" data-state=${state} data-tone=${TONES[state]}>
      <p class="firm">${foreignText(note)}</p>
      <p>${foreignText(selection || text('known.all'))} <span class="pill">${text(`known.effect.${effect}`)}</span></p>
      <p class="note">${text('known.letters', counts)}</p>
      <p class=${state === 'escalated' ? 'fault firm' : 'note'}>
        ${foreignText(text(`known.${state}`, { actor, limits, time: dateTime(cause.ends_at) }))}
      </p>
      <div class="cluster">
        ${state === 'active' ? nothing : buttonFor(queue, 'renew', () => add(queue.queue, cause))}
        ${buttonFor(queue, 'remove', () => remove(cause))}
      </div>
    </li>`;
  }

  return {
    /** Call it when the queue or the session has changed. */
    load() {
      [causes, hints] = [undefined, []];
      (chosen() === undefined ? poll.stop : poll.now)();
    },
    /** @param {Queue} queue */
    view: (queue) =>
      panel(
        'known-causes',
        text('known.title'),
        { head: html`<div class="to-end">${buttonFor(queue, 'add', () => add(queue.queue))}</div>` },
        html`${hints.map((hint) => html`<p class="well small" data-tone="warn" lang="en">${foreignText(hint)}</p>`)}
          <ul class="list" ?hidden=${!causes?.length}>
            ${repeat(
              causes ?? [],
              ({ id }) => id,
              (cause) => entry(queue, cause),
            )}
          </ul>
          ${stateOf('known-state', whyStale(desk, poll) || (causes?.length === 0 ? text('known.none') : ''))}`,
      ),
  };
}
