// Implements the command `known`.
import type { KnownAdded, KnownList, ShownCause } from '../../apis/web/desk/known-schema.ts';
import { counted } from '../../runtime/progress.ts';
import { EXIT } from '../api-client/client.ts';
import { isId, mistake, printList } from '../api-client/lists.ts';
import { readFilter, shortId } from '../api-client/selection.ts';
import type { Terminal } from '../api-client/terminal.ts';
import { type Column, moment, number } from '../api-client/text.ts';
import type { ListOptions, WebOptions } from '../web-command.ts';
import { chooseQueues } from './queues.ts';

export interface AddOptions extends WebOptions {
  queue: string[];
  where?: string[];
  cause?: string;
  note: string;
  for?: string;
  unlessOver?: string;
  retry: boolean;
  discard?: boolean;
}

const PATH = '/v0/known-causes';
const EFFECTS = { keep: '', no_retry: 'no retries', discard: 'discards' };

function stateOf({ state, effect, escalation, letters }: ShownCause): string {
  if (state === 'escalated') return `ESCALATED over ${escalation?.over}, ${number(letters.last_hour)} in the last hour`;
  return state === 'active' ? EFFECTS[effect] || state : state;
}

const selectionOf = ({ where, cause_key: key }: ShownCause): string =>
  [...where, ...(key === null ? [] : [`cause ${shortId(key)}`])].join(' and ') || 'all letters';

const COLUMNS: Column<ShownCause>[] = [
  { title: 'id', of: ({ id }) => shortId(id) },
  { title: 'queue', of: ({ queues, queue_patterns: patterns }) => [...queues, ...patterns].join(', ') },
  { title: 'selects', of: selectionOf },
  { title: 'state', of: stateOf },
  { title: 'dead', of: ({ letters }) => letters.dead },
  { title: 'retrying', of: ({ letters }) => letters.retrying, isOptional: true },
  { title: 'discarded', of: ({ letters }) => letters.discarded, isOptional: true },
  { title: 'ends', of: ({ ends_at: at }) => moment(at) },
  { title: 'by', of: ({ actor }) => actor },
  { title: 'note', of: ({ note }) => note, isText: true },
];

export async function listKnown(terminal: Terminal, { queue, limit }: ListOptions & { queue?: string[] }) {
  const chosen = await chooseQueues(terminal, queue);
  await terminal.web.tryLogin();
  const { known_causes: causes } = await terminal.web.get<KnownList>(PATH, chosen);
  const listed = { rows: causes.slice(0, limit), more: causes.length > limit };
  return printList(terminal, listed, { field: 'known_causes', columns: COLUMNS, none: 'There are no known causes.' });
}

function coverageOf({ effect, letters: { dead, retrying, discarded } }: KnownAdded): string {
  const parts = [`${number(dead)} dead`, `${number(retrying)} retrying`];
  if (effect === 'discard' || discarded > 0) parts.push(`${number(discarded)} discarded`);
  return `It covers ${counted(dead + retrying + discarded, 'present letter')}: ${parts.join(', ')}.`;
}

const OUTLOOK = {
  keep: 'New ones keep their retries, and do not alert anyone.',
  no_retry: 'New ones become dead without retries, and do not alert anyone.',
  discard: 'New ones are discarded without retries. They can be restored.',
};

export async function addKnown(terminal: Terminal, options: AddOptions): Promise<number> {
  const { queue, where, cause, note } = options;
  const ofCause = cause === undefined ? {} : await readFilter(terminal, { queue, cause, state: 'any' });
  const added = await terminal.web.post<KnownAdded>(PATH, {
    ...(await chooseQueues(terminal, queue)),
    where,
    cause_key: ofCause.cause_key,
    note,
    for: options.for,
    unless_over: options.unlessOver,
    effect: options.discard ? 'discard' : options.retry ? 'keep' : 'no_retry',
  });
  terminal.print(added, () => [
    `${added.renewed ? 'Renewed' : 'Added'} known cause ${shortId(added.id)}, until ${moment(added.ends_at)}.`,
    coverageOf(added),
    OUTLOOK[added.effect],
    `It escalates above ${added.unless_over.join(' or ')}, counted from now. Its usual rate is ${added.usual_per_hour}/h.`,
    `To remove it: ${terminal.command(`known remove ${shortId(added.id)}`)}`,
  ]);
  for (const hint of added.hints) terminal.note(hint);
  return EXIT.ok;
}

/** Accepts the beginning of an ID, as the list shows it. */
async function findId({ web, command }: Terminal, given: string): Promise<string> {
  if (isId(given)) return given;
  const { known_causes: causes } = await web.get<KnownList>(PATH);
  const [found, other] = given.length < 8 ? [] : causes.filter(({ id }) => id.startsWith(given.toLowerCase()));
  if (other)
    throw mistake(`Several known causes begin with ${given}. Give the whole ID: ${command('known list --json')}`);
  if (found) return found.id;
  throw mistake(`There is no known cause ${given}. To see their IDs: ${command('known list')}`);
}

export async function removeKnown(terminal: Terminal, given: string): Promise<number> {
  const removed = await terminal.web.post<ShownCause>(`${PATH}/${await findId(terminal, given)}/remove`, {});
  terminal.print(removed, () => [
    `Removed known cause ${shortId(removed.id)}. It no longer mutes ${counted(removed.letters.dead, 'dead letter')}.`,
  ]);
  return EXIT.ok;
}
