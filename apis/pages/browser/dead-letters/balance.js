import { html, nothing } from 'lit-html';
import { has } from '../text/project.js';
import { bones, foreignText, icon, panel } from '../view/html.js';
import { createPoll } from '../view/poll.js';
import { ask } from '../view/request.js';
import { bar, EVERY, legendEntry, openTable, whyStale } from './components.js';
import { extension } from './extension.js';

/** @import { Balance } from '../../../web/balance/schema.ts' */
/** @import { Desk } from './components.js' */
/** @import { UnaccountedRow } from './extension.js' */
/** @typedef {Balance['sources'][number]} SourceBalance */
/** @typedef {NonNullable<SourceBalance['verdict']>} Verdict */
/** @typedef {NonNullable<SourceBalance['received']>} Received */
/** @typedef {import('typebox').Static<typeof import('../../../web/balance/unaccounted.ts').UnaccountedPage>} UnaccountedPage */

const ICONS = {
  away: 'alert',
  unchecked: 'info',
  moving: 'retrying',
  changed: 'retrying',
  balanced: 'succeeded',
  unaccounted: 'alert',
  stopped: 'alert',
  different: 'alert',
};
const isWrong = (/** @type {SourceBalance} */ { verdict }) => ICONS[verdict] === 'alert';
/** The reasons for a stopped table that have their own translation. Any other reason is shown as a generic failure. */
const PROBLEMS = /** @type {const} */ ([
  'unusable',
  'not_attached',
  'column',
  'filter',
  'triggers',
  'permission',
  'policy',
  'locked',
]);
/** Table lists longer than this start out collapsed. */
const LISTED_TABLES = 3;
/** The states of a source's rows, in processing order. */
const PARTS = /** @type {const} */ ([
  'unpublished',
  'in_flight',
  'scheduled',
  'blocked',
  'stored',
  'dead',
  'discarded',
]);

/** @typedef {NonNullable<SourceBalance['verified']>[number]} Verified */

/** Counts a table's mismatched rows, excluding dead letters. @param {Verified} verified */
const differencesOf = ({ result }) => (result ? result.missing + result.different + result.surplus - result.dead : 0);
/** @param {SourceBalance} source */
const allDifferencesOf = ({ verified = [] }) => verified.reduce((sum, one) => sum + differencesOf(one), 0);

/**
 * Returns a source's row counts by state. Negative counts (more messages than rows) become 0. States that the API omits are left out.
 * @param {SourceBalance} source
 */
export const partsOf = (source) =>
  PARTS.flatMap((name) => {
    const count = source[name];
    return count === undefined || (name === 'unpublished' && !has('sources'))
      ? []
      : { name, count: count && Math.max(0, count) };
  });

/** Returns the message counts by state for a webhook or queue source. @param {SourceBalance} source @param {Received} received */
const receivedPartsOf = (source, { waiting, queues }) => [
  ...(queues.length > 0
    ? [
        /** @type {const} */ ({
          name: 'unpublished',
          label: 'received.backlog',
          count: queues.some(({ backlog }) => backlog === null) ? null : source.unpublished,
        }),
      ]
    : []),
  /** @type {const} */ ({ name: 'in_flight', label: 'received.waiting', count: waiting }),
  ...partsOf(source).filter(({ name }) => name !== 'unpublished' && name !== 'in_flight'),
];

/** @param {Desk} page */
export function startBalance(page) {
  const { text, count } = page.text;
  /** @type {Balance | undefined} */
  let balance;
  const number = (/** @type {number | null} */ n) => (n === null ? '–' : page.formats.number(n));

  const poll = createPoll(page, {
    read: async (signal) => /** @type {Balance} */ (await ask('/v0/balance', {}, signal)),
    every: () => EVERY,
    onAnswer(next) {
      if (next.balanced === false && balance?.balanced !== false) page.announce(text('balance.announce.off'));
      balance = next;
    },
  });

  /** @param {Balance} of */
  function noteOf({ queues, balanced, quiet, sources, broker, lost }) {
    if (lost !== undefined) return text('balance.lost');
    if (sources.length === 0) return text('balance.none');
    if (!has('jobs')) return '';
    if (broker === false) return text('balance.note.waiting', { waiting: number(queues.retries) });
    return text(balanced === null || !quiet ? 'balance.note.moving' : 'balance.note.quiet', {
      primary: number(queues.primary_queue),
      retries: number(queues.retries),
      dlq: number(queues.dlq_queue),
    });
  }

  /** @param {SourceBalance} source */
  function link(source) {
    const difference = source.difference ?? 0;
    const said = difference > 0 ? count('balance.missing', difference) : count('balance.too-many', -difference);
    const show = () => showUnaccounted(page, source);
    return html`<button type="button" class="link" data-part="link" aria-haspopup="dialog" @click=${show}>
      ${said}
    </button>`;
  }

  /** Describes the progress of a table snapshot. @param {NonNullable<SourceBalance['walk']>} walk */
  function progressOf({ table, rows, rate, seconds_left: left }) {
    const said = text('balance.walk', { table, rows: number(rows), rate: number(rate) });
    return left === null ? said : `${said} ${text('balance.walk.left', { time: page.formats.duration(left * 1000) })}`;
  }

  /** @param {SourceBalance} source @param {Verdict} verdict */
  function said(source, verdict) {
    if (verdict === 'unaccounted') return link(source);
    if (verdict === 'stopped') return count('balance.stopped', source.stopped?.length ?? 0);
    if (verdict === 'different') return count('balance.different', allDifferencesOf(source));
    return verdict === 'changed' ? count('balance.changed', source.changed ?? 0) : text(`balance.${verdict}`);
  }

  /** @param {Received} received @param {Verdict} verdict */
  function saidOfReceived({ unaccounted, unknown_fates: unknown }, verdict) {
    if (verdict === 'unaccounted')
      return unaccounted > 0 ? count('received.missing', unaccounted) : count('received.too-many', -unaccounted);
    if (verdict === 'stopped' || verdict === 'away') return text(`received.${verdict}`);
    if (balance?.lost !== undefined) return text('received.incomplete');
    if (unknown) return count('received.unknown-fates', unknown);
    return text(verdict === 'moving' ? 'balance.moving' : 'balance.balanced');
  }

  /** @param {Received} received */
  const receivedNotes = ({ duplicates, ignored, ignored_types: types = [], repeated, unaccounted, queues }) => html`
    <p class="note">${text('received.others', { duplicates: number(duplicates), ignored: number(ignored) })}</p>
    ${repeated ? html`<p class="note">${text('received.repeated', { count: number(repeated) })}</p>` : nothing}
    ${types.length === 0 ? nothing : html`<p class="note">${text('received.types')} ${foreignText(types.map(({ type, events }) => `${type} (${number(events)})`).join(', '))}</p>`}
    ${unaccounted === 0 ? nothing : html`<p class="note firm">${text('received.remedy')}</p>`}
    ${queues.map(({ name, state, hazards = [] }) => [
      state === 'readable' ? nothing : html`<p class="note firm">${text(`received.queue.${state}`, { name })}</p>`,
      hazards.map((one) => html`<p class="note" lang="en">${foreignText(`${one.text}. ${one.remedy}.`)}</p>`),
    ])}
  `;

  /**
   * Explains why a table is stopped. Also shows the server's English text, which has the names and SQL. @param
   * {NonNullable<SourceBalance['stopped']>[number]} stopped
   */
  function stoppedNote({ table, problem, reason }) {
    const known = PROBLEMS.find((one) => one === problem) ?? 'failed';
    return html`<p class="note" data-part="stopped">
      <strong>${text(`balance.stopped.${known}`, { table })}</strong>
      <span lang="en">${foreignText(reason)}</span>
    </p>`;
  }

  /** @param {SourceBalance} source */
  function driftList({ drift }) {
    if (!drift) return nothing;
    return html`<details class="note" data-part="drift" ?open=${drift.length <= LISTED_TABLES}>
      <summary>${text('balance.drift')}</summary>
      <ul lang="en">
        ${drift.map(({ table, reason }) => html`<li>${foreignText(`${table}: ${reason}`)}</li>`)}
      </ul>
    </details>`;
  }

  /** Describes the latest comparison of a table. @param {Verified} verified @param {number} _ @param {Verified[]} all */
  function verifiedItem(verified, _, all) {
    const { kind, at, result } = verified;
    const hasSeveral = kind !== '' && all.filter((other) => other.table === verified.table).length > 1;
    const table = hasSeveral ? `${verified.table} (${kind})` : verified.table;
    if (at === null || !result) return html`<li>${text('balance.verified.never', { table })}</li>`;
    const { missing, different, surplus, dead } = result;
    const counts = { missing: number(missing), different: number(different), surplus: number(surplus) };
    const unfinished = result.problem ?? result.waited_for;
    const isEqual = missing + different + surplus === 0;
    return html`<li>
      ${text('balance.verified.at', { table, time: page.formats.dateTime(at) })}
      ${isEqual ? (unfinished === null ? text('balance.verified.equal') : nothing) : text('balance.verified.different', counts)}
      ${dead > 0 ? count('balance.verified.dead', dead) : nothing}
      ${differencesOf(verified) > 0 ? text('balance.verified.remedy') : nothing}
      ${unfinished === null ? nothing : html`${text('balance.verified.unfinished')} <span lang="en">${foreignText(unfinished)}</span>`}
    </li>`;
  }

  /** Lists the latest comparison of each table. A long list is collapsed unless a table needs attention. @param {SourceBalance} source */
  function verifiedList({ verified }) {
    if (!verified) return nothing;
    const hasProblem = verified.some((one) => differencesOf(one) > 0 || one.result?.problem);
    return html`<details class="note" data-part="verified" ?open=${hasProblem || verified.length <= LISTED_TABLES}>
      <summary>${text('balance.verified')}</summary>
      <ul>
        ${verified.toSorted((a, b) => differencesOf(b) - differencesOf(a)).map(verifiedItem)}
      </ul>
    </details>`;
  }

  /** @param {SourceBalance} source */
  function sourceCard(source) {
    const { verdict } = source;
    const isOff = ['unaccounted', 'stopped', 'different'].includes(verdict);
    const { received, rows } = source;
    const isInDoubt = !isOff && received?.unknown_fates !== undefined;
    const parts = received ? receivedPartsOf(source, received) : partsOf(source);
    const size = rows === null ? text('balance.rows.unknown') : count('balance.rows', rows);
    return html`
      <li class="book surface entry" data-verdict=${verdict} data-tone=${isInDoubt ? 'warn' : nothing}>
        <div class="headline">
          <h3>${foreignText(page.text.source(source.source))}</h3>
          <p class="quiet">${received ? count('received.messages', received.messages) : size}</p>
          <p class="${isOff ? 'pill' : 'line small toned firm'} to-end">
            ${icon(isInDoubt ? 'alert' : ICONS[verdict])}
            ${received ? saidOfReceived(received, verdict) : said(source, verdict)}
          </p>
        </div>
        ${source.stopped?.map(stoppedNote)}
        ${source.walk ? html`<p class="note">${progressOf(source.walk)}</p>` : nothing} ${bar(parts)}
        <dl class="legend">
          ${parts.map((part) => legendEntry(part.name, text('label' in part ? part.label : `balance.${part.name}`), number(part.count)))}
        </dl>
        ${source.filtered ? html`<p class="note">${count('balance.filtered', source.filtered)}</p>` : nothing}
        ${source.replaced ? html`<p class="note">${count('balance.replaced', source.replaced)}</p>` : nothing}
        ${driftList(source)} ${verifiedList(source)} ${received ? receivedNotes(received) : nothing}
      </li>
    `;
  }

  return {
    load: poll.now,
    /** @param {unknown} [tools] shown next to the title */
    view(tools) {
      const failure = whyStale(page, poll);
      const isBusy = !balance && failure === '';
      const note = failure || (balance ? noteOf(balance) : '');
      const unknown = balance ? balance.unknown.dead + balance.unknown.discarded : 0;
      const books = html`
        <ul class="books">
          ${isBusy ? bones('bone', 2) : balance?.sources.map(sourceCard)}
        </ul>
        <p class="panel-state note">${unknown > 0 ? count('balance.unknown', unknown) : ''}</p>
      `;
      // The card of a source also shows how far it has published. Without sources, the cards only matter if something is wrong.
      if (!has('sources') && failure === '' && !balance?.sources.some(isWrong))
        return html`<details id="balance" class="small" aria-busy=${isBusy} ?hidden=${isBusy}>
          <summary class="quiet">${text('balance.right')}</summary>
          ${books}
        </details>`;
      return panel(
        'balance',
        text('balance.title'),
        {
          isBusy,
          isStale: failure !== '',
          head: html`<p class="note">${note}</p>
            ${tools}`,
        },
        books,
      );
    },
  };
}

/** Lists unaccounted rows. Rows that were deleted from the source cannot be listed. @param {Desk} page @param {SourceBalance} source */
function showUnaccounted(page, { source, difference, sent }) {
  const { formats } = page;
  const { text, count } = page.text;
  const tooMany = Math.max(0, -(difference ?? 0));
  const { columns, cells } = extension.unaccounted?.(page) ?? {
    columns: [text('unaccounted.key'), text('unaccounted.table')],
    cells: (/** @type {UnaccountedRow} */ { key = {}, table = '' }) => [
      foreignText(Object.values(key).join(', ')),
      foreignText(table, 'clamp'),
    ],
  };
  let lookedAt = 0;
  openTable(page, {
    title: text('unaccounted.title', { source }),
    lead:
      tooMany > 0
        ? count('unaccounted.lead.too-many', tooMany)
        : text(sent ? 'unaccounted.lead.sent' : 'unaccounted.lead'),
    columns: [...columns, text('message.id')],
    path: `/v0/balance/${encodeURIComponent(source)}/unaccounted`,
    itemsOf(/** @type {UnaccountedPage} */ answer) {
      lookedAt += answer.looked_at;
      return answer.rows;
    },
    cells: (row) => [...cells(row), html`<code>${row.message_id}</code>`],
    said(found, isAll) {
      const looked = formats.number(lookedAt);
      if (tooMany > 0 && isAll && found === 0) return text('unaccounted.none');
      return text(isAll ? 'unaccounted.all' : 'unaccounted.part', { found: formats.number(found), looked });
    },
  });
}
