// What the dead letters of a queue or a cause have in common.
import { html, nothing } from 'lit-html';
import { repeat } from 'lit-html/directives/repeat.js';
import { reloads } from '../dead-letters/commands.js';
import { commandButtons, operatorButton, whyStale } from '../dead-letters/components.js';
import { changeFilter, commandFilter } from '../dead-letters/filter.js';
import { queueTexts } from '../text/queue-texts.js';
import { bones, button, foreignText, panel, stateOf } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask, post, whyItFailed } from '../view/request.js';

/** @import { Explanation } from '../../../web/desk/explanation.ts' */
/** @import { Desk } from '../dead-letters/components.js' */
/** @import { FilterForm } from '../dead-letters/filter.js' */

/** In milliseconds. If an answer takes long, we wait ten times as long instead. */
const EVERY = 4_000;
/** The sample and its explanation must fit into the minute after which `post` and many proxies give up. */
const SAMPLE_SECONDS = 30;
/** With fewer messages, a sample only reveals the strongest differences. */
const SMALL_SAMPLE = 100;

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
  /** When the running sample began, according to `performance.now()`. @type {number | undefined} */
  let samplingSince;
  let sampleFailure = '';

  /** The other filters would hide the remaining groups once one is chosen. */
  function scope() {
    const { queue, queues, cause_key, kind, kinds, source, died_from, died_before } = filter.current();
    // The brake may hold the retries of a whole incident, so the tab of dead letters explains the retrying ones, too.
    const state = filter.current().state === 'retrying' ? 'retrying' : 'dead_or_retrying';
    return { state, queue, queues, cause_key, kind, kinds, source, died_from, died_before };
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

  /** The result stays until the letters are changed or others are chosen, because a poll would replace it with a weaker one. */
  async function takeSample() {
    const askedThen = asked;
    const timer = setInterval(desk.draw, 1_000);
    [samplingSince, sampleFailure] = [performance.now(), ''];
    desk.draw();
    try {
      const answer = await post('/v0/dead-letters/explanation/sample', { ...scope(), seconds: SAMPLE_SECONDS });
      if (asked === askedThen) {
        poll.stop();
        found = /** @type {Explanation} */ (answer);
      }
    } catch (error) {
      if (asked === askedThen) sampleFailure = whyItFailed(error, texts);
    }
    clearInterval(timer);
    samplingSince = undefined;
    desk.draw();
  }

  /** @param {NonNullable<Explanation['sample']>} sample */
  const sampleNotes = ({ messages, ended_by: end, unsampled_letters: unsampled }) =>
    [
      messages === 0 ? text('sample.empty') : messages < SMALL_SAMPLE && count('sample.small', messages),
      end === 'bindings' && text('sample.unbound'),
      unsampled > 0 && count('sample.unsampled', unsampled),
    ].map((note) => (note ? html`<p class="well small" data-tone="warn">${note}</p>` : nothing));

  /** @param {Explanation} of */
  function sampling(of) {
    if (scope().queue === undefined) return nothing;
    const seconds = samplingSince === undefined ? undefined : (performance.now() - samplingSince) / 1_000;
    const label = text('sample.take', { seconds: SAMPLE_SECONDS });
    const disabledReason = seconds === undefined ? undefined : text('sample.running');
    return html`<div class="line sampling" id="sampling">
        ${operatorButton(desk, 'run', () => void takeSample(), { className: 'is-small', isDirect: true, label, disabledReason })}
        ${
          seconds === undefined
            ? html`<p class="note">${of.suggests_sample ? text('sample.suggested') : ''}</p>`
            : html`<progress max=${SAMPLE_SECONDS} value=${seconds} aria-label=${text('sample.running')}></progress>`
        }
      </div>
      ${sampleFailure && html`<p class="well small" data-tone="bad" role="alert">${foreignText(sampleFailure)}</p>`}`;
  }

  /** @param {string | null} time */
  const afterDeploy = (time) =>
    time === null
      ? nothing
      : html`<p class="small">${text('explanation.deploy', { time: formats.dateTime(time) })}</p>`;

  /** @param {Explanation} of */
  function headline({ dead, retrying, recovered, earlier, sample, compared_with: used }) {
    const letters =
      retrying > 0
        ? count('explanation.both', retrying, { dead: formats.number(dead) })
        : count('explanation.dead', dead);
    if (used.length === 0) return text('explanation.alone', { letters });
    const sizes = { recovered, earlier, sample: sample?.messages ?? 0, bindings: 0 };
    const evidence = used.map((basis) => count(`explanation.with.${basis}`, sizes[basis])).join('; ');
    return text('explanation.compared', { letters, evidence });
  }

  /** @param {Explanation['groups'][number]} group @param {Explanation} of */
  function row({ where, letters, retrying, recovered, sampled, after_deploy: deploy }, of) {
    const isChosen = JSON.stringify(filter.current().where) === JSON.stringify(where);
    const state = retrying > 0 ? scope().state : 'dead';
    const choose = () =>
      filter.change({ ...(isChosen ? { where: undefined } : { where, state }), q: undefined, message_id: undefined });
    const fits = changeFilter({ state: 'dead' }, { ...scope(), state, where });
    const command = {
      selection: { filter: commandFilter(fits) },
      scope: text(retrying > 0 ? 'explanation.scope-retrying' : 'explanation.scope'),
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
        ${of.compared_with.includes('sample') ? html`<p class="note">${text('explanation.sampled', { n: formats.number(sampled) })}</p>` : nothing}
        ${retrying > 0 ? html`<p class="note">${text('explanation.retrying', { n: formats.number(retrying) })}</p>` : nothing}
        ${afterDeploy(deploy)}
      </div>
      <div class="group-actions line">
        ${commandButtons(desk, 'dead', command, { className: 'is-small', of: where.join(' '), areForeign: true })}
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
    if (letters === 0)
      return html`<p class="note">
        ${text(scope().state === 'retrying' ? 'explanation.none-retrying' : 'explanation.none')}
      </p>`;
    const isCompared = recovered > 0 || of.compared_with.includes('sample');
    const why = frequent.length > 0 ? text('explanation.frequent') : isCompared ? text('explanation.chance') : '';
    return html`<div class="stack">
      <p class="small">${headline(of)}</p>
      ${of.sample ? sampleNotes(of.sample) : nothing} ${of.groups.length === 0 ? afterDeploy(of.after_deploy) : nothing}
      ${of.failed_in_row ? html`<p class="well small" data-tone="warn">${text('explanation.in-row')}</p>` : nothing}
      ${list('explained', of.groups, of)}
      ${unexplained > 0 ? html`<p class="small">${count('explanation.unexplained', unexplained)} ${why}</p>` : nothing}
      ${sampling(of)} ${list('frequent', frequent, of)}
      ${
        of.shared.length > 0
          ? html`<p class="note conditions">
              ${text('explanation.shared')} ${of.shared.map((one) => html`<code>${foreignText(one)}</code> `)}
            </p>`
          : nothing
      }
      ${unread > 0 ? html`<p class="note">${count('explanation.unread', unread)}</p>` : nothing}
      ${of.unknown_fates > 0 ? html`<p class="note">${count('explanation.unknown', of.unknown_fates)}</p>` : nothing}
      ${of.estimated ? html`<p class="note">${text('explanation.estimated')}</p>` : nothing}
    </div>`;
  }

  return (/** @type {boolean} */ isShown) => {
    const isViewer = desk.session.isViewer();
    const wanted = isShown && isViewer ? JSON.stringify(scope()) : '';
    if (asked !== wanted) {
      [asked, found, sampleFailure] = [wanted, undefined, ''];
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
