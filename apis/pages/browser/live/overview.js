import { html, nothing } from 'lit-html';
import { guard } from 'lit-html/directives/guard.js';
import { repeat } from 'lit-html/directives/repeat.js';
import { byId, draw, foreignText, icon, withValue } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask } from '../view/request.js';
import { COLUMNS, overviewRow, problemNote, verdictBanner } from './overview-row.js';

/** @import { Overview } from '../../../web/status/schema.ts' */
/** @import { Row } from './overview-row.js' */
/** @import { LivePage } from './state.js' */

/** Polling interval in milliseconds. */
const EVERY = 2_000;
/** The collapsed table shows `FEW` rows, or up to `MAX` if more rows have problems. */
const FEW = 15;
const MAX = 25;
/** The health banner at the top of the page names at most this many kinds that have problems. */
const NAMED = 5;
const SEVERITY = { problem: 3, warning: 2, unknown: 1, ok: 0 };

const hasProblem = (/** @type {Row} */ { verdict }) => SEVERITY[verdict] >= SEVERITY.warning;

/**
 * Builds one row per kind, plus one per table without a kind. Rows with problems come first, then active ones. We do not
 * sort by rate, because rows would keep jumping around. @param {Overview} overview @returns {Row[]}
 */
function rowsOf({ kinds, tables }) {
  const names = new Set(kinds.map(({ kind }) => kind));
  /** @type {Row[]} */
  const rows = [
    ...kinds.map((kind) => {
      const { kind: name, verdict, problems } = kind;
      return { name, verdict, problems, kind, tables: tables.filter((table) => table.kind === name) };
    }),
    ...tables
      .filter(({ kind }) => kind === null || !names.has(kind))
      .map((table) => ({ name: table.table, verdict: table.verdict, problems: table.problems, tables: [table] })),
  ];
  /** @param {Row} row */
  const activity = ({ kind }) => {
    if (kind?.retrying) return 3;
    const lately = Object.values(kind?.last_minute ?? {}).some((n) => n > 0);
    return kind && (lately || kind.waiting + kind.running + kind.retrying > 0) ? 2 : Number(Boolean(kind?.stored));
  };
  return rows.sort(
    (a, b) =>
      SEVERITY[b.verdict] - SEVERITY[a.verdict] ||
      (b.kind?.dead ?? 0) - (a.kind?.dead ?? 0) ||
      activity(b) - activity(a) ||
      a.name.localeCompare(b.name),
  );
}

/** Renders the overall health and the status of each kind and table. Returns a getter for the kind names. @param {LivePage} page */
export function startOverview(page) {
  const { formats, session } = page;
  const { text, count } = page.text;
  /** @type {Overview | undefined} */
  let overview;
  /** @type {Row[]} */
  let rows = [];
  let needsLogin = false;
  let showsAll = false;
  let words = '';

  const poll = createPoll(page, {
    read: async (signal) => /** @type {Overview} */ (await ask('/v0/overview', {}, signal)),
    every: () => EVERY,
    onAnswer(answer) {
      const before = overview?.verdict ?? answer.verdict;
      overview = answer;
      page.state.kinds = answer.kinds;
      rows = rowsOf(answer);
      needsLogin = false;
      if (answer.verdict !== before) page.announce(headline(answer));
    },
    onFailure(status) {
      needsLogin = status === 401 || status === 403;
      if (!needsLogin) return;
      overview = undefined;
      page.state.kinds = null;
      poll.stop();
      if (status === 401 && session.current()) session.forget();
    },
  });
  session.onChange((how) => {
    if (how === 'in') needsLogin = false;
    poll.now();
  });
  poll.now();

  /** @param {Overview} of */
  function headline({ verdict, problems }) {
    if (verdict === 'ok' || verdict === 'unknown') return text(`verdict.${verdict}`);
    const affected = rows.filter(hasProblem).length;
    return problems.length > 0 || affected === 0 ? text('verdict.system') : count('verdict.kinds', affected);
  }

  /** @param {Overview} of */
  function sizeOf({ kinds, tables }) {
    const distinct = new Set(tables.map(({ source, table }) => `${source} ${table}`)).size;
    return [count('overview.kinds', kinds.length), ...(distinct > 0 ? [count('overview.tables', distinct)] : [])].join(
      ', ',
    );
  }

  function verdictView() {
    const logIn = html`<button type="button" class="link" @click=${() => page.askLogin()}>
      ${text('login.submit')}
    </button>`;
    if (needsLogin) return verdictBanner('unknown', text('verdict.login'), logIn);
    // Never report a healthy system based on stale data.
    if (poll.failure !== '') {
      const why = { why: poll.failure, time: formats.time(poll.answeredAt) };
      return verdictBanner('warning', text('verdict.unknown'), text(overview ? 'stale' : 'failed', why));
    }
    if (!overview) return html`<p class="verdict bone"></p>`;
    const { verdict, problems, as_of: now } = overview;
    const names = rows.filter(hasProblem).map(({ name }) => name);
    const others = names.length - NAMED;
    const details =
      names.length === 0
        ? text('verdict.checked', { what: sizeOf(overview) })
        : html`${foreignText(names.slice(0, NAMED).join(', '))} ${others > 0 ? count('verdict.more', others) : nothing}
            · <a href="#overview">${text('verdict.details')}</a>`;
    return verdictBanner(verdict, headline(overview), [
      problems.map((problem) => problemNote(page, problem, now)),
      html`<p>${details}</p>`,
    ]);
  }

  const filter = withValue((value) => {
    words = value.trim().toLowerCase();
    page.draw();
  });
  const matches = (/** @type {Row} */ { name, tables }) =>
    [name, ...tables.map(({ table }) => table)].some((one) => one.toLowerCase().includes(words));

  function fold() {
    showsAll = !showsAll;
    page.draw();
  }

  /** @param {readonly Row[]} folded */
  function foldLabel(folded) {
    if (showsAll) return text('overview.fewer');
    const problems = folded.filter(({ verdict }) => verdict !== 'ok').length;
    return count(problems > 0 ? 'overview.more.problems' : 'overview.more', folded.length, { problems });
  }

  /** @param {Overview} of */
  function tableView(of) {
    const first = Math.min(MAX, Math.max(FEW, rows.filter(hasProblem).length));
    const folded = words === '' ? rows.slice(first) : [];
    const shown = rows.filter(matches).slice(0, showsAll || words !== '' ? undefined : first);
    const keyOf = (/** @type {Row} */ { kind, name, tables }) => (kind ? name : `${tables[0]?.source} ${name}`);
    const label = text('overview.filter');
    return html`
      <div class="panel-head cluster">
        <h2>${text('overview.title')}</h2>
        <p class="note">${sizeOf(of)}</p>
        <div class="search to-end" ?hidden=${rows.length <= FEW && words === ''}>
          ${icon('search')}
          <input type="search" aria-label=${label} placeholder=${label} spellcheck="false" @input=${filter} />
        </div>
      </div>
      <div class="list-box surface" ?hidden=${shown.length === 0}>
        <table class="kinds">
          <thead>
            <tr>
              <th scope="col">${text('message.kind')}</th>
              ${COLUMNS.map((column) => html`<th scope="col">${text(`overview.column.${column}`)}</th>`)}
            </tr>
          </thead>
          <tbody>
            ${repeat(shown, keyOf, (row) => overviewRow(page, row, of.as_of))}
          </tbody>
        </table>
      </div>
      <p class="panel-state note" role="status">${shown.length === 0 ? text('overview.none') : ''}</p>
      <button type="button" class="button wide" aria-expanded=${showsAll} ?hidden=${folded.length === 0} @click=${fold}>
        ${foldLabel(folded)}
      </button>
    `;
  }

  /** If the table comes first on the page, it keeps its place while it loads, as in the static markup. */
  const isFirst = document.body.dataset.layout === 'wide';
  const placeholder = html`<h2 class="panel-head cluster">${text('overview.title')}</h2>
    <p class="bone bone-block"></p>`;

  page.drawings.add(() => {
    const section = byId('overview');
    const known = overview;
    // The feed triggers many redraws per second, so rerender these parts only after a poll or user input.
    draw(byId('verdict'), guard([known, poll.failure, needsLogin], verdictView));
    draw(section, known ? guard([known, words, showsAll], () => tableView(known)) : placeholder);
    const isAwaited = isFirst && !known && !needsLogin && poll.failure === '';
    section.hidden = !known && !isAwaited;
    section.ariaBusy = String(isAwaited);
    section.dataset.stale = String(poll.failure !== '');
  });
  return () => overview?.kinds.map(({ kind }) => kind) ?? [];
}
