// Finds, shows and changes messages in any state.
import type { Static } from 'typebox';
import { currentSendOf, SEND_STATES } from '../../messages/letter-facts.ts';
import { titleOfSource } from '../../messages/source-title.ts';
import { EXIT, WebError } from './client.ts';
import type { MessageDetails } from '../../apis/web/messages/details.ts';
import type { TimelineAttempt } from '../../apis/web/messages/timeline.ts';
import type { JobContent } from '../../apis/web/messages/job.ts';
import type { Relative, Relatives } from '../../apis/web/messages/relatives.ts';
import type { FoundMessage, FoundPage } from '../../apis/web/messages/search.ts';
import type { LetterSend } from '../../apis/web/desk/sends.ts';
import type { OpenWait } from '../../apis/web/messages/wait.ts';
import type { RetriedNow, RunningPage, ScheduledPage, WaitingChange } from '../../apis/web/scheduler/scheduled.ts';
import type { QueuePosition } from '../../apis/web/scheduler/queue-position.ts';
import { counted } from '../../runtime/progress.ts';
import type { ListOptions } from '../web-command.ts';
import { list, printList, readId, readList } from './lists.ts';
import type { Terminal } from './terminal.ts';
import { ago, type Column, fields, moment, number, section, table } from './text.ts';

export interface FindOptions extends ListOptions {
  kind?: string;
  state?: string;
}

/** For `find`, these states mean those of the table `messages`. */
const RELEASED_STATES = ['waiting', 'stored', 'deleted', 'dead', 'discarded'];

export async function findMessages(
  terminal: Terminal,
  words: readonly string[],
  { kind, state, limit }: FindOptions,
  stateField = RELEASED_STATES.includes(state ?? '') ? 'state' : 'job_state',
): Promise<number> {
  const query = { q: words.length > 0 ? words.join(' ') : undefined, kind, [stateField]: state };
  const found = await readList<FoundMessage, FoundPage>(
    terminal,
    { path: '/v0/messages', field: 'messages', query, limit },
    ({ searched }) => terminal.progress.show(`searched ${Math.floor(searched * 100)}% of the messages`, searched),
  );
  if (query.q !== undefined && !found.last.keys_searched)
    terminal.note('Data, keys and groups were not searched, because that requires a login. Set INGESTION_TOKEN.');
  return printList(terminal, found, {
    field: 'messages',
    none: 'No message matches.',
    columns: [
      { title: 'ID', of: ({ message_id: id }) => id },
      { title: 'changed', of: ({ changed_at: at }) => ago(at), isRight: true },
      { title: 'kind', of: (message) => message.kind },
      { title: 'state', of: stateOf },
      { title: 'progress', of: ({ job }) => percentOf(job.progress), isOptional: true },
      { title: 'matched', of: ({ matched }) => matched, isOptional: true },
      { title: 'title', of: ({ title }) => title, isText: true, isOptional: true },
      { title: 'error', of: ({ job }) => job.error, isText: true, isOptional: true },
    ],
  });
}

const stateOf = ({ job, state }: Pick<MessageDetails, 'job' | 'state'>): string =>
  state === 'deleted' && job?.state === 'stored' ? 'stored (row deleted)' : (job?.state ?? state);

/** Says what has to happen before a send can go on. */
export function awaitedBy(send: LetterSend | undefined): string | undefined {
  if (!send) return undefined;
  const { state, queue, dead_letter_queue: watched, watch_until: until } = send;
  if (state === 'due') return awaitedWhileDue(send);
  if (state === 'sending') return 'RabbitMQ to confirm it';
  if (state === 'queued') return `a consumer to take it from queue ${queue ?? ''}`;
  if (state === 'delivered') return `the service of queue ${queue ?? ''} to finish with it`;
  const end = until === null ? 'the end of its watch' : moment(until);
  return watched === null ? end : `another death, until we have read all that reached ${watched} by ${end}`;
}

function awaitedWhileDue({ origin, due_at: due, why }: LetterSend): string {
  if (why !== null) return `its ${origin} to start, because ${why}`;
  return due !== null && Date.parse(due) > Date.now() ? `its ${origin} at ${moment(due)}` : 'our consumer to send it';
}

const percentOf = (progress: number | null = null) =>
  progress === null ? null : `${Math.min(Math.round(progress * 100), progress < 1 ? 99 : 100)}%`;

function contentLines(part: 'data' | 'result', content: JobContent | undefined): string[] {
  if (!content || content.missing === 'not_yet') return [];
  const reasons = {
    not_kept: `It was not kept. See keep.${part} in the config.`,
    expired: `It was deleted after keep.${part}.`,
    erased: 'It was erased.',
    too_large: 'It was too large.',
    binary: 'It is binary.',
    unwritable: 'It could not be kept as JSON.',
  };
  const heading = `${part.toUpperCase()}${content.cut ? ' (truncated)' : ''}`;
  return section(heading, [content.missing ? reasons[content.missing] : (content.text ?? '')]);
}

export async function showMessage({ web, print, note, command, width }: Terminal, id: string): Promise<number> {
  const path = `/v0/messages/${readId(id)}`;
  const message = await web.get<MessageDetails>(path, { content: 'true' }).catch(async (error: unknown) => {
    if (!(error instanceof WebError && (error.status === 401 || error.status === 403))) throw error;
    const reduced = await web.get<MessageDetails>(path);
    note('The data and the result require the login of a viewer. Set INGESTION_TOKEN.');
    return reduced;
  });
  const { state, job, wait, settled_at: settled, next_attempt_at: due } = message;
  const send = currentSendOf({ state, cycle: message.position?.cycle }, message.sends);
  const isSentBack = message.sends !== undefined && state === 'stored';
  const stateOfSend = send?.state === 'due' ? undefined : send && SEND_STATES[send.state];
  print(message, () => [
    ...fields(
      [
        ['ID', message.message_id],
        ['kind', message.kind],
        ['source', message.source && titleOfSource(message.source)],
        ['title', message.title],
        ['state', isSentBack ? 'sent back, and not seen again' : (stateOfSend ?? stateOf(message))],
        ['waits for', awaitedBy(send)],
        ['started', job?.started_at && `${moment(job.started_at)} (${ago(job.started_at)})`],
        ['progress', percentOf(job?.progress)],
        ['wait', wait && describeWait(wait)],
        ['line', queuePositionOf(message.line)],
        ['changed', settled && `${moment(settled)} (${ago(settled)})`],
        [wait?.total ? 'deadline' : 'due', due && moment(due)],
        ['reason', message.reason],
        ['error', message.error?.message],
      ],
      width,
    ),
    '',
    ...contentLines('data', message.data),
    ...contentLines('result', message.result),
    ...stackLines(message.stack),
    ...attemptLines(message.timeline, width),
    ...(wait ? linkedLines('WAITS FOR', wait.messages, wait.total > wait.messages.length, width) : []),
    ...relativeLines(message, width),
    ...(wait ? [`To end the wait: ${command(`messages run ${message.message_id}`)}`] : []),
    ...(state === 'dead' || state === 'discarded'
      ? ['To see its body and its history:', `  ${command(`dead-letters show ${message.message_id}`)}`]
      : []),
  ]);
  return EXIT.ok;
}

export async function changeMessage(
  { web, print }: Terminal,
  change: string,
  id: string,
  step?: string,
): Promise<number> {
  const query = step === undefined ? '' : `?step=${encodeURIComponent(step)}`;
  const answer = await web.post<Static<typeof WaitingChange>>(`/v0/messages/${readId(id)}/${change}${query}`);
  print(answer, () => [`Message ${answer.message_id} is ${answer.result} now.`]);
  return EXIT.ok;
}

export async function retryNow({ web, print }: Terminal, kind: string, rate?: number): Promise<number> {
  const answer = await web.post<Static<typeof RetriedNow>>('/v0/messages/retry', { kind, rate });
  const when = rate === undefined ? 'now' : `by ${moment(answer.due_by)}`;
  print(answer, () => [
    answer.total === 0
      ? `No message of kind ${kind} is waiting for a later retry.`
      : `${counted(answer.total, 'retry is', 'retries are')} due ${when}.`,
  ]);
  return EXIT.ok;
}

export const listScheduled = (terminal: Terminal, { kind, limit }: FindOptions): Promise<number> =>
  list<Static<typeof ScheduledPage>['messages'][number]>(terminal, {
    ...{ path: '/v0/scheduled-messages', field: 'messages', query: { kind }, limit, none: 'No message is scheduled.' },
    columns: [
      { title: 'ID', of: ({ message_id: id }) => id },
      { title: 'due', of: ({ due_at: at }) => moment(at) },
      { title: 'kind', of: (message) => message.kind },
      { title: 'title', of: ({ title }) => title, isText: true, isOptional: true },
    ],
  });

export const listRunning = (terminal: Terminal, { kind, limit }: FindOptions): Promise<number> =>
  list<Static<typeof RunningPage>['jobs'][number]>(terminal, {
    ...{ path: '/v0/running-jobs', field: 'jobs', query: { kind }, limit, none: 'No handler is running.' },
    columns: [
      { title: 'ID', of: ({ message_id: id }) => id },
      { title: 'started', of: ({ started_at: at }) => ago(at), isRight: true },
      { title: 'kind', of: (job) => job.kind },
      { title: 'progress', of: ({ progress }) => percentOf(progress) },
      { title: 'state', of: ({ canceled }) => (canceled ? 'stopping' : null), isOptional: true },
      { title: 'title', of: ({ title }) => title, isText: true, isOptional: true },
    ],
  });

/** Describes a message's position in the scheduler. */
export function queuePositionOf(position: QueuePosition | undefined): string | undefined {
  if (!position) return undefined;
  const { lane, group, status, behind, waiting, service } = position;
  return [
    `${status} in lane ${lane}`,
    group && `group ${group}`,
    behind && `behind ${behind}`,
    waiting && `${counted(waiting, 'message')} behind it`,
    service && `waits for ${service}`,
  ]
    .filter((part) => typeof part === 'string' && part !== '')
    .join(', ');
}

export const stackLines = (stack: string | null | undefined): string[] => section('STACK', stack?.split('\n') ?? []);

const ATTEMPT_COLUMNS: Column<TimelineAttempt>[] = [
  { title: 'cycle', of: ({ cycle }) => cycle, isOptional: true },
  { title: 'attempt', of: ({ attempt }) => attempt },
  { title: 'delivery', of: ({ delivery }) => delivery, isOptional: true },
  { title: 'time', of: ({ at }) => at && moment(at) },
  { title: 'outcome', of: ({ outcome, record }) => outcome ?? `(record ${record.replace('_', ' ')})` },
  { title: 'step', of: ({ step }) => step, isOptional: true },
  { title: 'sent', of: ({ repeated }) => repeated && 'possibly twice', isOptional: true },
  { title: 'ms', of: ({ duration_ms: took }) => took && Math.round(took) },
  { title: 'error', of: ({ error }) => error?.message, isText: true, isOptional: true },
];

export const attemptLines = (timeline: readonly TimelineAttempt[], width: number): string[] =>
  section('ATTEMPTS', table(ATTEMPT_COLUMNS, timeline, width));

const RELATIVE_COLUMNS: Column<Relative>[] = [
  { title: 'ID', of: ({ message_id: id }) => id },
  { title: 'kind', of: ({ kind }) => kind },
  { title: 'state', of: ({ job_state, state }) => job_state ?? state },
];

function describeWait({ step, deadline, total, ended, blocking }: OpenWait): string {
  if (total === 0) return `step ${step} sleeps until ${moment(deadline)}`;
  const held = blocking > 0 ? `, held by ${counted(blocking, 'dead letter')}` : '';
  return `step ${step}, ${number(ended)} of ${number(total)} ended${held}`;
}

type Linked = Partial<OpenWait['messages'][number]>;
const LINKED_COLUMNS: Column<Linked>[] = [
  { title: 'ID', of: ({ message_id: id }) => id },
  { title: 'kind', of: ({ kind }) => kind },
  { title: 'state', of: ({ state }) => (state === 'unknown' ? 'has not arrived' : state) },
  { title: 'key', of: ({ key }) => key, isText: true, isOptional: true },
  { title: 'title', of: ({ title }) => title, isText: true, isOptional: true },
];
const linkedLines = (heading: string, rows: Linked[], hasMore: boolean, width: number) =>
  section(hasMore ? `${heading} (first ${rows.length})` : heading, table(LINKED_COLUMNS, rows, width));

export const relativeLines = (
  { parent, follow_ups: sent = [], more_follow_ups: more, waiters = [], ...rest }: Relatives & { state: string },
  width: number,
): string[] => [
  ...linkedLines('AWAITED BY', waiters, rest.more_waiters === true, width),
  ...(rest.state === 'dead' && waiters.some((one) => one.is_held)
    ? ['This dead letter holds a wait until its deadline. Redrive or discard it, or end the wait.', '']
    : []),
  ...section('SENT BY', table(RELATIVE_COLUMNS, parent ? [parent] : [], width)),
  ...section(more ? 'LAST FOLLOW-UPS' : 'FOLLOW-UPS', table(RELATIVE_COLUMNS, sent, width)),
];

export async function runSchedule({ web, print, command }: Terminal, kind: string): Promise<number> {
  const run = await web.post<{ message_id: string }>(`/v0/schedules/${encodeURIComponent(kind)}/run`);
  print(run, () => ['The run was created.', `To see it: ${command(`messages show ${run.message_id}`)}`]);
  return EXIT.ok;
}
