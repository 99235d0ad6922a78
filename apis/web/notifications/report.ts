// Puts a notification into words. Texts from messages are kept apart from our own, so that a chat can treat them as untrusted.
import type { Example } from '../../../db/destination/notifications/problems.ts';
import { causeUnder } from '../../../messages/cause.ts';
import { storableError } from '../../../messages/failure.ts';
import { counted } from '../../../runtime/progress.ts';
import type { Notification, Trouble } from './trouble.ts';

/** What is read when a notification is sent, by the key of its trouble. */
export type Details = ReadonlyMap<string, { example?: Example | undefined; detail?: string | undefined }>;

export interface Item {
  /** Our own words, with names from the config. */
  summary: string;
  /** Labeled texts. With `isForeign`, a text comes from a message or a handler. */
  facts: { label: string; text: string; isForeign: boolean }[];
  url: string | null;
  command: string | null;
  /** The same for programs. */
  fields: object;
}

export interface Report {
  /** The type of a webhook's event, such as `dead_letters.open`. */
  event: string;
  /** Our own words, with names from the config. */
  title: string;
  items: Item[];
  more: number;
  url: string | null;
}

export interface ReportContext {
  deskUrl: string | undefined;
  isConfigured: (kind: string) => boolean;
}

const SECTIONS: Record<Trouble['type'], string> = {
  dead_letters: 'groups',
  lane_held: 'lanes',
  groups_blocked: 'blocked',
  table_stopped: 'balance',
  column_waiting: 'balance',
  schema_added: 'balance',
  source_unavailable: 'balance',
  differences: 'balance',
};

/** The longest text from a message, in characters. */
const LONGEST = 500;

const number = (count: number): string => count.toLocaleString('en-US');
export const shorten = (text: string, longest = LONGEST): string =>
  text.length > longest ? `${text.slice(0, longest - 1).toWellFormed()}…` : text;

export function reportOf(notification: Notification, details: Details, context: ReportContext): Report {
  const { type, status, troubles, more } = notification;
  const linkTo = (query: string) =>
    context.deskUrl === undefined ? null : `${context.deskUrl}/desk${query}#${SECTIONS[type]}`;
  const items = troubles.map((trouble): Item => {
    const { example, detail } = details.get(trouble.key) ?? {};
    const causeKey = trouble.type === 'dead_letters' ? trouble.cause_key : null;
    const shown = example && causeKey !== null ? exampleOf(causeKey, example) : { cause: null, example: null };
    const isOpen = status === 'open';
    return {
      summary: isOpen ? describeOpen(trouble, context) : describeOver(trouble, context),
      facts: isOpen ? factsOf(trouble, shown, detail, context) : [],
      url: linkTo(causeKey === null ? '' : `?cause_key=${causeKey}`),
      command: isOpen ? `npx order-ingestion ${commandOf(trouble)}` : null,
      fields: isOpen
        ? { ...trouble, ...(causeKey === null ? { detail: detail === undefined ? null : shorten(detail) } : shown) }
        : Object.fromEntries(Object.entries(trouble).filter(([name]) => IDENTIFYING.includes(name))),
    };
  });
  const only = more === 0 && items.length === 1 ? items[0] : undefined;
  const title = only?.summary ?? describeMany(notification);
  return { event: `${type}.${status}`, title, items, more, url: only?.url ?? linkTo('') };
}

/** The fields that still apply to a trouble that is over. */
const IDENTIFYING = ['type', 'key', 'kinds', 'cause_key', 'reason', 'lane', 'source', 'table', 'column'];

export const testReport = (channel: string, deskUrl: string | undefined): Report => ({
  event: 'test',
  title: `This is a test of the notification channel ${channel}`,
  items: [],
  more: 0,
  url: deskUrl === undefined ? null : `${deskUrl}/desk`,
});

const exampleOf = (causeKey: string, { messageId, kind, title, ...death }: Example) => ({
  cause: causeUnder(causeKey, death),
  example: {
    message_id: messageId,
    kind,
    title: title && shorten(title),
    error: storableError(death.errorMessage, LONGEST),
  },
});

/** Any publisher can invent the name of a kind, so only those of the config count as our own words. */
function ofKinds({ kinds }: Trouble, { isConfigured }: ReportContext): string {
  if (kinds.length > 1) return ` of ${kinds.length} kinds`;
  return kinds.map((kind) => (isConfigured(kind) ? ` of kind ${kind}` : '')).join('');
}

function describeOpen(trouble: Notification['troubles'][number], context: ReportContext): string {
  switch (trouble.type) {
    case 'dead_letters': {
      const { count, new: fresh = count } = trouble;
      return fresh === count
        ? `${counted(count, 'dead letter')}${ofKinds(trouble, context)}`
        : `${counted(fresh, 'new dead letter')}${ofKinds(trouble, context)}, ${number(count)} in all with this cause`;
    }
    case 'lane_held':
      return `Lane ${trouble.lane} is held`;
    case 'groups_blocked':
      return `Dead letters block ${counted(trouble.groups, 'group')} in lane ${trouble.lane}, with ${counted(trouble.messages, 'message')} waiting`;
    case 'table_stopped':
      return `Table ${trouble.table} of source ${trouble.source} is stopped`;
    case 'column_waiting':
      return `Column ${trouble.column} of table ${trouble.table} of source ${trouble.source} waits for a decision`;
    case 'schema_added':
      return trouble.columns.length === 0
        ? `Source ${trouble.source} has the new table ${trouble.table}`
        : `Table ${trouble.table} of source ${trouble.source} has ${counted(trouble.columns.length, 'new column')}: ${shorten(trouble.columns.join(', '))}`;
    case 'source_unavailable':
      return `Source ${trouble.source} does not respond`;
    case 'differences':
      return `Table ${trouble.table} of source ${trouble.source} differs from the destination: ${number(trouble.missing)} missing, ${number(trouble.different)} different, ${number(trouble.surplus)} surplus`;
  }
}

function describeOver(trouble: Trouble, context: ReportContext): string {
  switch (trouble.type) {
    case 'dead_letters':
      return `Over: no dead letters${ofKinds(trouble, context)} are left with cause ${trouble.cause_key?.slice(0, 8) ?? ''}`;
    case 'lane_held':
      return `Over: lane ${trouble.lane} is no longer held`;
    case 'groups_blocked':
      return `Over: no group in lane ${trouble.lane} is blocked`;
    case 'table_stopped':
      return `Over: table ${trouble.table} of source ${trouble.source} is no longer stopped`;
    case 'column_waiting':
      return `Over: column ${trouble.column} of table ${trouble.table} of source ${trouble.source} no longer waits`;
    case 'schema_added':
      return describeOpen(trouble, context);
    case 'source_unavailable':
      return `Over: source ${trouble.source} responds again`;
    case 'differences':
      return `Over: verify found no more differences in table ${trouble.table} of source ${trouble.source}`;
  }
}

function describeMany({ type, status, troubles, more, letters }: Notification): string {
  const count = troubles.length + more;
  const n = number(count);
  const [open, over] = {
    dead_letters: [
      `${counted(letters, 'dead letter')} with ${counted(count, 'cause')}`,
      `no dead letters are left with ${n} causes`,
    ],
    lane_held: [`${n} lanes are held`, `${n} lanes are no longer held`],
    groups_blocked: [`Dead letters block groups in ${n} lanes`, `${n} lanes no longer have blocked groups`],
    table_stopped: [`${n} tables are stopped`, `${n} tables are no longer stopped`],
    column_waiting: [`${n} columns wait for a decision`, `${n} columns no longer wait`],
    schema_added: [`${n} tables are new or have new columns`, ''],
    source_unavailable: [`${n} sources do not respond`, `${n} sources respond again`],
    differences: [`${n} tables differ from the destination`, `verify found no more differences in ${n} tables`],
  }[type] as [string, string];
  return status === 'open' ? open : `Over: ${over}`;
}

function factsOf(
  trouble: Trouble,
  { cause, example }: ReturnType<typeof exampleOf> | { cause: null; example: null },
  detail: string | undefined,
  { isConfigured }: ReportContext,
): Item['facts'] {
  const fact = (label: string, text: string | null | undefined, isForeign = true) =>
    text ? [{ label, text: shorten(text), isForeign }] : [];
  if (trouble.type === 'lane_held') return fact('It waits for', detail);
  // The reason names the table, and contains statements to copy.
  if (trouble.type === 'table_stopped') return fact('Reason', detail ?? trouble.problem, false);
  if (trouble.type === 'column_waiting') return fact('Reason', detail, false);
  if (trouble.type !== 'dead_letters') return [];
  const byKind = trouble.by_kind.map(({ kind, count }) => `${kind} ${number(count)}`).join(', ');
  return [
    ...fact('Cause', cause),
    ...fact('Reason', trouble.reason, false),
    ...fact('By kind', byKind, !trouble.kinds.every(isConfigured)),
    ...fact('Example', example && (example.title ? `${example.title} (${example.message_id})` : example.message_id)),
    ...fact('Its error', example?.error === cause ? null : example?.error),
  ];
}

function commandOf(trouble: Trouble): string {
  if (trouble.type === 'dead_letters') return `dead-letters list --cause ${trouble.cause_key ?? ''}`;
  return trouble.type === 'differences' ? 'verify' : 'status';
}
