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
/** More groups than this would push the letters out of view. */
const FEW = { alone: 4, belowCauses: 2 };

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
  let showsAll = false;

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

  function sampling() {
    if (scope().queue === undefined) return nothing;
    const seconds = samplingSince === undefined ? undefined : (performance.now() - samplingSince) / 1_000;
    const label = text('sample.take', { seconds: SAMPLE_SECONDS });
    const disabledReason = seconds === undefined ? undefined : text('sample.running');
    return html`<div class="line to-end" id="sampling">
      ${seconds === undefined ? nothing : html`<progress max=${SAMPLE_SECONDS} value=${seconds} aria-label=${text('sample.running')}></progress>`}
      ${operatorButton(desk, 'run', () => void takeSample(), { className: 'is-small is-plain', isDirect: true, label, disabledReason })}
    </div>`;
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

  /** @param {Explanation['groups'][number]} group */
  const isChosen = ({ where }) => JSON.stringify(filter.current().where) === JSON.stringify(where);

  /** @param {Explanation['groups'][number]} group @param {Explanation} of */
  function row(group, of) {
    const { where, letters, retrying, recovered, sampled, after_deploy: deploy } = group;
    const state = retrying > 0 ? scope().state : 'dead';
    const choose = () =>
      filter.change({
        ...(isChosen(group) ? { where: undefined } : { where, state }),
        q: undefined,
        message_id: undefined,
      });
    const fits = changeFilter({ state: 'dead' }, { ...scope(), state, where });
    const command = {
      selection: { filter: commandFilter(fits) },
      scope: text(retrying > 0 ? 'explanation.scope-retrying' : 'explanation.scope'),
      inWords: filter.inWords(fits),
    };
    const notes = [
      of.recovered > 0 && text('explanation.recovered', { n: formats.number(recovered) }),
      of.compared_with.includes('sample') && text('explanation.sampled', { n: formats.number(sampled) }),
      retrying > 0 && text('explanation.retrying', { n: formats.number(retrying) }),
    ];
    return html`<li class="group entry" data-outcome="dead">
      <p class="group-count toned big">${of.estimated ? '~' : ''}${formats.number(letters)}</p>
      <div>
        <h3>
          <button type="button" class="entry-name conditions" aria-pressed=${isChosen(group)} @click=${choose}>
            ${where.map((one) => html`<code>${foreignText(one)}</code> `)}
          </button>
        </h3>
        <p class="note">${notes.filter(Boolean).join(' · ')}</p>
        ${afterDeploy(deploy)}
      </div>
      <div class="group-actions line">
        ${commandButtons(desk, 'dead', command, { className: 'is-small is-plain', of: where.join(' '), areForeign: true })}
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

  function whyEmpty() {
    const { state, queue: _queue, ...narrowing } = scope();
    if (Object.values(narrowing).some(Boolean)) return text('explanation.none-fit');
    return text(state === 'retrying' ? 'explanation.none-retrying' : 'explanation.none');
  }

  /** Returns the sentences that say how to read the counts. @param {Explanation} of */
  function caveats({ letters, groups, frequent, unexplained, unread, unknown_fates: unknown, ...of }) {
    const sumOf = (/** @type {Explanation['groups']} */ some) => some.reduce((sum, group) => sum + group.letters, 0);
    const overlaps = groups.length > 1 && sumOf(groups) > letters - unexplained;
    const { q, where, message_id: id } = filter.current();
    const isNarrowed = Boolean(q ?? id) || (where !== undefined && ![...groups, ...frequent].some(isChosen));
    return [
      (overlaps || (frequent.length > 1 && sumOf(frequent) > unexplained)) && text('explanation.overlap'),
      isNarrowed && text('explanation.unfiltered'),
      unread > 0 && count('explanation.unread', unread),
      unknown > 0 && count('explanation.unknown', unknown),
      of.estimated && text('explanation.estimated'),
      of.suggests_sample && scope().queue !== undefined && text('sample.suggested'),
    ].filter(Boolean);
  }

  function toggleAll() {
    showsAll = !showsAll;
    desk.draw();
  }

  /** @param {Explanation} of @param {number} few */
  function content(of, few) {
    const { letters, recovered, unexplained, groups, frequent } = of;
    if (letters === 0) return html`<p class="note">${whyEmpty()}</p>`;
    const isCompared = recovered > 0 || of.compared_with.includes('sample');
    const why = frequent.length > 0 ? text('explanation.frequent') : isCompared ? text('explanation.chance') : '';
    const all = [...groups, ...frequent];
    const isListed = (/** @type {(typeof all)[number]} */ group) =>
      showsAll || all.indexOf(group) < few || isChosen(group);
    const more = html`<button type="button" class="link" aria-expanded=${showsAll} @click=${toggleAll}>
      ${showsAll ? text('explanation.fewer') : text('explanation.all', { n: all.length })}
    </button>`;
    return html`<div class="stack">
      ${sampleFailure && html`<p class="well small" data-tone="bad" role="alert">${foreignText(sampleFailure)}</p>`}
      ${of.sample ? sampleNotes(of.sample) : nothing} ${groups.length === 0 ? afterDeploy(of.after_deploy) : nothing}
      ${of.failed_in_row ? html`<p class="well small" data-tone="warn">${text('explanation.in-row')}</p>` : nothing}
      ${list('explained', groups.filter(isListed), of)}
      ${unexplained > 0 ? html`<p class="small">${count('explanation.unexplained', unexplained)} ${frequent.length === 0 || frequent.some(isListed) ? why : ''}</p>` : nothing}
      ${list('frequent', frequent.filter(isListed), of)}
      ${
        of.shared.length > 0
          ? html`<p class="note conditions">
              ${text('explanation.shared')} ${of.shared.map((one) => html`<code>${foreignText(one)}</code> `)}
            </p>`
          : nothing
      }
      <p class="note">${[headline(of), ...caveats(of)].join(' ')} ${all.length > few ? more : nothing}</p>
    </div>`;
  }

  return (/** @type {boolean} */ isShown, isBelowCauses = false) => {
    const isViewer = desk.session.isViewer();
    const wanted = isShown && isViewer ? JSON.stringify(scope()) : '';
    if (asked !== wanted) {
      [asked, found, sampleFailure, showsAll] = [wanted, undefined, '', false];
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
      { isBusy, head: isViewer && found?.letters ? sampling() : nothing },
      html`${isViewer ? found && content(found, isBelowCauses ? FEW.belowCauses : FEW.alone) : login}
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
