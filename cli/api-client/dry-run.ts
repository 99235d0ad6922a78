// Prints what a command would do, and which letters it leaves out.
import type { Static } from 'typebox';
import type { DryRunAnswer } from '../../apis/web/dead-letters/dry-run.ts';
import type { Corrections } from '../../apis/web/desk/corrections.ts';
import { titleOfSource } from '../../messages/source-title.ts';
import { counted } from '../../runtime/progress.ts';
import { flagsFor } from '../desk/letter.ts';
import { EXIT } from './client.ts';
import { noteOnSearch } from './lists.ts';
import { shortId } from './selection.ts';
import type { Terminal } from './terminal.ts';
import { number, section, table } from './text.ts';

type Answer = Static<typeof DryRunAnswer>;
type LeftOut = Pick<Answer, 'unread' | 'hint' | 'unknown_fates' | 'retrying_left_out'>;

export function noteLeftOut(terminal: Terminal, action: string, leftOut: LeftOut): void {
  const { unknown_fates: unknown = 0, retrying_left_out: retrying = 0 } = leftOut;
  noteOnSearch(terminal, leftOut);
  if (unknown > 0)
    terminal.note(
      `The ${action} leaves out ${counted(unknown, 'letter')} of unknown fate, which the service may have processed already. Check that, and select such letters by ID or with --fate unknown.`,
    );
  if (retrying > 0)
    terminal.note(
      `The ${action} leaves out ${counted(retrying, 'retrying letter')}. To include retrying letters, add --state dead,retrying.`,
    );
}

const correctionLines = ({ examples, refusals, unchecked }: Corrections): string[] => [
  ...section(
    'DIFFERENCES, FOR EXAMPLE',
    examples.flatMap(({ message_id: id, differences }) => [
      id,
      ...differences.map(
        ({ field, before, after }) => `  ${field}: ${before ?? '(missing)'} -> ${after ?? '(missing)'}`,
      ),
    ]),
  ),
  ...section(
    'CANNOT BE CORRECTED',
    refusals.map(({ reason, count }) => `${counted(count, 'letter')}: ${reason}`),
  ),
  ...(unchecked > 0 ? [`The edit was not tried on ${counted(unchecked, 'letter')}, because they are too many.`] : []),
];

/** `unsent` counts the letters that could not be sent back. They may also be among those that cannot be corrected. */
function verdictOf(action: string, { count, retrying = 0, corrections }: Answer, unsent: number): string[] {
  const { refused = 0 } = corrections ?? {};
  const staying = `${unsent > 0 && refused > 0 ? 'at least ' : ''}${number(Math.max(unsent, refused))}`;
  const ofStaying = unsent + refused > 0 ? `, of which ${staying} would ${retrying > 0 ? 'be left' : 'stay'} dead` : '';
  const states = `Of these letters, ${number(count - retrying)} are dead and ${number(retrying)} retrying. The ${action} would end their retries.`;
  return [
    `This would ${action} ${counted(count, 'letter')}${ofStaying}. Nothing was changed.`,
    ...(retrying > 0 ? [states] : []),
  ];
}

export function printDryRun(terminal: Terminal, action: string, answer: Answer): number {
  const { print, width } = terminal;
  noteLeftOut(terminal, action, answer);
  const { count, kinds, sources, causes, targets = [], hazards = [], refusals = [], unchecked = 0 } = answer;
  const unsent = refusals.reduce((sum, refusal) => sum + refusal.count, 0);
  // The letters of other programs are listed by their queues.
  const isForeign = targets.reduce((sum, target) => sum + target.count, unsent) === count;
  const letters = { title: 'letters', of: (row: { count: number }) => row.count };
  const linesOf = (wanted: string) =>
    hazards.flatMap(({ verdict, text, count }) => (verdict === wanted ? `${counted(count, 'letter')}: ${text}` : []));
  print(answer, () => [
    ...section('KINDS', table([{ title: 'kind', of: ({ kind }) => kind }, letters], isForeign ? [] : kinds, width)),
    ...section(
      'SOURCES',
      table([{ title: 'source', of: ({ source }) => titleOfSource(source) }, letters], isForeign ? [] : sources, width),
    ),
    ...section(
      'CAUSES',
      table(
        [
          { title: 'cause', of: ({ cause_key: key }) => shortId(key) },
          letters,
          { title: 'error', of: ({ cause }) => cause, isText: true },
        ],
        causes,
        width,
      ),
    ),
    ...section(
      'SENT TO',
      table(
        [
          { title: 'queue', of: ({ queue }) => queue },
          letters,
          { title: 'consumers', of: ({ consumers }) => consumers, isRight: true },
        ],
        targets,
        width,
      ),
    ),
    // Use plain lines, because a table would truncate the advice at the end of each reason.
    ...section('MAY HAVE TO WAIT', linesOf('wait')),
    ...section('NOTES', linesOf('go on')),
    ...section(
      'CANNOT BE SENT BACK',
      refusals.flatMap(({ reason, candidates, count }) => [
        `${counted(count, 'letter')}: ${reason}`,
        ...(candidates ? [`  Select only the letters of one service, and add ${flagsFor(candidates)}`] : []),
      ]),
    ),
    ...(unchecked > 0
      ? [`${counted(unchecked, 'letter')} could not be checked: they are too many, or their broker is unavailable.`]
      : []),
    ...(answer.corrections ? correctionLines(answer.corrections) : []),
    ...verdictOf(action, answer, unsent),
    ...(count > 0 ? [`To ${action} only these, replace --dry-run with: --preview ${answer.preview}`] : []),
  ]);
  return EXIT.ok;
}
