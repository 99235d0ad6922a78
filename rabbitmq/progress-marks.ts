// A reader of dead-letter queues leaves a mark of its progress in the broker, which a restore of the database does not affect. Like a claim,
// a mark is a binding from the desk's marker to itself. So it outlasts restarts, shows in every survey, and goes away with the marker.
import Type, { type Static } from 'typebox';
import { Value } from 'typebox/value';
import { UUID_TEXT } from '../messages/body.ts';
import { type BrokerConnection, onChannel } from './connection.ts';
import type { Survey } from './survey.ts';

/** In epoch milliseconds. */
const Time = Type.Integer({ minimum: 1, maximum: Date.UTC(9999, 0) });
const Mark = Type.Object({
  reader: Type.String({ pattern: `^${UUID_TEXT}$` }),
  at: Time,
  queues: Type.Array(Type.Tuple([Type.String(), Time])),
});
export type Mark = Static<typeof Mark>;

/** No queue has this name, so a mark never looks like a claim. */
export const MARK_KEY = '';

/** A binding must fit into one frame, which can be as small as 8 KiB. */
const QUEUES_BYTES = 7_000;

/** Keeps the latest time of each queue. If they don't all fit into a mark, an empty name stands for the oldest ones. */
export function fitQueues(queues: Readonly<Mark['queues']>): Mark['queues'] {
  const latest = new Map<string, number>();
  let bytes = 0;
  for (const [name, at] of queues.toSorted((a, b) => b[1] - a[1])) {
    if (latest.has(name)) continue;
    bytes += Buffer.byteLength(JSON.stringify([name, at])) + 1;
    latest.set(bytes > QUEUES_BYTES ? '' : name, bytes > QUEUES_BYTES ? (latest.get('') ?? at) : at);
  }
  return [...latest];
}

function markOf(text: unknown): Mark[] {
  try {
    const mark: unknown = JSON.parse(String(text));
    return Value.Check(Mark, mark) ? [mark] : [];
  } catch {
    // Claims and other bindings have no such argument.
    return [];
  }
}

export const marksIn = (survey: Survey, marker: string): Mark[] =>
  survey.exchanges.get(marker)?.bindings.flatMap((binding) => markOf(binding.arguments.progress)) ?? [];

const argumentsOf = ({ reader, at, queues }: Mark) => ({ progress: JSON.stringify({ reader, at, queues }) });

/** Adds the new mark first, so that a crash cannot leave the broker without one. Rejects with the broker's error. */
export const replaceMarks = (connection: BrokerConnection, marker: string, mark: Mark, replaced: readonly Mark[]) =>
  onChannel(connection, async (channel) => {
    await channel.bindExchange(marker, marker, MARK_KEY, argumentsOf(mark));
    for (const old of replaced) await channel.unbindExchange(marker, marker, MARK_KEY, argumentsOf(old));
  });
