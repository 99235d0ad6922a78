// What the dead letters of a queue or a cause have in common.
import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { reloads } from '../dead-letters/commands.js';
import { commandButtons, whyStale } from '../dead-letters/components.js';
import { changeFilter, commandFilter } from '../dead-letters/filter.js';
import { queueTexts } from '../text/queue-texts.js';
import { bones, button, foreignText, panel, stateOf } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask } from '../view/request.js';

/** @import { Explanation } from '../../../web/desk/explanation.ts' */
/** @import { Desk } from '../dead-letters/components.js' */
/** @import { FilterForm } from '../dead-letters/filter.js' */

/** In milliseconds. If an answer takes long, we wait ten times as long instead. */
const EVERY = 4_000;

/** Returns the view. It only asks the server while `isShown`. @param {Desk} desk @param {FilterForm} filter */
export function createExplanation(desk, filter) {
  desk.addTexts(queueTexts);
  const { formats, text: texts } = /** @type {import('./figures.js').QueuePage} */ (/** @type {unknown} */ (desk));
  const { text, count } = texts;
  /** @type {Explanation | undefined} */
  let found;
  /** The query of `found` as JSON, or empty while nothing is shown. */
  let asked = '';
  let took = 0;

  /** The other filters would hide the remaining groups once one is chosen. */
  function scope() {
    const { queue, queues, cause_key, kind, kinds, source, died_from, died_before } = filter.current();
    return { queue, queues, cause_key, kind, kinds, source, died_from, died_before };
  }

  const poll = createPoll(desk, {
    async read(signal) {
      const began = performance.now();
      const answer = /** @type {Explanation} */ (await ask('/v0/dead-letters/explanation', scope(), signal));
      took = performance.now() - began;
      return answer;
    },
    every: () => Math.max(EVERY, 10 * took),
    onAnswer: (answer) => (found = answer),
  });
  reloads.add(() => asked !== '' && poll.now());

  /** @param {Explanation['groups'][number]} group @param {Explanation} of */
  function row({ where, letters, recovered }, of) {
    const isChosen = JSON.stringify(filter.current().where) === JSON.stringify(where);
    const choose = () => filter.change({ where: isChosen ? undefined : where, q: undefined, message_id: undefined });
    const fits = changeFilter({ state: 'dead' }, { ...scope(), where });
    const command = {
      selection: { filter: commandFilter(fits) },
      scope: text('explanation.scope'),
      inWords: filter.inWords(fits),
    };
    return html`<li class="group entry" data-outcome="dead">
      <p class="group-count toned big">${of.estimated ? '~' : ''}${formats.number(letters)}</p>
      <div>
        <h3>
          <button type="button" class="entry-name conditions" aria-pressed=${isChosen} @click=${choose}>
            ${where.map((one) => html`<code>${foreignText(one)}</code> `)}
          </button>
        </h3>
        <p class="note">${of.recovered > 0 ? text('explanation.recovered', { n: formats.number(recovered) }) : ''}</p>
      </div>
      <div class="group-actions line">
        ${commandButtons(desk, 'dead', command, { className: 'is-small', of: where.join(' ') })}
      </div>
    </li>`;
  }

  /** @param {string} id @param {Explanation['groups']} groups @param {Explanation} of */
  const list = (id, groups, of) =>
    groups.length === 0
      ? nothing
      : html`<ul
          class="list"
          id=${id}
          .style=${`--digits: ${formats.number(of.letters).length + Number(of.estimated)}`}
        >
          ${repeat(
            groups,
            ({ where }) => JSON.stringify(where),
            (group) => row(group, of),
          )}
        </ul>`;

  /** @param {Explanation} of */
  function content(of) {
    const { letters, recovered, unexplained, frequent, unread } = of;
    if (letters === 0) return html`<p class="note">${text('explanation.none')}</p>`;
    const why = frequent.length > 0 ? text('explanation.frequent') : recovered > 0 ? text('explanation.chance') : '';
    return html`<div class="stack">
      <p class="small">
        ${
          recovered > 0
            ? count('explanation.compared', letters, { recovered: formats.number(recovered) })
            : count('explanation.alone', letters)
        }
      </p>
      ${of.failed_in_row ? html`<p class="well small" data-tone="warn">${text('explanation.in-row')}</p>` : nothing}
      ${list('explained', of.groups, of)}
      ${unexplained > 0 ? html`<p class="small">${count('explanation.unexplained', unexplained)} ${why}</p>` : nothing}
      ${list('frequent', frequent, of)}
      ${unread > 0 ? html`<p class="note">${count('explanation.unread', unread)}</p>` : nothing}
      ${of.unknown_fates > 0 ? html`<p class="note">${count('explanation.unknown', of.unknown_fates)}</p>` : nothing}
      ${of.estimated ? html`<p class="note">${text('explanation.estimated')}</p>` : nothing}
    </div>`;
  }

  return (/** @type {boolean} */ isShown) => {
    const isViewer = desk.session.isViewer();
    const wanted = isShown && isViewer ? JSON.stringify(scope()) : '';
    if (asked !== wanted) {
      [asked, found] = [wanted, undefined];
      (wanted === '' ? poll.stop : poll.now)();
    }
    if (!isShown) return nothing;
    const failure = isViewer ? whyStale(desk, poll) : '';
    const isBusy = isViewer && !found && failure === '';
    const login = html`<p class="well small">
      ${text('explanation.login')} ${button(text('login.submit'), () => desk.askLogin(), 'link')}
    </p>`;
    return panel(
      'explanation',
      text('explanation.title'),
      { isBusy },
      html`${isViewer ? found && content(found) : login}
      ${
        isBusy
          ? html`<ul class="list">
              ${bones('bone', 2)}
            </ul>`
          : nothing
      }
      ${stateOf('explanation-state', failure)}`,
    );
  };
}
