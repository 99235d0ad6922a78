import { html, nothing } from 'lit-html';
import { join } from 'lit-html/directives/join.js';
import { kindLink } from '../view/hash-link.js';
import { button, foreignText, icon } from '../view/html.js';
import { post } from '../view/request.js';
import { shownCount } from '../view/states.js';

/** @import { KindOverview, Overview, Problem, ScheduleOverview, TableOverview } from '../../../web/status/schema.ts' */
/** @import { JobState } from '../../../../messages/job-state.ts' */
/** @import { LivePage } from './state.js' */

/**
 * A row of the overview: either a kind with its source tables, or a table that has no kind.
 * @typedef {{ name: string, verdict: Overview['verdict'], problems: Problem[], kind?: KindOverview, tables: TableOverview[] }} Row
 */

export const COLUMNS = /** @type {const} */ (['rate', 'waiting', 'oldest', 'running', 'retrying', 'dead']);

export const LOOKS = {
  ok: { tone: 'good', symbol: 'succeeded' },
  unknown: { tone: 'none', symbol: 'unknown' },
  warning: { tone: 'warn', symbol: 'alert' },
  problem: { tone: 'bad', symbol: 'dead' },
};

/** @param {Overview['verdict']} verdict @param {string} title @param {unknown} details */
export const verdictBanner = (verdict, title, details) =>
  html`<div class="verdict surface" data-tone=${LOOKS[verdict].tone}>
    ${icon(LOOKS[verdict].symbol)}
    <h2 class="toned">${title}</h2>
    <div class="small">${details}</div>
  </div>`;

/** @param {Record<string, string>} filter */
const lettersAt = (filter) => `desk?${new URLSearchParams(filter)}#groups`;

/** Renders a localized description of a problem. @param {Pick<LivePage, 'text' | 'formats'>} page @param {Problem} problem @param {string} now @param {string} [kind] */
export function problemNote({ text: { count, known }, formats }, problem, now, kind) {
  const { code, name = '', detail = '', since, section } = problem;
  const n = problem.count ?? 0;
  const age = formats
    .duration(since ? Math.max(1000, Date.parse(now) - Date.parse(since)) : n * 1000)
    .replace(/\.$/, '');
  const template = known(`problem.${code}`, '');
  // A problem that has no translation is shown in the server's words.
  const said = foreignText(template ? count(`problem.${code}`, n, { name, detail, age }) : problem.text);
  const addsDetail = detail && template && !template.includes('{detail}');
  const reason = addsDetail ? html`<span lang="en">${foreignText(detail)}</span>` : nothing;
  const place = section === 'lanes' ? kindLink({ name: kind }) : 'desk';
  return html`<p>${section ? html`<a href="${place}#${section}">${said}</a>` : said} ${reason}</p>`;
}

/** Like `problemNote`, but names the main cause of dead letters. @param {Pick<LivePage, 'text' | 'formats'>} page @param {KindOverview | undefined} kind @param {Problem} problem @param {string} now */
export function kindProblemNote(page, kind, problem, now) {
  if (problem.code !== 'dead_letters' || !kind?.top_cause) return problemNote(page, problem, now, kind?.kind);
  const { cause, cause_key, count: n } = kind.top_cause;
  return html`<p>
    ${page.text.count('problem.cause', n)}
    <a href=${lettersAt({ kind: kind.kind, cause_key })}>${foreignText(cause || '–')}</a>
  </p>`;
}

/** @param {LivePage} page @param {string} kind @param {ScheduleOverview} schedule @param {string} now */
function scheduleNote(page, kind, schedule, now) {
  const { text, known } = page.text;
  const { cron, time_zone: zone, next_at: next, last_at: last, last_message_id: id, last_state: state } = schedule;
  /** @param {'next' | 'due' | 'last'} key @param {string} at */
  const time = (key, at) => {
    const when = page.formats.fromNow(Date.parse(at) - Date.parse(now));
    return html`<time datetime=${at} title=${page.formats.dateTime(at)}>${text(`schedule.${key}`, { when })}</time>`;
  };
  async function run() {
    const answer = await page.withLogin(() => post(`/v0/schedules/${encodeURIComponent(kind)}/run`));
    page.openMessage(/** @type {{ message_id: string }} */ (answer).message_id);
  }
  const lastRun = last ? [time('last', last), known(`schedule.state.${state}`, '')] : text('schedule.none');
  const label = html`${text('schedule.run')}<span class="unseen"> ${kind}</span>`;
  const parts = [
    id ? button(lastRun, () => page.openMessage(id), 'link') : lastRun,
    next && time(next < now ? 'due' : 'next', next),
    page.session.current()?.role === 'operator' && button(label, () => void page.attempt('schedule', run), 'link'),
  ];
  return html`<p class="note"><code>${cron}</code> ${zone}${parts.filter(Boolean).map((part) => [' · ', part])}</p>`;
}

/** @param {LivePage} page @param {Row} row @param {string} now the time of the answer */
export function overviewRow(page, { name, verdict, problems, kind, tables }, now) {
  const { formats } = page;
  const { text, count } = page.text;
  const ageOf = (/** @type {string} */ time) => Math.max(0, Date.parse(now) - Date.parse(time));

  /** @param {TableOverview} of */
  function tableNote({ source, table, state, rows, copy }) {
    const left = copy?.seconds_left ?? null;
    const facts = [
      text('table.name', { table, source }),
      rows !== null && count('table.rows', rows),
      text(`table.state.${state}`),
      copy && count('table.copied', copy.rows),
      left !== null && text('table.left', { time: formats.duration(Math.max(1, left) * 1000) }),
    ];
    return html`<p class="note">${foreignText(facts.filter(Boolean).join(' · '))}</p>`;
  }

  /** @param {JobState} state @param {unknown} content */
  const link = (state, content) => (kind ? html`<a href=${kindLink({ name, state })}>${content}</a>` : content);
  const facts = kind && [
    link('stored', count('overview.stored', kind.stored)),
    kind.in_waits > 0 && link('waiting', count('overview.in-waits', kind.in_waits)),
    kind.scheduled > 0 && link('scheduled', count('overview.scheduled', kind.scheduled)),
  ];
  const active = kind?.last_active_at && !kind.rate && formats.fromNow(-ageOf(kind.last_active_at) - 1);
  const lastAttempt = active
    ? html`<span class="last-attempt"> · ${text('overview.active', { when: active })}</span>`
    : '';
  const none = html`<span class="quiet">–</span>`;
  /** @param {JobState} state */
  function amount(state) {
    if (!kind) return none;
    const shown = shownCount(page, [kind], state);
    const look = kind[state] === 0 ? 'quiet' : state === 'dead' ? 'fault firm' : 'firm';
    const label = `${name}, ${text(`jobs.state.${state}`)}: ${shown}`;
    return html`<a class=${look} href=${kindLink({ name, state })} aria-label=${label}>${shown}</a>`;
  }
  const note = (/** @type {unknown} */ said) => html`<span class="note">${said}</span>`;
  const unpublished = tables.reduce((sum, table) => sum + (table.unpublished ?? 0), 0);
  const waits = [
    ...(kind?.oldest_waiting_at ? [ageOf(kind.oldest_waiting_at)] : []),
    ...tables.flatMap(({ lag_seconds: lag }) => (lag ? [lag * 1000] : [])),
  ];
  const rate = kind?.rate ?? null;
  const cells = {
    rate:
      rate === null
        ? none
        : html`<a class=${rate ? 'firm' : 'quiet'} href=${kindLink({ name })}
            >${text('flow.rate', { rate: formats.rate(rate) })}</a
          >`,
    waiting: [amount('waiting'), unpublished > 0 ? note(count('overview.unpublished', unpublished)) : nothing],
    oldest:
      waits.length > 0
        ? link('waiting', html`<span class="firm">${formats.duration(Math.max(...waits))}</span>`)
        : none,
    running: amount('running'),
    retrying: amount('retrying'),
    dead: amount('dead'),
  };
  const isZero = (/** @type {(typeof COLUMNS)[number]} */ column) =>
    column === 'oldest'
      ? waits.length === 0
      : !kind?.[column] && (column !== 'waiting' || (unpublished === 0 && kind?.waiting_is_exact !== false));
  const title = foreignText(name, 'kind-name');
  return html`<tr data-tone=${LOOKS[verdict].tone}>
    <th scope="row">
      <div class="kind">
        <span class="toned"
          >${icon(LOOKS[verdict].symbol)}<span class="unseen">${text(`overview.verdict.${verdict}`)}: </span></span
        >
        <p class="headline">
          ${kind ? html`<a href=${kindLink({ name })}>${title}</a>` : title}
          ${facts ? note([join(facts.filter(Boolean), ' · '), lastAttempt]) : nothing}
        </p>
        ${problems.map((problem) => kindProblemNote(page, kind, problem, now))} ${tables.map(tableNote)}
        ${kind?.schedule && scheduleNote(page, name, kind.schedule, now)}
      </div>
    </th>
    ${COLUMNS.map((column) => html`<td data-column=${text(`overview.column.${column}`)} ?data-zero=${isZero(column)}>${cells[column]}</td>`)}
  </tr>`;
}
