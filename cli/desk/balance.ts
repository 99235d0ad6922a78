import { setTimeout as sleep } from 'node:timers/promises';
import { isDemonstration } from '../../runtime/data-folder.ts';
import { inColumns, reasonOf } from '../../runtime/logger.ts';
import { RELEASED_SERVICES } from '../../runtime/released-names.ts';
import { labelOf, summaryOf, unaccountedIn } from '../../tables/verify/result.ts';
import { createWebClient, EXIT } from './client.ts';
import type { Balance } from '../../apis/web/balance/schema.ts';

/** Milliseconds to wait until the system is quiet. The web process reports missing rows after 12 s without a change. */
const QUIET_TIMEOUT = 30_000;

const RESTING = ['scheduled', 'blocked'] as const;
const COLUMNS = [
  'rows',
  'unpublished',
  'in_flight',
  ...RESTING,
  'stored',
  'dead',
  'discarded',
  'filtered',
  'difference',
] as const;
/** These columns are only shown if a source has such messages. */
const NONE = { scheduled: 0, blocked: 0, filtered: 0 };

/** Asks the web process at `url`, or the one that the settings name. `code` is one of `EXIT`. */
export async function askBalance(env: NodeJS.ProcessEnv, url?: string): Promise<{ code: number; text: string }> {
  try {
    const web = createWebClient(env, url);
    const giveUpAt = Date.now() + QUIET_TIMEOUT;
    for (;;) {
      const balance = await web.get<Balance>('/v0/balance');
      const { code, text } = verdictOf(balance);
      if (code !== EXIT.inProgress || Date.now() > giveUpAt)
        return { code, text: `${balanceTable(balance)}\n\n${text}` };
      await sleep(1_000);
    }
  } catch (error) {
    return { code: EXIT.failed, text: `Reading the balance failed. ${reasonOf(error)}` };
  }
}

export function verdictOf({ balanced, quiet, sources, queues }: Balance): { code: number; text: string } {
  if (balanced === true) {
    const blocked = sources.reduce((sum, source) => sum + (source.blocked ?? 0), 0);
    const note = `\n${blocked} messages wait behind dead letters. Redrive or discard those at the desk, which lists the blocked groups.`;
    return { code: EXIT.ok, text: `Balanced: every row is accounted for.${blocked > 0 ? note : ''}` };
  }
  const wrong = sources.flatMap((one) => {
    const { source, difference, changed, received } = one;
    if (received) return [];
    if (difference === 0 && changed)
      return `${source}: ${changed} rows have changed since they were published. POST /v0/process/run of its API publishes them.`;
    if (!difference) return [];
    return difference > 0
      ? adviceOnMissing(one, difference)
      : `${source}: ${-difference} more messages are settled than the source has rows. Rows may have been deleted there, which verify finds. If a table or one of its kinds was removed from the config, retire it.`;
  });
  const ofReceived = sources.flatMap(faultsOfReceived);
  const stopped = sources.flatMap(({ source, stopped: tables = [] }) =>
    tables.map(({ table, reason }) => `${source}: ${table} is stopped. ${reason}`),
  );
  const different = sources.flatMap(({ source, verified = [] }) =>
    verified.flatMap(({ result, ...one }) =>
      result && unaccountedIn(result) > 0
        ? `${source}: ${labelOf(one, verified)} differs from the destination. order-ingestion verify lists the rows, and --repair corrects them.`
        : [],
    ),
  );
  if (stopped.length > 0)
    return {
      code: EXIT.wrong,
      text: [
        'NOT BALANCED. A stopped table resumes automatically once it is fixed.',
        ...stopped,
        ...different,
        ...ofReceived,
        ...wrong,
      ].join('\n'),
    };
  if (different.length + ofReceived.length > 0)
    return { code: EXIT.wrong, text: ['NOT BALANCED.', ...different, ...ofReceived, ...wrong].join('\n') };
  if (wrong.length > 0)
    return { code: EXIT.wrong, text: ['NOT BALANCED, although nothing is in flight.', ...wrong].join('\n') };
  const read = sources.flatMap(({ received }) => received?.queues ?? []);
  const unreachable = read.filter(({ state }) => state === 'unreachable').map(({ name }) => name);
  if (unreachable.length > 0) {
    const text = `Unknown: the web process cannot reach the broker of queue ${unreachable.join(' and ')}. order-ingestion doctor says why.`;
    return { code: EXIT.failed, text };
  }
  if (quiet && hasNothingToCompare(sources)) {
    const text =
      'Balanced as far as the destination knows: nothing is in flight, and every message that has arrived is accounted for.\n' +
      'Publishers do not count what they send, so there is nothing to compare with. If a source has an API, add it to SOURCE_API_URLS.';
    return { code: EXIT.ok, text };
  }
  if (quiet) {
    const away = sources
      .filter(({ reachable, has_api: hasApi }) => !reachable && hasApi !== false)
      .map(({ source }) => source);
    const text = `Unknown: the web process cannot reach the API of ${away.join(' and ')}. Check SOURCE_API_URLS.`;
    return { code: EXIT.failed, text };
  }
  const reasons = [
    ...sources.map(({ source, running }) => running && `a run of ${source} is publishing rows`),
    ...read.map(({ name, backlog }) => backlog && `${backlog} messages in queue ${name}, which consumers read`),
    queues.primary_queue === null && 'the web process cannot reach the broker',
    queues.primary_queue && `${queues.primary_queue} messages in the queues`,
    queues.in_hand === null && 'the management API does not report unacknowledged messages',
    queues.in_hand && `${queues.in_hand} unacknowledged messages at consumers`,
    ...(queues.held ?? []).map(
      ({ lane, service }) => `lane ${lane} is waiting for ${service}, and doctor or the log of the consumer says why`,
    ),
    queues.retries && `${queues.retries} messages are waiting for a retry`,
  ].filter((reason) => typeof reason === 'string');
  const why = reasons.join('; ') || 'the numbers are still changing';
  return { code: EXIT.inProgress, text: `Unknown until the system is quiet: ${why}. Try again later.` };
}

function adviceOnMissing({ source, sent, verified: tables }: Balance['sources'][number], missing: number): string {
  const ofRows = `GET /v0/balance/${source}/unaccounted lists the missing rows of tables, and POST /v0/process/clear of the source publishes them again.`;
  const ofSent = (count: number | string) =>
    'The outbox keeps no copy once the broker has confirmed a message, so your application has to send them again. ' +
    `Then correct the count in the source database: update ingestion.outbox_sent set messages = messages - ${count}. ` +
    'docs/operations.md#backup says how to find them.';
  if (!sent) return `${source}: ${missing} rows are unaccounted for. ${ofRows}`;
  if (!tables) return `${source}: ${missing} messages of ingestion.send are unaccounted for. ${ofSent(missing)}`;
  return `${source}: ${missing} rows or messages are unaccounted for. ${ofRows} Any that remain are messages of ingestion.send. ${ofSent('<their number>')}`;
}

/** Whether the books have no side to compare the destination with, as in a project whose messages all come from publishers. */
const hasNothingToCompare = (sources: Balance['sources']): boolean =>
  sources.every(({ has_api: hasApi }) => hasApi === false);

function faultsOfReceived({ source, received }: Balance['sources'][number]): string[] {
  const { unaccounted = 0, queues = [] } = received ?? {};
  return [
    unaccounted > 0 &&
      `${source}: ${unaccounted} received messages are unaccounted for. Their rows were deleted from ingestion.messages. docs/monitoring.md#balance says how to correct the books.`,
    unaccounted < 0 &&
      `${source}: the destination has ${-unaccounted} more messages than were received. Another sender may use this name. docs/monitoring.md#balance says how to correct the books.`,
    ...queues.map(
      ({ name, state }) =>
        state === 'missing' && `${source}: queue ${name} does not exist. Create it, or correct its name in the config.`,
    ),
  ].filter((fault) => typeof fault === 'string');
}

/** Messages that came by HTTP are stored under the name of the demonstration's web process. */
export const titleOfSource = (source: string): string =>
  source === RELEASED_SERVICES.web && !isDemonstration() ? '(HTTP)' : source;

const RECEIVED_COLUMNS = [
  ...(['received', 'waiting', ...RESTING, 'stored', 'dead', 'discarded'] as const),
  ...(['difference', 'duplicates', 'ignored', 'backlog'] as const),
];

type Row = { source: string } & Partial<
  Record<(typeof COLUMNS | typeof RECEIVED_COLUMNS)[number], number | string | null>
>;

function receivedRow({ received, ...source }: Balance['sources'][number]): Row[] {
  if (!received) return [];
  const { messages, unaccounted, queues } = received;
  const backlog =
    queues.find(({ state }) => state !== 'readable')?.state ?? (queues.length > 0 ? source.unpublished : '-');
  return [{ ...source, ...received, received: messages, difference: unaccounted, backlog }];
}

function tableOf(all: readonly Exclude<keyof Row, 'source'>[], rows: readonly Row[]): string[] {
  const columns = all.filter((column) => !(column in NONE) || rows.some((row) => row[column]));
  const cells = rows.map((row) => [
    row.source,
    ...columns.map((column) => ({ ...NONE, ...row })[column]?.toString() ?? '-'),
  ]);
  return [...inColumns([['source', ...columns.map((column) => column.replace('_', ' '))], ...cells]), ''];
}

export function balanceTable({ sources, unknown, queues }: Balance): string {
  const received = sources.flatMap(receivedRow);
  const rows = sources.flatMap(({ received: book, ...source }) =>
    book ? [] : { ...source, source: titleOfSource(source.source) },
  );
  const shown = (depth: number | null) => depth ?? 'unknown';
  return [
    ...(rows.length > 0 || received.length === 0 ? tableOf(COLUMNS, rows) : []),
    ...(received.length > 0 ? tableOf(RECEIVED_COLUMNS, received) : []),
    ...sources.flatMap(({ source, received: book }) => {
      const types = (book?.ignored_types ?? []).map(({ type, events }) => `${type} (${events})`);
      return types.length > 0 ? `${source} has ignored: ${types.join(', ')}` : [];
    }),
    `dead letters without a known source: ${unknown.dead} dead, ${unknown.discarded} discarded`,
    `lanes: ${shown(queues.primary_queue)} ready, ${shown(queues.in_hand)} unacknowledged; ` +
      `retries: ${queues.retries}; dlq_queue: ${shown(queues.dlq_queue)}`,
    ...sources.flatMap(({ source, verified = [] }) =>
      verified.map(
        ({ at, result, ...one }) =>
          `${source} ${labelOf(one, verified)}: ${result ? `verified at ${at ?? ''}: ${summaryOf(result)}` : 'not verified yet'}`,
      ),
    ),
  ].join('\n');
}
