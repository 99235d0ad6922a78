import { setTimeout as sleep } from 'node:timers/promises';
import { titleOfSource } from '../../messages/source-title.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { inColumns } from '../../runtime/columns.ts';
import { labelOf, summaryOf } from '../../tables/verify/result.ts';
import { createWebClient, EXIT } from './client.ts';
import type { Balance } from '../../apis/web/balance/schema.ts';
import { sendsBack } from '../../apis/web/balance/verdict.ts';

/** How long to wait for the system to go idle, in milliseconds. The web process only reports missing rows after 12 s of inactivity. */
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
  'replaced',
  'difference',
] as const;
/** These columns are hidden when they are zero for every source. */
const NONE = { scheduled: 0, blocked: 0, filtered: 0, replaced: 0 };

/** Fetches the balance from the web process at `url`, which defaults to the configured URL. The returned `code` is an `EXIT` value. */
export async function askBalance(env: NodeJS.ProcessEnv, url?: string): Promise<{ code: number; text: string }> {
  try {
    const web = createWebClient(env, url);
    const giveUpAt = Date.now() + QUIET_TIMEOUT;
    for (;;) {
      const balance = await web.get<Balance>('/v0/balance');
      const { code, text } = verdictOf(balance);
      if (code !== EXIT.inProgress || Date.now() > giveUpAt)
        return { code, text: `${balanceTable(balance).trimEnd()}\n\n${text}` };
      await sleep(1_000);
    }
  } catch (error) {
    return { code: EXIT.failed, text: `Reading the balance failed. ${reasonOf(error)}` };
  }
}

/** Returns the verdict and the matching exit code. */
export function verdictOf({ verdict }: Pick<Balance, 'verdict'>): { code: number; text: string } {
  const { state, text } = verdict;
  return { code: { ok: EXIT.ok, wrong: EXIT.wrong, in_progress: EXIT.inProgress, unknown: EXIT.failed }[state], text };
}

const RECEIVED_COLUMNS = [
  ...(['received', 'waiting', ...RESTING, 'stored', 'dead', 'discarded', 'replaced'] as const),
  ...(['difference', 'duplicates', 'ignored', 'backlog'] as const),
];

type Column = (typeof COLUMNS | typeof RECEIVED_COLUMNS)[number];
type Row = { source: string } & Partial<Record<Column, number | string | null>>;
type Source = Balance['sources'][number];

const FOREIGN_COLUMNS = RECEIVED_COLUMNS.filter((column) => column !== 'ignored');
const FOREIGN_TITLES = { source: 'dead-letter queue', stored: 'sent back' };

function receivedRow({ received, ...source }: Source): Row[] {
  if (!received) return [];
  const { messages, unaccounted, queues } = received;
  const backlog =
    queues.find(({ state }) => state !== 'readable')?.state ?? (queues.length > 0 ? source.unpublished : '-');
  return [{ ...source, ...received, received: messages, difference: unaccounted, backlog }];
}

function tableOf(all: readonly Column[], rows: readonly Row[], titles: Record<string, string> = {}): string[] {
  const columns = all.filter((column) => !(column in NONE) || rows.some((row) => row[column]));
  const cells = rows.map((row) => [
    row.source,
    ...columns.map((column) => ({ ...NONE, ...row })[column]?.toString() ?? '-'),
  ]);
  const head = ['source', ...columns].map((column) => titles[column] ?? column.replace('_', ' '));
  return [...inColumns([head, ...cells]), ''];
}

export function balanceTable({ sources, unknown, queues, broker }: Balance): string {
  const received = sources.filter((source) => !sendsBack(source)).flatMap(receivedRow);
  const foreign = sources
    .filter(sendsBack)
    .flatMap((one) => receivedRow({ ...one, source: one.received?.queues[0]?.name ?? one.source }));
  const rows = sources.flatMap(({ received: counts, ...source }) =>
    counts ? [] : { ...source, source: titleOfSource(source.source) },
  );
  const shown = (depth: number | null) => depth ?? 'unknown';
  const isOnlyForeign = foreign.length > 0 && foreign.length === sources.length;
  const ofUnknown = `dead letters without a known source: ${unknown.dead} dead, ${unknown.discarded} discarded`;
  const ofLanes =
    broker === false
      ? `waiting or running: ${queues.retries}`
      : `lanes: ${shown(queues.primary_queue)} ready, ${shown(queues.in_hand)} unacknowledged; ` +
        `waiting or running in the destination: ${queues.retries}; dlq_queue: ${shown(queues.dlq_queue)}`;
  return [
    ...(rows.length > 0 || sources.length === 0 ? tableOf(COLUMNS, rows) : []),
    ...(received.length > 0 ? tableOf(RECEIVED_COLUMNS, received) : []),
    ...(foreign.length > 0 ? tableOf(FOREIGN_COLUMNS, foreign, FOREIGN_TITLES) : []),
    ...sources.flatMap(({ source, received: counts }) => {
      const types = (counts?.ignored_types ?? []).map(({ type, events }) => `${type} (${events})`);
      return types.length > 0 ? `${source} has ignored: ${types.join(', ')}` : [];
    }),
    ...sources.flatMap(({ source, received: counts }) =>
      counts?.repeated ? `${source}: sends that a crash or an outage may have repeated: ${counts.repeated}` : [],
    ),
    ...(isOnlyForeign && unknown.dead + unknown.discarded === 0 ? [] : [ofUnknown]),
    ...(isOnlyForeign ? [] : [ofLanes]),
    ...sources.flatMap(({ source, verified = [] }) =>
      verified.map(
        ({ at, result, ...one }) =>
          `${source} ${labelOf(one, verified)}: ${result ? `verified at ${at ?? ''}: ${summaryOf(result)}` : 'not verified yet'}`,
      ),
    ),
  ].join('\n');
}
