// The read-only `dead-letters` subcommands.
import { isUtf8 } from 'node:buffer';
import type { Static } from 'typebox';
import { reasonOf } from '../../messages/foreign-death.ts';
import { titleOfSource } from '../../messages/source-title.ts';
import { EXIT, WebError } from './client.ts';
import type { ExportedLetter, ExportPage } from '../../apis/web/dead-letters/export.ts';
import type { LetterCounts, LetterPage } from '../../apis/web/dead-letters/dead-letters.ts';
import type * as schemas from '../../apis/web/dead-letters/letter.ts';
import { counted } from '../../runtime/progress.ts';
import type { ListOptions } from '../web-command.ts';
import {
  contentLines,
  deathsAndSends,
  factFields,
  FATE_NAMES,
  flagsFor,
  forecastIn,
  foreignFields,
  startOfBody,
} from '../desk/letter.ts';
import { list, mistake, noteOnSearch, type Page, printList } from './lists.ts';
import { attemptLines, relativeLines, stackLines, queuePositionOf } from './messages.ts';
import {
  CAUSE_COLUMNS,
  type Filter,
  type FilterOptions,
  readCauses,
  readFilter,
  readIds,
  shortId,
} from './selection.ts';
import type { Terminal } from './terminal.ts';
import { ago, type Column, escapeControls, fields, moment, number, section, table } from './text.ts';

type Letter = Static<typeof LetterPage>['dead_letters'][number];
export type LetterDetails = Static<typeof schemas.LetterDetails>;

const LETTERS = { path: '/v0/dead-letters', field: 'dead_letters', none: 'No letter matches.' };
function stateOf({ state, holds_wait: holds, fate }: Letter): string {
  if (holds) return 'holds a wait';
  if (fate && (state === 'dead' || fate.state === 'given_back')) return FATE_NAMES[fate.state];
  return state === 'dead' ? '' : state;
}

/** A narrow table prints its texts below the row and without their titles, so each of our reasons has a label. */
const noteOn = ({ known, not_corrected: notCorrected, not_retried: notRetried, fate }: Letter): string =>
  [
    known && `known: ${known.note}`,
    notCorrected && `not corrected: ${notCorrected}`,
    notRetried && `not retried: ${notRetried.why}`,
    fate?.why && `${FATE_NAMES[fate.state]}: ${fate.why}`,
  ]
    .filter(Boolean)
    .join('; ');

/** The title of another program's letter begins with its queue, which has its own column. */
const withoutQueue = (title: string | null, queue: string | undefined) =>
  queue !== undefined && `${title ?? ''} `.startsWith(`${queue} `) ? title?.slice(queue.length + 1) : title;

const COLUMNS: Column<Letter>[] = [
  { title: 'ID', of: ({ message_id: id }) => id },
  { title: 'died', of: ({ died_at: at }) => ago(at), isRight: true },
  { title: 'kind', of: ({ kind, queue }) => (queue ? '' : kind), isOptional: true },
  { title: 'queue', of: ({ queue }) => queue, isOptional: true },
  { title: 'state', of: stateOf, isOptional: true },
  { title: 'cause', of: ({ cause_key: key }) => shortId(key) },
  { title: 'key', of: ({ preview, queue }) => (preview?.key === queue ? '' : preview?.key), isOptional: true },
  { title: 'title', of: ({ title, queue }) => withoutQueue(title, queue), isText: true, isOptional: true },
  { title: 'body', of: ({ preview }) => preview && startOfBody(preview), isText: true, isOptional: true },
  { title: 'error', of: ({ error_message: error }) => error, isText: true },
  { title: 'note', of: noteOn, isText: true, isOptional: true },
];

const notALetter = (id: string) =>
  mistake(
    `There is no dead, retrying or discarded letter ${id}. If the ID is right, "order-ingestion messages show ${id}" shows its state.`,
  );

/** Says how many letters of a filter are in each state, if any is retrying. Counting a search for the others can take long. */
async function noteStates({ web, note }: Terminal, filter: Filter): Promise<void> {
  if (filter.state === 'discarded') return;
  const count = (state: string) =>
    web.get<Static<typeof LetterCounts>>('/v0/dead-letters/counts', { ...filter, state });
  try {
    const { retrying } = await count('retrying');
    if (retrying === 0 && filter.state === 'dead') return;
    const { dead } = await count('dead');
    const isPart = filter.state === 'dead' || (filter.state === 'retrying' && dead > 0);
    const advice = isPart ? ' To select both, use --state dead,retrying.' : '';
    note(`The filter matches ${number(dead)} dead and ${counted(retrying, 'retrying letter')}.${advice}`);
  } catch (error) {
    if (!(error instanceof WebError)) throw error;
    note(`The letters could not be counted by state. ${error.message}`);
  }
}

export async function listLetters(
  terminal: Terminal,
  given: readonly string[],
  options: FilterOptions & ListOptions,
): Promise<number> {
  const ids = readIds(given, options);
  const shown = { ...LETTERS, columns: COLUMNS };
  if (ids.length === 0) {
    const query = await readFilter(terminal, options);
    const code = await list(terminal, { ...shown, query, limit: options.limit });
    await noteStates(terminal, query);
    return code;
  }
  const rows: Letter[] = [];
  for (const id of ids) {
    const [letter] = (await terminal.web.get<Page<'dead_letters', Letter>>(LETTERS.path, { message_id: id }))
      .dead_letters;
    if (!letter) throw notALetter(id);
    rows.push(letter);
  }
  return printList(terminal, { rows, more: false }, shown);
}

export async function listCauses(terminal: Terminal, options: FilterOptions & ListOptions): Promise<number> {
  const query = await readFilter(terminal, options);
  const causes = await readCauses(terminal, query, options.limit);
  const code = printList(terminal, causes, { field: 'causes', columns: CAUSE_COLUMNS, none: LETTERS.none });
  await noteStates(terminal, query);
  return code;
}

export interface ShowOptions extends FilterOptions {
  body?: boolean;
  original?: boolean;
}

/** `show` truncates the body to this many characters. */
const BODY_SHOWN = 4_000;

/** If no ID is given, shows the newest dead letter that matches the filters. */
export async function showLetter(terminal: Terminal, given: string | undefined, options: ShowOptions): Promise<number> {
  const { web, width } = terminal;
  let [id] = readIds(given === undefined ? [] : [given], options);
  if (id === undefined) {
    const query = { ...(await readFilter(terminal, options)), limit: 1 };
    const found = await web.get<Static<typeof LetterPage>>(LETTERS.path, query);
    id = found.dead_letters[0]?.message_id;
    noteOnSearch(terminal, found);
    if (id === undefined) throw mistake(LETTERS.none);
  }
  if (options.body || options.original) {
    await terminal.write(await web.download(`/v0/dead-letters/${id}/${options.body ? 'body' : 'original'}`));
    return EXIT.ok;
  }
  const letter = await web.get<LetterDetails>(`/v0/dead-letters/${id}`);
  const { body, content, links = [], received, died_at: died, cause_key: cause, redrive: { candidates } = {} } = letter;
  const whole = terminal.command(`dead-letters show ${id} --body`);
  terminal.print(letter, () => [
    ...fields(
      [
        ...(letter.sends_back ? foreignFields(letter) : ownFields(letter)),
        ['died', died && `${moment(died)} (${ago(died)})`],
        ['reason', reasonOf(letter)],
        ['cause', cause && shortId(cause)],
        ['error', letter.error_message],
        ...factFields(letter),
        ['not corrected', letter.not_corrected],
        ['cycle', String(letter.cycle)],
        ['redrive', letter.sends_back && letter.state === 'dead' ? forecastIn(letter) : null],
      ],
      width,
    ),
    // A field would wrap in the middle of a flag.
    ...(candidates ? ['', `To choose its queue, redrive it with ${flagsFor(candidates)}`] : []),
    '',
    ...stackLines(letter.error_stack),
    ...(letter.sends_back ? deathsAndSends(letter, width) : attemptLines(letter.timeline, width)),
    ...section('HISTORY', table(HISTORY_COLUMNS, letter.history, width)),
    ...relativeLines(letter, width),
    ...section('RECEIVED', received ? [JSON.stringify({ ...received, original: undefined })] : []),
    ...section(
      'LINKS',
      links.map(({ name, url }) => `${name}: ${url}`),
    ),
    ...(content
      ? contentLines(content, BODY_SHOWN, terminal.command(`dead-letters show ${id} --original`))
      : bodyLines(body, whole)),
  ]);
  return EXIT.ok;
}

function bodyLines(body: LetterDetails['body'], commandForAll: string): string[] {
  if (!body) return ['The body is no longer kept.'];
  return [
    `BODY (${counted(body.bytes, 'byte')}${body.encoding === 'base64' ? ', in Base64' : ''})`,
    ...body.text.slice(0, BODY_SHOWN).split('\n'),
    ...(body.cut || body.text.length > BODY_SHOWN
      ? ['This is only its beginning. To get all of it:', commandForAll]
      : []),
  ];
}

const ownFields = (letter: LetterDetails): Parameters<typeof fields>[0] => [
  ['ID', letter.message_id],
  ['kind', letter.kind],
  ['source', titleOfSource(letter.source)],
  ['title', letter.title],
  ['state', letter.state],
  ['line', queuePositionOf(letter.line)],
];

const HISTORY_COLUMNS: Column<LetterDetails['history'][number]>[] = [
  { title: 'time', of: ({ at }) => moment(at) },
  { title: 'action', of: ({ action }) => action },
  { title: 'to', of: ({ to }) => to, isOptional: true },
  { title: 'by', of: ({ actor }) => actor, isOptional: true },
  { title: 'comment', of: ({ comment }) => comment, isText: true, isOptional: true },
];

/** Writes one JSON line per dead letter. Holds only one page in memory at a time, and resumes if the web process restarts. */
export async function exportLetters(
  terminal: Terminal,
  given: readonly string[],
  options: FilterOptions,
): Promise<number> {
  const { web, persist, progress, write } = terminal;
  const ids = readIds(given, options);
  const queries: Filter[] =
    ids.length > 0 ? ids.map((id) => ({ message_id: id })) : [await readFilter(terminal, options)];
  let [count, allUnread] = [0, 0];
  let hint: string | undefined;
  for (const query of queries) {
    let after: string | undefined;
    do {
      const read = () => web.get<ExportPage>('/v0/dead-letters/export', { ...query, after });
      // Don't retry the first request, so that a wrong URL fails fast.
      const page = await (count === 0 ? read() : persist(read));
      const { dead_letters: letters, unread = 0, next } = page;
      hint ??= page.hint;
      if (typeof query.message_id === 'string' && letters.length === 0) throw notALetter(query.message_id);
      let lines = '';
      for (const letter of letters) {
        if (letter.body || letter.body_bytes === null) {
          lines += lineOf(letter, letter.body && Buffer.from(letter.body.text, letter.body.encoding));
          continue;
        }
        await write(lines + lineOf(letter, await readLargeBody(terminal, letter.message_id)));
        lines = '';
      }
      if (lines !== '') await write(lines);
      count += letters.length;
      allUnread += unread;
      progress.show(`exported ${number(count)} letters`);
      after = next ?? undefined;
    } while (after !== undefined);
  }
  progress.clear();
  terminal.note(`Exported ${counted(count, 'letter')}.`);
  noteOnSearch(terminal, { unread: allUnread, hint });
  if (ids.length === 0) await noteStates(terminal, queries[0] ?? {});
  return EXIT.ok;
}

/** Resolves with null if the body no longer exists, so that one missing body does not abort the export. */
const readLargeBody = ({ web, persist, note }: Terminal, id: string): Promise<Buffer | null> =>
  persist(() => web.download(`/v0/dead-letters/${id}/body`)).catch((error: unknown) => {
    if (!(error instanceof WebError && error.status === 404)) throw error;
    note(`The export lacks the body of ${id}. ${error.message}`);
    return null;
  });

/** JSON bodies are embedded as raw text to preserve numeric precision. Other bodies are Base64-encoded. */
function lineOf(letter: ExportedLetter, body: Buffer | null): string {
  const json = body ? jsonIn(body) : 'null';
  const field = json === undefined ? `"body_base64":"${body?.toString('base64') ?? ''}"` : `"body":${json}`;
  return `${escapeControls(`${JSON.stringify({ ...letter, body: undefined }).slice(0, -1)},${field}}`)}\n`;
}

/** Returns the bytes as one line of JSON, or undefined if they are not JSON. */
export function jsonIn(bytes: Buffer): string | undefined {
  if (!isUtf8(bytes)) return undefined;
  const text = bytes.toString();
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  // Replacing line breaks can't change the data, because valid JSON only has them between tokens.
  return text.replace(/[\n\r]/g, ' ');
}
