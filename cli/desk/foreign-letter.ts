// Shows another program's dead letter in RabbitMQ's words.
import type { Static } from 'typebox';
import type * as schemas from '../../apis/web/dead-letters/letter.ts';
import { counted } from '../../runtime/progress.ts';
import { queuePositionOf } from './messages.ts';
import { type Column, type fields, moment, section, table } from './text.ts';

type LetterDetails = Static<typeof schemas.LetterDetails>;

export function foreignFields({
  message_id: id,
  queue,
  received,
  state,
  title,
  line,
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
    ['waits', line?.status === 'held' ? queuePositionOf(line) : null],
  ];
}

export function forecastIn({
  redrive: { queue, consumers = null, refusal, hazards = [] } = {},
}: LetterDetails): string {
  if (refusal !== undefined) return `would leave it dead: ${refusal}`;
  if (queue === undefined) return 'sends it back to its program. A dry run names the queue';
  const served = consumers === null ? '' : `, which has ${counted(consumers, 'consumer')}`;
  const waits = hazards.flatMap(({ verdict, text }) => (verdict === 'wait' ? `. It may wait: ${text}` : []));
  return `sends it to ${queue}${served}${waits.join('')}`;
}

interface Event {
  at: string | null;
  event: string;
  delivery?: number | undefined;
  error?: string | null;
}

const EVENT_COLUMNS: Column<Event>[] = [
  { title: 'time', of: ({ at }) => at && moment(at) },
  { title: 'event', of: ({ event }) => event },
  { title: 'delivery', of: ({ delivery }) => delivery, isOptional: true },
  { title: 'error', of: ({ error }) => error, isText: true, isOptional: true },
];

/** A letter that was not retried arrived dead, so no attempt has its first death. */
function arrivalOf({ cycle, history: [first], ...letter }: LetterDetails): Event[] {
  if (cycle > 0 && first?.before.cycle !== 0) return [];
  const error = first?.before.error_message ?? letter.error_message;
  return [{ at: cycle === 0 ? letter.died_at : letter.first_seen_at, event: 'died', error }];
}

export function deathsAndSends(letter: LetterDetails, width: number): string[] {
  const later = letter.timeline.flatMap(({ at, outcome, delivery, error, repeated }): Event | [] => {
    if (error) return { at, event: 'died', delivery, error: error.message };
    return outcome === null ? [] : { at, event: repeated ? 'sent back, possibly twice' : 'sent back', delivery };
  });
  return section('DEATHS AND SENDS', table(EVENT_COLUMNS, [...arrivalOf(letter), ...later], width));
}
