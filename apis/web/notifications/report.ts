// Renders a notification as text. Message content is kept separate from our own wording, so that chat channels can treat it as untrusted.
import type { Example } from '../../../db/destination/notifications/problems.ts';
import type { LettersLeft } from '../../../desk/store/queue-counts.ts';
import { causeOf } from '../../../messages/cause.ts';
import { storableError } from '../../../messages/failure.ts';
import { reasonOf } from '../../../messages/foreign-death.ts';
import { type Where, writeWhere } from '../../../messages/fields/where.ts';
import { cleanDescription } from '../../../runtime/errors.ts';
import { counted } from '../../../runtime/progress.ts';
import { RULES } from '../status/problems.ts';
import { explainRetrying } from '../status/retries.ts';
import { SUBJECTS } from '../status/rule.ts';
import { commandOfCounted, type Counted, pageOfCounted } from './counted.ts';
import type { Notification, Trouble } from './decide.ts';
import { HAVE_QUEUE_PAGE } from './left.ts';
import type { StoredProblem } from './select.ts';

/** Maps problem keys to details that are only loaded at send time. `common` has the conditions of the largest group of `explain`. */
export type Details = ReadonlyMap<
  string,
  { example?: Example | undefined; common?: Where[] | undefined; detail?: string | undefined }
>;

export interface Item {
  /** Trusted text that never includes message content. */
  summary: string;
  /** Label/text pairs. `isForeign` marks text that comes from a message or a handler. */
  facts: { label: string; text: string; isForeign: boolean }[];
  url: string | null;
  /** The pages of the queues that the problem is about. Their names may come from a message. */
  queuePages: { queue: string; url: string }[];
  /** It may have the names of queues, too. */
  command: string | null;
  /** The problem's fields for the webhook payload. */
  fields: object;
}

export interface Report {
  /** The webhook event type, such as `dead_letters.open`. */
  event: string;
  /** Trusted text, like `summary`. */
  title: string;
  items: Item[];
  more: number;
  url: string | null;
}

interface ReportContext {
  deskUrl: string | undefined;
  isConfigured: (kind: string) => boolean;
  /** Whether a kind holds the dead letters of other programs, whose operators know queues instead of kinds. */
  isForeign?: (kind: string) => boolean;
  /** The queues and kinds to which the channel is limited. */
  scope?: Counted;
  /** Whether the channel has asked for titles and errors. */
  quotes?: boolean | undefined;
}

/** Text quoted from a message is truncated to this many characters. */
const LONGEST = 500;
const MAX_QUEUES = 20;
/** The `detail` of these problems is the error of a handler or a service. */
const HAVE_ERROR = ['failing', 'service_failing'];

const number = (count: number): string => count.toLocaleString('en-US');
export const shorten = (text: string, longest = LONGEST): string =>
  text.length > longest ? `${text.slice(0, longest - 1).toWellFormed()}…` : text;

export function reportOf(notification: Notification, details: Details, context: ReportContext): Report {
  const { type, status, troubles, more } = notification;
  const { deskUrl, scope = {}, quotes } = context;
  const urlOf = (page: string | undefined, section?: string) =>
    deskUrl === undefined || page === undefined ? null : `${deskUrl}/${page}${section ? `#${section}` : ''}`;
  const linkTo = (letters: Counted = {}, section = RULES[type].section) =>
    urlOf(section ? pageOfCounted(letters) : '', section);
  const items = troubles.map((problem): Item => {
    const { example, common, detail: stored } = details.get(problem.key) ?? {};
    const detail = HAVE_ERROR.includes(problem.type) && stored ? (quotes ? cleanDescription : causeOf)(stored) : stored;
    const causeKey = problem.type === 'dead_letters' ? problem.cause_key : null;
    const letters = countedBy(problem, example, scope);
    const pageOf = (queue: string) => urlOf(pageOfCounted({ ...letters, queues: [queue] }));
    const shown: Nullable<Shown> =
      example && causeKey !== null ? exampleOf(example, { common, pageOf, quotes }) : { cause: null, example: null };
    const shared = problem.type === 'service_failing' ? sharedBy(common, quotes) : {};
    const queue = HAVE_QUEUE_PAGE.includes(problem.type) ? problem.queue : undefined;
    const queueUrl = queue === undefined ? null : pageOf(queue);
    const pages = queue === undefined ? (shown.by_queue ?? []) : [{ queue, url: queueUrl }];
    const ofProblem = {
      detail: detail === undefined ? null : shorten(detail),
      ...(queueUrl && { queue_url: queueUrl }),
      ...shared,
    };
    const isOpen = status === 'open';
    const opened = 'message_id' in problem ? `message=${problem.message_id}` : undefined;
    const command = letters ? commandOfCounted(example?.death ? 'explain' : 'list', letters) : commandOf(problem);
    return {
      summary: summaryOf(problem, isOpen, context) + textOfLeft(problem.left),
      facts: isOpen ? factsOf(problem, { ...shown, ...shared }, detail, context) : [],
      url: queueUrl && !RULES[type].section ? queueUrl : linkTo(letters, example?.death ? 'explanation' : opened),
      queuePages: pages.flatMap((page) => (page.url === null ? [] : { queue: page.queue, url: page.url })),
      command: isOpen && command !== undefined ? `npx order-ingestion ${command}` : null,
      fields: isOpen
        ? { ...problem, ...(causeKey === null ? ofProblem : shown) }
        : Object.fromEntries(Object.entries(problem).filter(([name]) => IDENTIFYING.includes(name))),
    };
  });
  const only = more === 0 && items.length === 1 ? items[0] : undefined;
  const title =
    only?.summary ??
    titleOfMany(notification, troubles[0] && summaryOf(troubles[0], status === 'open', context)) +
      textOfLeft(notification.left);
  const all = type === 'fate_unknown' ? ({ ...scope, fate: 'unknown' } as const) : type === 'dead_letters' ? scope : {};
  return { event: `${type}.${status}`, title, items, more, url: only ? only.url : linkTo(all) };
}

/** Returns undefined if the problem does not count dead letters. */
function countedBy(problem: StoredProblem, example: Example | undefined, scope: Counted): Counted | undefined {
  const kinds = scope.kinds && problem.kinds;
  if (problem.type === 'fate_unknown') return { fate: 'unknown', queues: [problem.queue ?? ''] };
  if (problem.type !== 'dead_letters') return undefined;
  const found = example?.queues;
  // Jobs have no queue, and can have the same cause as the letters in one.
  const isInOneQueue = found?.length === 1 && found.every(({ letters }) => letters >= problem.count);
  const queues = scope.queues || isInOneQueue ? (found?.map(({ queue }) => queue) ?? scope.queues) : undefined;
  return { cause: problem.cause_key ?? undefined, queues, kinds };
}

/** The fields that still apply once a problem is resolved. */
const IDENTIFYING = ['type', 'key', 'kinds', 'cause_key', 'reason', 'left', ...SUBJECTS];

export const testReport = (channel: string, deskUrl: string | undefined): Report => ({
  event: 'test',
  title: `This is a test of the notification channel ${channel}`,
  items: [],
  more: 0,
  url: deskUrl === undefined ? null : `${deskUrl}/desk`,
});

interface ExampleContext {
  common: Where[] | undefined;
  pageOf: (queue: string) => string | null;
  quotes: boolean | undefined;
}

/** The values of the conditions come from messages, so a channel only gets them with `quotes`. */
function sharedBy(
  common: Where[] | undefined,
  quotes: boolean | undefined,
): { common_fields?: string[]; common_where?: string[] } {
  if (!common) return {};
  const fields = [...new Set(common.map(({ field }) => field))];
  return { common_fields: fields, ...(quotes && { common_where: common.map((one) => shorten(writeWhere(one))) }) };
}

function textOfLeft(left: LettersLeft | undefined): string {
  if (!left) return '';
  if (left.dead + left.retrying === 0) return '. No letters are left';
  const known = left.known > 0 ? `, of which ${counted(left.known, 'is', 'are')} known` : '';
  return `. Counting all causes, ${number(left.dead)} dead and ${number(left.retrying)} retrying letters remain${known}`;
}

function exampleOf(example: Example, { common, pageOf, quotes }: ExampleContext) {
  const { messageId, kind, title, queues, death: how, errorMessage } = example;
  const cause = causeOf(errorMessage);
  return {
    cause,
    ...(how && {
      death: how,
      by_queue: queues
        ?.slice(0, MAX_QUEUES)
        .map(({ queue, letters }) => ({ queue, count: letters, url: pageOf(queue) })),
    }),
    ...sharedBy(common, quotes),
    example: {
      message_id: messageId,
      kind,
      title: quotes ? title && shorten(title) : null,
      error: quotes ? storableError(cleanDescription(errorMessage), LONGEST) : cause,
    },
  };
}

/** Publishers can send arbitrary kind names, so a summary only mentions configured kinds. */
function summaryOf(problem: Trouble, isOpen: boolean, { isConfigured, isForeign }: ReportContext): string {
  const kinds = problem.kinds.filter((one) => !isForeign?.(one));
  const [kind] = kinds.filter(isConfigured);
  if (problem.type !== 'dead_letters') {
    const rule = RULES[problem.type];
    const text = shorten(!isOpen && 'over' in rule ? `Over: ${rule.over(problem)}` : rule.summary(problem));
    return kind && problem.kind && !problem.table ? `${text} (kind ${kind})` : text;
  }
  const { count, new: fresh = count } = problem;
  const all = problem.kinds.length;
  const ofKinds = (kind && all > 1) || kinds.length > 1 ? ` of ${all} kinds` : kind ? ` of kind ${kind}` : '';
  const cause = `with cause ${problem.cause_key?.slice(0, 8) ?? ''}`;
  if (!isOpen)
    return `Over: no dead letters${ofKinds} ${problem.left?.known ? `${cause} need a decision` : `are left ${cause}`}`;
  const alarm = problem.regressions ? 'Regression: ' : problem.escalation ? 'Escalating: ' : '';
  return fresh === count
    ? `${alarm}${counted(count, 'dead letter')}${ofKinds}`
    : `${alarm}${counted(fresh, 'new dead letter')}${ofKinds}, ${number(count)} in all with this cause`;
}

function titleOfMany({ type, status, troubles, more, letters }: Notification, first = ''): string {
  const [rule, count] = [RULES[type], troubles.length + more];
  const ofDigests = [
    `${counted(letters, 'dead letter')} with ${counted(count, 'cause')}`,
    'no dead letters are left with # causes',
  ] as const;
  const titles = 'over' in rule ? rule.many : ofDigests;
  if (!titles) return `${first}, and ${number(count - 1)} more`;
  return (status === 'open' ? titles[0] : `Over: ${titles[1]}`).replace('#', number(count));
}

type Shown = ReturnType<typeof exampleOf>;
type Nullable<Fields> = { [Key in keyof Fields]?: Fields[Key] | null };

function factsOf(
  problem: Trouble,
  { cause, example, death, by_queue, common_fields, common_where }: Nullable<Shown>,
  detail: string | undefined,
  { isConfigured }: ReportContext,
): Item['facts'] {
  const fact = (label: string, text: string | null | undefined, isForeign = true) =>
    text ? [{ label, text: shorten(text), isForeign }] : [];
  const shared = fact('The largest group shares', (common_where ?? common_fields)?.join(' and '));
  if (problem.type === 'service_failing') return [...shared, ...fact('Most frequent error', detail)];
  if (problem.type === 'known_escalated') return fact('Its note', detail);
  if (problem.type === 'lane_held') return fact('It waits for', detail);
  if (problem.type === 'failing' && detail) return fact('Latest error', detail);
  if (problem.type === 'lane_paused' || problem.type === 'retries_paused') return fact('Paused by', detail);
  if (problem.type === 'retries_stopped') return fact('Stopped by', detail);
  if (['not_ready', 'source_unavailable', 'broker_mismatch', 'config_mismatch'].includes(problem.type))
    return fact('Reason', detail);
  if (problem.kind && !isConfigured(problem.kind)) return fact('Kind', problem.kind);
  // Pass `isForeign = false` so that chat channels show the reason unaltered. We wrote it, and it may contain statements to copy and run.
  if (problem.type !== 'dead_letters') return fact('Reason', detail, false);
  const byKind = problem.by_kind.map(({ kind, count }) => `${kind} ${number(count)}`).join(', ');
  const { escalation: surge, regressions = [] } = problem;
  const comebacks = regressions.map(
    ({ queue, redriven_at: at }) => `${queue} at ${at.slice(0, 16).replace('T', ' ')} UTC`,
  );
  return [
    ...fact('Redriven without a failure', comebacks.join(', ')),
    ...fact(
      'Rate',
      surge && `${number(surge.last_minute)} in the last minute, after ${surge.usual_per_minute} a minute so far`,
      false,
    ),
    ...fact('Cause', cause),
    ...fact('Reason', reasonOf({ reason: problem.reason, death }), false),
    ...(by_queue
      ? fact('By queue', by_queue.map(({ queue, count }) => `${queue} ${number(count)}`).join(', '))
      : fact('By kind', byKind, !problem.kinds.every(isConfigured))),
    ...shared,
    ...fact('Example', example && (example.title ? `${example.title} (${example.message_id})` : example.message_id)),
    ...fact('Its error', example?.error === cause ? null : example?.error),
  ];
}

function commandOf(problem: StoredProblem): string {
  if (problem.message_id) return `messages show ${problem.message_id}`;
  if (problem.type === 'service_failing') return explainRetrying(problem.queue ?? '');
  if (problem.type === 'known_escalated') return 'known list';
  return problem.type === 'differences' ? 'verify' : 'status';
}
