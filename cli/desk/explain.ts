// Implements `dead-letters explain`. The fields come from other programs, so we escape them for the terminal and the shell.
import type { Explanation } from '../../apis/web/desk/explanation.ts';
import { counted } from '../../runtime/progress.ts';
import { shellWord } from '../../runtime/shell.ts';
import { EXIT } from '../api-client/client.ts';
import { mistake } from '../api-client/lists.ts';
import { type FilterOptions, readFilter } from '../api-client/selection.ts';
import type { Terminal } from '../api-client/terminal.ts';
import { duration, moment, number, wrap } from '../api-client/text.ts';

type Group = Explanation['groups'][number];

/** We mention it if all letters died within this many seconds. */
const SHORT_TIME = 15 * 60;

/** A shell gives no meaning to `=` and `:` inside an argument. */
const conditionWord = (text: string): string => (/^\w[\w./:=-]*$/.test(text) ? text : shellWord(text));

/** Lays out the groups without wrapping them, so that each condition can be copied. */
function groupLines(groups: readonly Group[], heading: string, { estimated, recovered }: Explanation): string[] {
  const rows = [
    ['dead', 'recovered', heading],
    ...groups.map((group) => [
      `${estimated ? '~' : ''}${number(group.letters)}`,
      number(group.recovered),
      group.where.map(conditionWord).join('  '),
    ]),
  ];
  const width = Math.max(...rows.map(([dead = '']) => dead.length));
  const lineOf = ([dead = '', others = '', conditions = '']: string[]) =>
    `  ${dead.padStart(width)}  ${recovered > 0 ? `${others.padStart('recovered'.length)}  ` : ''}${conditions}`;
  return groups.length > 0 ? rows.map(lineOf) : [];
}

function headlineOf({ letters, recovered }: Explanation): string {
  const dead = counted(letters, 'dead letter');
  return recovered > 0
    ? `${dead}, compared with ${number(recovered)} whose retry succeeded`
    : `${dead}, and nothing to compare with: no retry of that period has succeeded`;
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

function restOf({ letters, unexplained, recovered, frequent, estimated }: Explanation): string[] {
  if (unexplained === 0) return [];
  const count = `${estimated && unexplained < letters ? 'About ' : ''}${counted(unexplained, 'letter')}`;
  const why =
    frequent.length > 0
      ? `${recovered > 0 ? ' Too few retries succeeded among them to compare with.' : ''} Healthy messages may have these values, too${unexplained < letters ? '. The counts include the letters above' : ''}:`
      : recovered > 0
        ? ' We found no field in which they differ from the recovered ones by more than chance.'
        : '';
  return [`${count} ${unexplained === 1 ? 'is' : 'are'} unexplained.${why}`];
}

export async function explainLetters(terminal: Terminal, options: FilterOptions): Promise<number> {
  if (options.queue === undefined && options.cause === undefined)
    throw mistake(
      'Say which letters to explain, with --queue or --cause. "order-ingestion dead-letters queues" lists the queues.',
    );
  const { queue, queues, queue_patterns, cause_key, kind, kinds, source, died_from, died_before } = await readFilter(
    terminal,
    options,
  );
  const filter = { queue, queues, queue_patterns, cause_key, kind, kinds, source, died_from, died_before };
  // A script needs exact counts more than a quick answer.
  const found = await terminal.web.get<Explanation>('/v0/dead-letters/explanation', {
    ...filter,
    exact: terminal.json,
  });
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
  const sentences = (texts: string[]) => texts.flatMap((text) => wrap(text, terminal.width));
  terminal.print(found, () =>
    found.letters === 0
      ? ['No dead letter matches.']
      : [
          ...sentences([headlineOf(found), ...timingOf(found)]),
          ...groupLines(found.groups, 'they have in common', found),
          ...sentences(restOf(found)),
          ...groupLines(found.frequent, 'most frequent values', found),
          ...sentences([
            ...(found.unread > 0
              ? [`We cannot read the fields in the body of ${counted(found.unread, 'letter')}.`]
              : []),
            ...(found.unknown_fates > 0
              ? [
                  `The fate of ${counted(found.unknown_fates, 'letter')} is unknown, so we did not compare them. List them with --fate unknown.`,
                ]
              : []),
            ...(found.estimated ? ['The counts come from a sample. With --json, they are exact.'] : []),
          ]),
          ...(largest
            ? [
                '',
                'Once the service is fixed, redrive the largest group with:',
                `  ${terminal.command(['dead-letters redrive', ...flags, ...conditions, '--canary --wait'].join(' '))}`,
              ]
            : []),
        ],
  );
  return EXIT.ok;
}
