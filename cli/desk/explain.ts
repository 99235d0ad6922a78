// Implements `dead-letters explain`. The fields come from other programs, so we escape them for the terminal and the shell.
import type { Explanation } from '../../apis/web/desk/explanation.ts';
import { SAMPLE_SECONDS } from '../../desk/sample/limits.ts';
import { counted } from '../../runtime/progress.ts';
import { shellWord } from '../../runtime/shell.ts';
import { EXIT } from '../api-client/client.ts';
import { mistake } from '../api-client/lists.ts';
import { type Filter, type FilterOptions, readFilter } from '../api-client/selection.ts';
import type { Terminal } from '../api-client/terminal.ts';
import { duration, moment, number, wrap } from '../api-client/text.ts';

type Group = Explanation['groups'][number];

/** We mention it if all letters died within this many seconds. */
const SHORT_TIME = 15 * 60;
/** In milliseconds. */
const PROGRESS_INTERVAL = 250;

/** A shell gives no meaning to `=` and `:` inside an argument. */
const conditionWord = (text: string): string => (/^\w[\w./:=-]*$/.test(text) ? text : shellWord(text));

/** Lays out the groups without wrapping them, so that each condition can be copied. */
function groupLines(groups: readonly Group[], heading: string, found: Explanation): string[] {
  const { estimated, recovered, compared_with: evidence } = found;
  const column = (title: string, of: (group: Group) => string) => [title, ...groups.map(of)];
  const columns = [
    column(found.retrying > 0 ? 'letters' : 'dead', ({ letters }) => `${estimated ? '~' : ''}${number(letters)}`),
    ...(recovered > 0 ? [column('recovered', (group) => number(group.recovered))] : []),
    ...(evidence.includes('sample') ? [column('sampled', ({ sampled }) => number(sampled))] : []),
  ].map((cells) => cells.map((cell) => cell.padStart(Math.max(...cells.map(({ length }) => length)))));
  const conditions = column(heading, ({ where }) => where.map(conditionWord).join('  '));
  return groups.length > 0
    ? conditions.map((text, n) => ['', ...columns.map((cells) => cells[n]), text].join('  '))
    : [];
}

function headlineOf({ dead, retrying, recovered, earlier, sample, compared_with: evidence }: Explanation): string {
  const names = {
    recovered: `${number(recovered)} whose retry succeeded`,
    sample: `a sample of ${counted(sample?.messages ?? 0, 'live message')}`,
    earlier: counted(earlier, 'earlier letter'),
    bindings: "the queue's bindings",
  };
  const letters =
    retrying > 0 ? `${number(dead)} dead and ${counted(retrying, 'retrying letter')}` : counted(dead, 'dead letter');
  return evidence.length > 0
    ? `${letters}, compared with ${new Intl.ListFormat('en-US').format(evidence.map((basis) => names[basis]))}`
    : `${letters}, and nothing to compare with: no retry of that period has succeeded`;
}

/** With fewer messages, a sample only reveals the strongest differences. */
const SMALL_SAMPLE = 100;

function sampleNotesOf({ sample, compared_with: evidence }: Explanation): string[] {
  if (!sample) return [];
  const { messages, unsampled_letters: unsampled } = sample;
  const time = duration(Math.max(1, sample.seconds));
  const advice = 'Sample for longer, or when the queue is busier.';
  const isSmall = messages < SMALL_SAMPLE || (!evidence.includes('sample') && unsampled === 0);
  return [
    ...(messages === 0 ? [`No message came in ${time}. ${advice}`] : []),
    ...(messages > 0 && isSmall
      ? [`Only ${counted(messages, 'message')} came in ${time}, which may be too few. ${advice}`]
      : []),
    ...(sample.ended_by === 'limit' ? [`The sample was full after ${time}.`] : []),
    ...(sample.ended_by === 'bindings'
      ? [`The sample ended after ${time}, because we could not confirm that the queue still has its bindings.`]
      : []),
    ...(unsampled > 0
      ? [`${counted(unsampled, 'letter')} came through the default exchange, which a sample cannot see.`]
      : []),
  ];
}

function deploysOf({ groups, after_deploy: ofAll }: Explanation): string[] {
  const after = (time: string) => `began just after a deploy: the queue's consumers were replaced at ${moment(time)}.`;
  if (groups.length === 0) return ofAll === null ? [] : [`They ${after(ofAll)}`];
  return groups.flatMap(({ where, after_deploy: time }) =>
    time === null ? [] : `The group ${where.map(conditionWord).join(' ')} ${after(time)}`,
  );
}

function timingOf({ letters, unexplained, first_died_at: first, last_died_at: last, ...found }: Explanation): string[] {
  if (first === null || last === null || letters < 2) return [];
  const seconds = (Date.parse(last) - Date.parse(first)) / 1_000;
  const inRow = 'failed in a row, with no recovered letter between them. That looks like an outage, or like one batch.';
  const isUnclear = found.failed_in_row || (found.frequent.length > 0 && unexplained === letters);
  return [
    ...(isUnclear && seconds <= SHORT_TIME
      ? [`All of them died within ${duration(Math.max(1, seconds))}, from ${moment(first)}.`]
      : []),
    ...(found.failed_in_row ? [`Most of ${unexplained === letters ? 'them' : 'the unexplained ones'} ${inRow}`] : []),
  ];
}

function restOf({
  letters,
  unexplained,
  recovered,
  frequent,
  estimated,
  compared_with: evidence,
}: Explanation): string[] {
  if (unexplained === 0) return [];
  const count = `${estimated && unexplained < letters ? 'About ' : ''}${counted(unexplained, 'letter')}`;
  const others = evidence.includes('sample') ? 'the live messages' : recovered > 0 ? 'the recovered ones' : undefined;
  const why =
    frequent.length > 0
      ? `${recovered > 0 ? ' Too few retries succeeded among them to compare with.' : ''} Healthy messages may have these values, too${unexplained < letters ? '. The counts include the letters above' : ''}:`
      : others
        ? ` We found no field in which they differ from ${others} by more than chance.`
        : '';
  return [`${count} ${unexplained === 1 ? 'is' : 'are'} unexplained.${why}`];
}

function caveatsOf({ shared, unread, unknown_fates: unknown, estimated }: Explanation): string[] {
  return [
    ...(shared.length > 0
      ? [`All of them have ${shared.map(conditionWord).join(' ')}, but we have no evidence that this matters.`]
      : []),
    ...(unread > 0 ? [`We cannot read the fields in the body of ${counted(unread, 'letter')}.`] : []),
    ...(unknown > 0
      ? [
          `The fate of ${counted(unknown, 'letter')} is unknown, so we did not compare them. List them with --fate unknown.`,
        ]
      : []),
    ...(estimated ? ['The counts come from a sample. With --json, they are exact.'] : []),
  ];
}

/** Shows the progress by the clock, because the web process only responds at the end. */
async function askWithSample({ web, progress }: Terminal, query: Filter, time: number): Promise<Explanation> {
  const { queue, queues, queue_patterns: patterns, ...others } = query;
  if (typeof queue !== 'string' || (queues ?? patterns) !== undefined)
    throw mistake('--sample needs the name of one queue in --queue.');
  const began = performance.now();
  const timer = setInterval(() => {
    const share = (performance.now() - began) / time;
    progress.show(share < 1 ? `Sampling live traffic for ${duration(time / 1_000)}` : 'Comparing', share);
  }, PROGRESS_INTERVAL);
  try {
    return await web.post('/v0/dead-letters/explanation/sample', { ...others, queue, seconds: time / 1_000 });
  } finally {
    clearInterval(timer);
  }
}

/** `sample` is in milliseconds. */
export async function explainLetters(
  terminal: Terminal,
  options: FilterOptions & { sample?: number },
): Promise<number> {
  const { sample, state = 'dead_or_retrying' } = options;
  if (options.queue === undefined && options.cause === undefined)
    throw mistake(
      'Say which letters to explain, with --queue or --cause. "order-ingestion dead-letters queues" lists the queues.',
    );
  if (sample !== undefined && !(sample >= SAMPLE_SECONDS.least * 1_000 && sample <= SAMPLE_SECONDS.most * 1_000))
    throw mistake(`--sample must be between ${SAMPLE_SECONDS.least}s and ${SAMPLE_SECONDS.most}s.`);
  const { queue, queues, queue_patterns, cause_key, kind, kinds, source, died_from, died_before } = await readFilter(
    terminal,
    { ...options, state },
  );
  const filter = { state, queue, queues, queue_patterns, cause_key, kind, kinds, source, died_from, died_before };
  // A script needs exact counts more than a quick answer.
  const found =
    sample === undefined
      ? await terminal.web.get<Explanation>('/v0/dead-letters/explanation', { ...filter, exact: terminal.json })
      : await askWithSample(terminal, filter, sample);
  const [largest] = found.groups;
  const given = {
    queue: options.queue,
    cause: cause_key,
    kind: kinds ?? kind,
    source,
    since: died_from,
    until: died_before,
  };
  const flags = Object.entries(given).flatMap(([name, values = []]) =>
    [values].flat().map((value) => `--${name} ${conditionWord(value)}`),
  );
  const conditions = largest?.where.map((one) => `--where ${conditionWord(one)}`) ?? [];
  const ofRetrying = largest?.retrying ? [`--state ${state === 'retrying' ? state : 'dead,retrying'}`] : [];
  const ofState = state === 'dead_or_retrying' ? [] : [`--state ${state}`];
  const sentences = (texts: string[]) => texts.flatMap((text) => wrap(text, terminal.width));
  const suggestion = (lead: string, words: string[]) => ['', lead, `  ${terminal.command(words.join(' '))}`];
  const ofQueue = typeof queue === 'string' ? [] : ['--queue NAME'];
  const ofSample = ofQueue.length > 0 ? flags.filter((flag) => !flag.startsWith('--queue ')) : flags;
  terminal.print(found, () =>
    found.letters === 0
      ? [`No ${state.replaceAll('_', ' ')} letter matches.`]
      : [
          ...sentences([headlineOf(found), ...sampleNotesOf(found), ...timingOf(found)]),
          ...groupLines(found.groups, 'they have in common', found),
          ...sentences([...deploysOf(found), ...restOf(found)]),
          ...groupLines(found.frequent, 'most frequent values', found),
          ...sentences(caveatsOf(found)),
          ...(found.suggests_sample
            ? suggestion('For stronger evidence, compare them with live traffic:', [
                'dead-letters explain',
                ...ofQueue,
                ...ofSample,
                ...ofState,
                '--sample 30s',
              ])
            : []),
          ...(largest
            ? suggestion('Once the service is fixed, redrive the largest group with:', [
                'dead-letters redrive',
                ...flags,
                ...ofRetrying,
                ...conditions,
                '--canary --wait',
              ])
            : []),
        ],
  );
  return EXIT.ok;
}
