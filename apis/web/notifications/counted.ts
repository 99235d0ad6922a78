// Writes the link and the command that select the dead letters which a notification has counted.
import { shellWord } from '../../../runtime/shell.ts';

/** An undefined list allows all names, and an empty one allows none. */
export interface Counted {
  cause?: string | undefined;
  fate?: 'unknown';
  queues?: readonly string[] | undefined;
  kinds?: readonly string[] | undefined;
}

/** A block in Slack has room for a link with names of this total length, once they are encoded. */
const LONGEST_NAMES = 1_800;

/** A link or a command without its names would select the letters of other teams, so we rather give none. */
function canBeWritten({ queues, kinds }: Counted): boolean {
  const names = [...(queues ?? []), ...(kinds ?? [])].map((name) => `&queues=${encodeURIComponent(name)}`);
  return queues?.length !== 0 && kinds?.length !== 0 && names.join('').length <= LONGEST_NAMES;
}

const parametersOf = (name: 'queue' | 'kind', values: readonly string[] = []): string[] =>
  values.map((value) => `${name}${values.length > 1 ? 's' : ''}=${encodeURIComponent(value)}`);

/** Returns the path and the query of the dashboard's page with these letters. */
export function pageOfCounted(counted: Counted): string | undefined {
  if (!canBeWritten(counted)) return undefined;
  const { cause, fate, queues, kinds } = counted;
  const parameters = [
    ...(cause ? [`cause_key=${cause}`] : []),
    ...(fate ? [`fate=${fate}`] : []),
    ...parametersOf('queue', queues),
    ...parametersOf('kind', kinds),
  ];
  return parameters.length > 0 ? `desk?${parameters.join('&')}` : 'desk';
}

export function commandOfCounted(verb: 'list' | 'explain', counted: Counted): string | undefined {
  if (!canBeWritten(counted)) return undefined;
  const { cause, fate, queues = [], kinds = [] } = counted;
  return [
    `dead-letters ${verb}`,
    ...(cause ? [`--cause ${cause}`] : []),
    ...(fate ? [`--fate ${fate}`] : []),
    ...queues.map((queue) => `--queue ${shellWord(queue)}`),
    ...kinds.map((kind) => `--kind ${shellWord(kind)}`),
  ].join(' ');
}
