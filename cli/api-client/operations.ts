// Commands that list, show, change and watch desk operations.
import type { Static } from 'typebox';
import { EXIT } from './client.ts';
import type * as schemas from '../../apis/web/dead-letters/operation-view.ts';
import type { AuditPage } from '../../apis/web/access/audit.ts';
import type { Overview } from '../../apis/web/status/schema.ts';
import { counted } from '../../runtime/progress.ts';
import { listOf } from '../../rabbitmq/hazards/hazard.ts';
import type { ListOptions, WaitOptions } from '../web-command.ts';
import { list, readId } from './lists.ts';
import type { Terminal } from './terminal.ts';
import { ago, type Column, fields, moment, number, wrap } from './text.ts';

export type Operation = Static<typeof schemas.Operation>;

/** After this many milliseconds without progress, `--wait` explains what may be causing the delay. */
const EXPLAIN_AFTER = 10_000;

const hasOutcomes = ({ kind }: Operation): boolean => kind === 'redrive' || kind === 'edit';

/** Counts the messages that were sent but have not yet been stored or dead-lettered again. */
const pendingIn = (operation: Operation): number => {
  const { sent, stored, dead_again: dead } = operation.messages;
  return hasOutcomes(operation) ? Math.max(0, sent - stored - dead) : 0;
};

/** An operation is `done` once everything is sent, but processing can take much longer. Treat it as working until no messages are pending. */
const isWorking = (operation: Operation): boolean =>
  operation.state === 'running' || (operation.state === 'done' && pendingIn(operation) > 0);

export const isOpen = (operation: Operation): boolean =>
  isWorking(operation) || operation.state === 'paused' || operation.state === 'stopped';

const stateOf = (operation: Operation): string => (isWorking(operation) ? 'running' : operation.state);

function exitCodeOf(operation: Operation): number {
  if (isWorking(operation) || operation.state === 'paused') return EXIT.inProgress;
  return operation.state === 'done' && operation.messages.dead_again === 0 && !operation.messages.not_corrected
    ? EXIT.ok
    : EXIT.wrong;
}

type Outcomes = Pick<Operation['messages'], 'dead_again' | 'not_sent' | 'unknown' | 'erased'>;

const diedIn = ({ dead_again: dead, not_sent: notSent = 0, unknown = 0, erased = 0 }: Outcomes): number =>
  dead - notSent - unknown - erased;

/** Says why messages are dead letters again. `name` words a count, such as "1 of 10 messages". */
function outcomesIn(outcomes: Outcomes, name: (count: number) => string): string {
  const { not_sent: notSent = 0, unknown = 0, erased = 0 } = outcomes;
  const died = diedIn(outcomes);
  return [
    died > 0 && `${name(died)} died again`,
    notSent > 0 && `${name(notSent)} could not be sent`,
    unknown > 0 && `the fate of ${name(unknown)} is unknown`,
    erased > 0 && `${name(erased)} ${erased === 1 ? 'was' : 'were'} erased`,
  ]
    .filter(Boolean)
    .join(', and ');
}

const reasonLines = (reasons: Operation['reasons'] = [], width: number): string[] =>
  reasons.flatMap(({ fate, count, why }) =>
    wrap(`${number(count)} ${fate === 'unknown' ? 'of unknown fate' : 'not sent'}: ${why}`, width, '  '),
  );

const refusalLines = ({ refusals = [] }: Operation, width: number): string[] =>
  refusals.flatMap(({ why, count }) =>
    wrap(`NOT CORRECTED: ${counted(count, 'letter stays', 'letters stay')} dead, because ${why}.`, width),
  );

function countsOf(operation: Operation): string {
  const { total, waiting, sent, stored, not_sent: notSent = 0, unknown = 0, skipped } = operation.messages;
  const others = {
    'dead again': diedIn(operation.messages),
    'not sent': notSent,
    'of unknown fate': unknown,
    erased: operation.messages.erased ?? 0,
    'not corrected': operation.messages.not_corrected ?? 0,
    'in flight': pendingIn(operation),
    'not started': waiting,
    skipped,
  };
  return [
    hasOutcomes(operation)
      ? `${number(stored)} of ${number(total)} ${operation.sends_back ? 'sent back and not seen again' : 'stored'}`
      : `${number(sent)} of ${number(total)} done`,
    ...Object.entries(others).flatMap(([name, count]) => (count > 0 ? `${number(count)} ${name}` : [])),
  ].join(', ');
}

export const OPERATION_COLUMNS: Column<Operation>[] = [
  { title: 'ID', of: ({ id }) => id },
  { title: 'started', of: ({ started_at: at }) => ago(at), isRight: true },
  { title: 'action', of: ({ kind }) => kind },
  { title: 'queues', of: ({ queues }) => listOf(queues), isOptional: true },
  { title: 'to', of: ({ to }) => to, isOptional: true },
  { title: 'state', of: stateOf },
  { title: 'messages', of: (operation) => `${countsOf(operation)} (by ${operation.actor})`, isText: true },
];

export const listOperations = (terminal: Terminal, { kind, limit }: ListOptions & { kind?: string }): Promise<number> =>
  list(terminal, {
    ...{ path: '/v0/operations', field: 'operations', query: { kind }, limit },
    ...{ columns: OPERATION_COLUMNS, none: 'There are no operations.' },
  });

export async function showOperation(terminal: Terminal, id: string, options: WaitOptions): Promise<number> {
  const operation = await terminal.web.get<Operation>(`/v0/operations/${readId(id)}`);
  return exitCodeOf(await report(terminal, operation, options));
}

export async function changeOperation(
  terminal: Terminal,
  change: string,
  id: string,
  options: WaitOptions,
): Promise<number> {
  return reportChange(terminal, await terminal.web.post(`/v0/operations/${readId(id)}/${change}`), options);
}

/** Prints an operation that was just started or changed. With `--wait`, the exit code reflects its outcome. Otherwise, it is always 0. */
export async function reportChange(terminal: Terminal, operation: Operation, options: WaitOptions): Promise<number> {
  const last = await report(terminal, operation, options);
  return options.wait ? exitCodeOf(last) : EXIT.ok;
}

async function report(terminal: Terminal, first: Operation, { wait, timeout }: WaitOptions): Promise<Operation> {
  const operation = wait && isWorking(first) ? await follow(terminal, first, timeout) : first;
  const { id, kind, actor, kinds, filter, canary, rate, started_at: started } = operation;
  terminal.print(operation, () => [
    ...fields(
      [
        ['operation', id],
        ['action', `${kind}, by ${actor} at ${moment(started)}`],
        ['comment', operation.comment],
        ['kinds', kinds.join(', ')],
        ['queues', operation.queues.join(', ')],
        ['to queue', operation.to],
        ['changes', operation.changes && (operation.changes.join(', ') || 'those of a file')],
        ['filter', filter && describeFilter(filter)],
        ['cause', operation.cause],
        [
          'canary',
          canary && `step of ${number(canary.step)}, of which ${percent(canary.max_dead_share)} may die again`,
        ],
        ['rate', rate === null ? null : `${number(rate)}/s`],
        ['state', stateOf(operation)],
        ['waits for', operation.waits_for],
        ['messages', countsOf(operation)],
        [
          'repeats',
          operation.repeated
            ? `after a crash, the service may have received ${counted(operation.repeated, 'letter')} twice`
            : null,
        ],
      ],
      terminal.width,
    ),
    // If the wait was interrupted, the next steps have already been printed to stderr.
    ...(wait && isWorking(operation)
      ? []
      : ['', ...refusalLines(operation, terminal.width), ...verdictOf(operation, terminal)]),
  ]);
  return operation;
}

const percent = (share: number): string =>
  share.toLocaleString('en-US', { style: 'percent', maximumFractionDigits: 2 });

const describeFilter = (filter: NonNullable<Operation['filter']>): string =>
  Object.entries(filter)
    .map(([name, value]) => `${name}=${String(value)}`)
    .join(' ');

function verdictOf(operation: Operation, { command, width }: Terminal): string[] {
  const { id, kind, state, stopped_by: stop, messages, reasons } = operation;
  const say = (text: string, words?: string) => [...wrap(text, width), ...(words ? [`  ${command(words)}`] : [])];
  const ofUnknown = messages.unknown
    ? say('To list the letters of unknown fate:', 'dead-letters list --fate unknown')
    : [];
  if (isWorking(operation)) return say(`The ${kind} is running. To follow it:`, `operations show ${id} --wait`);
  if (stop)
    return [
      ...say(
        `STOPPED by the canary: ${outcomesIn(stop, (count) => `${number(count)} of ${counted(stop.sent, 'message')}`)}.`,
      ),
      ...(stop.error === null ? [] : wrap(stop.error, width, '  ')),
      ...reasonLines(stop.reasons, width),
      ...ofUnknown,
      ...say('Fix the cause. Then cancel this operation, and start another redrive:', `operations cancel ${id}`),
      ...say('Or continue without the messages that are back at the desk:', `operations resume ${id} --wait`),
    ];
  if (state === 'paused') return say(`The ${kind} is paused. To continue:`, `operations resume ${id} --wait`);
  if (state === 'cancelled' && operation.waits_for !== null)
    return say(`The ${kind} was canceled. The letters that wait for their queue will be dead again within a minute.`);
  if (state === 'cancelled')
    return say(`The ${kind} was canceled. It left ${counted(messages.waiting, 'letter')} unchanged.`);
  if (messages.dead_again > 0 && messages.handled_since === messages.dead_again)
    return say(
      `The ${kind} is done. The ${counted(messages.dead_again, 'message that came back was', 'messages that came back were')} redriven or discarded later.`,
    );
  if (messages.dead_again > 0) {
    const headline = `${operation.sends_back ? 'BACK AT THE DESK' : 'NOT ALL STORED'}: ${outcomesIn(messages, (count) => counted(count, 'message'))}.`;
    const ofDeaths = `dead-letters causes --since ${operation.started_at}`;
    if (!reasons) return say(`${headline} To see why:`, ofDeaths);
    return [
      ...say(headline),
      ...reasonLines(reasons, width),
      ...(diedIn(messages) > 0 ? say('To see why messages died again:', ofDeaths) : []),
      ...(messages.not_sent ? say('To list the letters that were not sent:', 'dead-letters list --fate not_sent') : []),
      ...ofUnknown,
    ];
  }
  if (messages.skipped === 0) return say('Done.');
  const ofRetries = operation.filter?.state
    ? ', or were with their service for a retry. Repeat the command for those that have failed again'
    : '';
  return say(`Done. The skipped letters had been changed in the meantime${ofRetries}.`);
}

/** Resolves with the operation once it has ended or paused, or when the user stops waiting. */
async function follow(terminal: Terminal, first: Operation, timeout: number | undefined): Promise<Operation> {
  const { web, progress, note } = terminal;
  const { id, kind } = first;
  const said = new Set<string>();
  let unchanged = { counts: '', since: performance.now() };
  note(`Waiting for ${kind} ${id}.`);

  const read = async () => {
    const operation = await web.get<Operation>(`/v0/operations/${id}`);
    const { total, waiting } = operation.messages;
    const counts = countsOf(operation);
    progress.show(counts, (total - waiting - pendingIn(operation)) / Math.max(1, total));
    if (counts !== unchanged.counts) unchanged = { counts, since: performance.now() };
    else if (performance.now() - unchanged.since > EXPLAIN_AFTER) {
      unchanged.since = performance.now();
      // The explanation is best-effort, so keep waiting if this request fails.
      const overview = await web.get<Overview>('/v0/overview').catch(() => undefined);
      for (const [key, text] of overview ? delaysOf(operation, overview) : []) {
        if (!said.has(key)) note(text);
        said.add(key);
      }
    }
    return operation;
  };
  const goesOn = `The ${kind} continues on the server. To follow it:\n  ${terminal.command(`operations show ${id} --wait`)}`;
  return (await terminal.watch(read, (operation) => !isWorking(operation), goesOn, timeout)) ?? first;
}

/** `service_failing` is about earlier retries, and would read as if the operation were failing. */
const DELAY_NOTHING = ['dead_letters', 'unbalanced', 'service_failing'];

/** Lists possible reasons why an operation is stalled. Each reason has a stable key for deduplication, because the numbers in its text change. */
function delaysOf(operation: Operation, overview: Overview): [key: string, text: string][] {
  const { kinds, waits_for: waitsFor } = operation;
  const own = overview.kinds.filter(({ kind }) => kinds.includes(kind));
  const problems = [...overview.problems, ...own.flatMap(({ problems }) => problems)];
  const delays: [string, string][] = problems
    .filter(({ code }) => !DELAY_NOTHING.includes(code))
    .map(({ code, name = '', text }) => [`${code} ${name}`, text]);
  if (waitsFor !== null && !problems.some(({ code }) => code === 'redrive_waiting'))
    delays.push(['broker', `The operation waits: ${waitsFor}`]);
  // The redrive of another program's letter is a single attempt.
  if (!operation.sends_back && own.some(({ retrying }) => retrying > 0))
    delays.push(['retries', 'Some messages wait for a retry. A redriven message gets all its attempts again.']);
  return delays;
}

export const listAudit = (terminal: Terminal, { limit }: ListOptions): Promise<number> =>
  list<Static<typeof AuditPage>['entries'][number]>(terminal, {
    ...{ path: '/v0/audit', field: 'entries', limit, none: 'The audit log is empty.' },
    columns: [
      { title: 'time', of: ({ at }) => moment(at) },
      { title: 'by', of: ({ actor }) => actor },
      { title: 'action', of: ({ action }) => action },
      { title: 'queues', of: ({ queues = [] }) => listOf(queues), isOptional: true },
      { title: 'detail', of: ({ detail }) => JSON.stringify(detail), isText: true },
    ],
  });
