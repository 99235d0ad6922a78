import { html, nothing } from 'lit-html';
import { messageLink, shortId } from '../view/hash-link.js';
import { foreignText, icon } from '../view/html.js';

/** @import { MessageDetails } from '../../../web/messages/details.ts' */
/** @import { TimelineAttempt } from '../../../web/messages/timeline.ts' */
/** @import { Relative, Relatives } from '../../../web/messages/relatives.ts' */
/** @import { Text } from '../text/language.js' */
/** @import { Page } from '../view/page.js' */

/**
 * Returns the outcome to display. A message that stopped before its last step is stored as a success, but shown as not completed.
 * @template {string} Outcome @param {{ outcome: Outcome, step_number?: number, steps?: number }} attempt
 */
export const shownOutcome = ({ outcome, step_number: at = 0, steps = 0 }) =>
  outcome === 'succeeded' && at < steps ? 'ended' : outcome;

/** Returns the label for a message that ended before its last step, based on its result. @param {Text} texts @param {string | undefined} result */
export const endedBecause = ({ text, known }, result) => known(`status.${result}`, text('outcome.ended'));

/**
 * Returns the name of an attempt's step. For a retry or a failure, also includes the attempt number.
 * @param {Text} texts @param {{ outcome: string | null, step?: string, step_attempt?: number }} attempt
 */
export function stepOf({ text, known }, { outcome, step = '', step_attempt: attempt }) {
  const name = known(`step.${step}`, step);
  const hasFailed = outcome === 'retrying' || outcome === 'dead';
  if (attempt === undefined || (attempt === 1 && !hasFailed)) return name;
  return text('message.step.attempt', { step: name, attempt });
}

/** Lists a message's attempts and shows when the next attempt is due. @param {Page} page @param {MessageDetails} message */
export function timeline({ text: texts, formats, clock }, message) {
  const { text, known } = texts;
  const { max_attempts: of, position, next_attempt_at: due } = message;

  const hasVersions = new Set(message.timeline.flatMap(({ version }) => version ?? [])).size > 1;

  /** @param {TimelineAttempt} attempt */
  function entry({ cycle, attempt, record, at, error, ...more }) {
    const isWaiting = message.wait && cycle === position?.cycle && attempt === position.attempt;
    const outcome = isWaiting ? 'waiting' : shownOutcome({ ...more, outcome: more.outcome ?? 'unknown' });
    const title = more.step === undefined ? text('message.attempt', { attempt, of }) : stepOf(texts, more);
    const facts = [
      more.duration_ms !== null && text('message.took', { duration: formats.duration(more.duration_ms) }),
      more.consumer !== null && text('message.by', { consumer: more.consumer }),
      more.version !== undefined &&
        hasVersions &&
        text('message.version', { time: formats.preciseTime(new Date(more.version / 1000).toISOString()) }),
      more.next_attempt_at !== null &&
        outcome === 'retrying' &&
        text('message.due', { time: formats.preciseTime(more.next_attempt_at) }),
      record !== 'recorded' && record !== 'kept' && text(`message.record.${record}`),
    ];
    return html`<li class="attempt" data-outcome=${outcome} data-record=${record}>
      ${icon(outcome === 'advanced' ? 'succeeded' : outcome)}
      <p class="headline">
        <strong>${foreignText(cycle > 0 ? `${title}, ${text('messages.cycle', { cycle })}` : title)}</strong>
        <span class="small toned firm"
          >${outcome === 'ended' ? endedBecause(texts, more.result) : text(outcome === 'waiting' ? 'message.state.waiting' : `outcome.${outcome}`)}</span
        >
        ${at && html`<time class="note" datetime=${at} title=${formats.dateTime(at)}>${formats.preciseTime(at)}</time>`}
      </p>
      ${
        error &&
        html`<p class="small error">${known(`kind.${error.kind}`, error.kind)}: ${foreignText(error.message)}</p>`
      }
      <p class="note">${facts.filter((fact) => fact !== false).join(' · ')}</p>
    </li>`;
  }

  function next() {
    const { job } = message;
    if (job?.started_at) {
      const duration = formats.duration(Math.max(1000, clock.now() - Date.parse(job.started_at)));
      return html`<li class="attempt" data-outcome="running">
        ${icon('play')}
        <p class="headline">
          <strong>${text('message.attempt.only', { attempt: job.attempt })}</strong>
          <span class="small toned firm">${text('message.running-for', { duration })}</span>
          <time class="note" datetime=${job.started_at}>${formats.preciseTime(job.started_at)}</time>
        </p>
      </li>`;
    }
    if (message.wait) return nothing;
    // A message queued behind another has no known start time.
    if (message.line?.behind || message.state !== 'waiting' || !due || !position || !of) return nothing;
    const last = message.timeline.at(-1);
    const attempt = position.attempt + 1;
    const failed = last?.outcome === 'retrying' ? last.step_attempt : undefined;
    const title =
      last && failed !== undefined
        ? stepOf(texts, { ...last, step_attempt: failed + 1 })
        : text(last?.step === undefined ? 'message.next' : 'message.next.step', { attempt, of });
    const left = Date.parse(due) - clock.now();
    const countdown = left < 500 ? text('message.next.now') : formats.fromNow(left);
    return html`<li class="attempt quiet" data-outcome="waiting">
      ${icon('waiting')}
      <p class="headline">
        <strong>${foreignText(title)}</strong>
        <strong class="toned" aria-live="off">${countdown}</strong>
        <time class="note" datetime=${due}>${formats.preciseTime(due)}</time>
      </p>
    </li>`;
  }

  return html`<ol>
    ${message.timeline.map(entry)} ${next()}
  </ol>`;
}

/**
 * Renders links to a message's parent and follow-ups.
 * @param {Page} page @param {Relatives} message
 */
export function relatives({ text: { text }, formats }, message) {
  const { parent, follow_ups: followUps, more_follow_ups: hasMore } = message;
  /** @param {Relative} relative */
  function entry({ message_id: id, kind, state, job_state: shown, next_attempt_at: due, sent_by: { cycle, attempt } }) {
    const facts = [
      text(`message.state.${shown ?? state}`),
      ...(due === null || shown === 'running' ? [] : [text('message.relative.due', { time: formats.dateTime(due) })]),
      text('message.relative.sent', { attempt }),
      ...(cycle > 0 ? [text('messages.cycle', { cycle })] : []),
    ];
    return html`<li>
      <a class="link" href=${messageLink.hashOf(id)}>${foreignText(kind)} <code>${shortId(id)}</code></a>
      <span class="note">${facts.join(' · ')}</span>
    </li>`;
  }
  /** @param {string} title @param {Relative[]} list */
  const section = (title, list) =>
    html`<h3>${title}</h3>
      <ol class="small">
        ${list.map(entry)}
      </ol>`;
  return [
    parent ? section(text('message.parent'), [parent]) : nothing,
    followUps ? section(text(hasMore ? 'message.follow-ups.latest' : 'message.follow-ups'), followUps) : nothing,
  ];
}

/** Preformatted text that can be scrolled by keyboard. @param {string} label @param {string} code */
export const codeBlock = (label, code) =>
  html`<pre class="code" tabindex="0" role="group" aria-label=${label}><code dir="ltr">${code}</code></pre>`;

/** Renders the last error's stack trace in a collapsed section. @param {Text} texts @param {string | null | undefined} stack */
export const stackOf = ({ text }, stack) =>
  stack
    ? html`<details class="fold box stack-trace">
        <summary><span class="firm">${text('message.stack')}</span></summary>
        ${codeBlock(text('message.stack'), stack)}
      </details>`
    : nothing;

/** A hint about the content below it. @param {unknown} said @param {string} [id] */
export const hint = (said, id) =>
  html`<p class="well line small" data-tone="warn" id=${id ?? nothing}>${icon('info')}${said}</p>`;

/** The title of a message, or a note that the message is unreadable. @param {Text} texts @param {string | null | undefined} title */
export function messageTitle({ text }, title) {
  if (!title) return html`<p class="message-title big is-unread">${text('message.text-gone')}</p>`;
  const name = foreignText(title);
  if (title.length <= 200) return html`<p class="message-title big">${name}</p>`;
  // A long name scrolls, so it must be reachable by keyboard.
  return html`<p class="message-title big" tabindex="0" role="group" aria-label=${text('message.name')}>${name}</p>`;
}

/** A list of names and values; empty values are left out. @param {[name: string, value: unknown][]} facts */
export const factList = (facts) =>
  html`<dl class="facts well small">
    ${facts.map(
      ([name, value]) =>
        value &&
        html`<div>
          <dt>${name}</dt>
          <dd>${value}</dd>
        </div>`,
    )}
  </dl>`;
