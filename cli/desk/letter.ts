// Shows another program's dead letter in RabbitMQ's words.
import type { Static } from 'typebox';
import type { DeathOrSend } from '../../apis/web/desk/deaths-and-sends.ts';
import type { LetterContent, Preview } from '../../apis/web/desk/letter-content.ts';
import type * as schemas from '../../apis/web/dead-letters/letter.ts';
import { MAX_UNPACKED_BYTES } from '../../messages/fields/body.ts';
import { MAX_VALUES } from '../../messages/fields/fields.ts';
import { currentSendOf, SEND_STATES } from '../../messages/letter-facts.ts';
import { counted } from '../../runtime/progress.ts';
import { shellWord } from '../../runtime/shell.ts';
import { awaitedBy } from '../api-client/messages.ts';
import { type Column, type fields, moment, number, section, table } from '../api-client/text.ts';

type LetterDetails = Static<typeof schemas.LetterDetails>;

export function foreignFields({
  message_id: id,
  queue,
  received,
  state,
  title,
  cycle,
  sends,
}: LetterDetails): Parameters<typeof fields>[0] {
  const property = (name: string) =>
    typeof received?.properties[name] === 'string' ? received.properties[name] : null;
  const exchange = received?.original_exchange;
  return [
    ['message_id', property('messageId')],
    ['correlation_id', property('correlationId')],
    ['queue', queue],
    ['dead-letter queue', received?.queue],
    ['original exchange', exchange === '' ? '(default)' : exchange],
    ['original routing key', received?.original_routing_key],
    ['app_id', property('appId')],
    ['ID at the desk', id],
    ['title', title],
    ['state', state === 'stored' ? 'sent back, and not seen again' : state],
    ['waits for', awaitedBy(currentSendOf({ state, cycle }, sends))],
  ];
}

/** In characters. */
const LISTED_BODY = 60;

export const startOfBody = ({ format, body }: Preview): string =>
  body === null
    ? `(${format.replace('_', ' ')})`
    : body.length > LISTED_BODY
      ? `${body.slice(0, LISTED_BODY - 1).toWellFormed()}…`
      : body;

const NOTES_ON_FORMATS: Partial<Record<LetterContent['format'], string>> = {
  binary:
    'It is binary, or not in the character set that it declares (by default UTF-8). In a config, the option decode can make it readable.',
  too_large: `It unpacks to more than ${MAX_UNPACKED_BYTES / 2 ** 20} MiB, so we neither show nor search it.`,
  too_deep: 'It is nested too deeply to have fields.',
  hidden: 'It is not JSON, so we cannot hide single fields, and hide all of it.',
};

/** Prints up to `longest` characters of the message's own body. */
export function contentLines(content: LetterContent, longest: number, commandForOriginal: string): string[] {
  const { format, text, bytes, content_type: type, compression, decode_error: error } = content;
  const isCut = text !== null && (content.cut || text.length > longest);
  return [
    `BODY (${[counted(bytes, 'byte'), type, compression].filter(Boolean).join(', ')})`,
    ...(text?.slice(0, longest).split('\n') ?? []),
    error,
    NOTES_ON_FORMATS[format],
    content.too_many_values && `It has more than ${number(MAX_VALUES)} values, and therefore no fields.`,
    isCut && 'This is only its beginning.',
    ...((isCut || text === null) && content.downloadable ? ['To get it as it arrived:', commandForOriginal] : []),
  ].filter((line) => typeof line === 'string');
}

export const flagsFor = (candidates: readonly string[]): string =>
  candidates.map((queue) => `--to ${shellWord(queue)}`).join(' or ');

export function forecastIn({
  redrive: { queue, consumers = null, refusal, hazards = [] } = {},
}: LetterDetails): string {
  if (refusal !== undefined) return `would leave it dead: ${refusal}`;
  if (queue === undefined) return 'sends it back to its program. A dry run names the queue';
  const served = consumers === null ? '' : `, which has ${counted(consumers, 'consumer')}`;
  const waits = hazards.flatMap(({ verdict, text }) => (verdict === 'wait' ? `. It may wait: ${text}` : []));
  return `sends it to ${queue}${served}${waits.join('')}`;
}

export const FATE_NAMES = { not_sent: 'not sent', unknown: 'fate unknown', given_back: 'given back' };

/** Our own reasons, which are separate from the service's error. */
export const factFields = ({ not_retried: notRetried, fate, known }: LetterDetails): Parameters<typeof fields>[0] => [
  ['known cause', known && `${known.note} (${known.id.slice(0, 8)})`],
  ['not retried', notRetried?.why],
  ...(fate ? [[FATE_NAMES[fate.state], fate.why ?? SEND_STATES.given_back] as const] : []),
];

const EVENT_NAMES: Record<DeathOrSend['event'], string> = {
  ...FATE_NAMES,
  died: 'died',
  sent: 'sent back',
  due: 'due',
  sending: 'being sent',
  queued: 'in its queue',
  delivered: 'delivered',
  watching: 'watching',
  not_seen_again: 'not seen again',
  abandoned: 'no longer watched',
  taken_back: 'taken back',
};

const EVENT_COLUMNS: Column<DeathOrSend>[] = [
  // The time of a watch is in the future, and the field "waits for" has it.
  { title: 'time', of: ({ event, at }) => (event === 'watching' ? null : at && moment(at)) },
  { title: 'event', of: ({ event, repeated }) => EVENT_NAMES[event] + (repeated ? ', possibly twice' : '') },
  { title: 'delivery', of: ({ delivery }) => delivery, isOptional: true },
  { title: 'why', of: ({ detail }) => detail, isText: true, isOptional: true },
];

export const deathsAndSends = (letter: LetterDetails, width: number): string[] =>
  section('DEATHS AND SENDS', table(EVENT_COLUMNS, letter.deaths_and_sends ?? [], width));
