// Several configs share a destination during every deploy, and when two applications use one database. Each process stores a summary of
// its config there, and these functions compare them.
import { timesOf } from './cron.ts';
import type { Lanes } from './lanes.ts';
import { type Kinds, namesOf } from './message-kind.ts';
import { auditRetentionOf, keptTimesOf, retentionOf } from './retention.ts';
import { isRecurring } from './runs.ts';
import { baseKindName } from './virtual-hosts.ts';

export interface KindSummary {
  name: string;
  /** Includes the aliases. */
  names: string[];
  lane: string;
  /** The options that all processes should agree on, each as JSON. */
  options: Record<string, string>;
  /** Set for a kind from `deadLettersOf`. */
  sendsBack?: true;
}

export interface ConfigSummary {
  role: 'consumer' | 'web';
  kinds: KindSummary[];
  /** How long the audit log is kept, in milliseconds. Null means forever. */
  audit: number | null;
  /** The parameter `schema` of the destination's URL. */
  schema: string;
  /** The names of the notification channels that the process serves. */
  channels: string[];
  /** The misspelled options of the config and of senders. */
  mistakes?: string[];
}

export interface KnownConfig extends ConfigSummary {
  /** The running processes that have this config. */
  processes: string[];
  /** How long the oldest of them has been running, in milliseconds. */
  age: number;
}

export const DEFAULT_SCHEMA = 'public';

export const schemaOf = (url: string): string =>
  new URLSearchParams(/\?([^#]*)/.exec(url)?.[1]).get('schema') || DEFAULT_SCHEMA;

const ignoresSchema = (schema: string) =>
  `DESTINATION_DATABASE_URL has ?schema=${schema}, which does not separate environments: all jobs of a database are in its schema "ingestion"`;
const SCHEMA_REMEDY = 'Give each environment its own database, or remove the parameter to share the jobs';

/** Prisma's URLs have `?schema=public` by default, so that value needs no warning. */
export const warningsOfSchema = (url: string): string[] =>
  schemaOf(url) === DEFAULT_SCHEMA ? [] : [`${ignoresSchema(schemaOf(url))}. ${SCHEMA_REMEDY}`];

/** The result depends neither on the order of the kinds, nor on the tables and virtual hosts that patterns have matched so far. */
export function summarize(kinds: Kinds, lanes: Lanes): Pick<ConfigSummary, 'kinds' | 'audit'> {
  const summaries = [...kinds.values()].flatMap((kind) => {
    if (kind.matched !== undefined || kind.virtualHost !== undefined) return [];
    const lane = lanes.of(kind.name);
    const { ordered, deadBlocks, total, perGroup } = lanes.all.get(lane) ?? {};
    const { attempts, delays, backoff } = kind.retries ?? {};
    const options = {
      name: kind.name,
      lane,
      order: [ordered, deadBlocks],
      limits: [total, perGroup],
      schedule: isRecurring(kind) && timesOf(kind.schedule),
      retries: [
        attempts ?? (kind.attemptsOf && 'function'),
        backoff ? { first: backoff.first, max: backoff.max } : delays,
      ],
      keep: [retentionOf(kinds, kind), keptTimesOf(kinds, kind)],
      hide: kind.hide?.toSorted() ?? [],
    };
    const texts = Object.entries(options).map(([option, value]) => [option, JSON.stringify(value)] as const);
    const summary = { name: kind.name, names: namesOf(kind), lane, options: Object.fromEntries(texts) };
    return kind.sendsBack ? { ...summary, sendsBack: true as const } : summary;
  });
  const audit = auditRetentionOf(kinds);
  return { kinds: summaries.sort((a, b) => (a.name < b.name ? -1 : 1)), audit: audit === Infinity ? null : audit };
}

export const hiddenIn = ({ options }: KindSummary): string[] => JSON.parse(options.hide ?? '[]') as string[];

export const overlap = (some: readonly string[], others: readonly string[]): boolean =>
  some.some((name) => others.includes(name));

export const isRunning = ({ processes }: KnownConfig): boolean => processes.length > 0;

/** A kind of dead letters also stands for those of its other virtual hosts. */
export function versionIn(config: ConfigSummary, kind: Pick<KindSummary, 'names'>): KindSummary | undefined {
  const bases = kind.names.map(baseKindName);
  return config.kinds.find(
    ({ names, sendsBack }) => overlap(names, kind.names) || (sendsBack && overlap(names, bases)),
  );
}

/** Finds the config of the last consumer that had a kind. `all` must begin with the latest. */
export const lastWith = <Summary extends ConfigSummary>(all: readonly Summary[], kind: string): Summary | undefined =>
  all.find((one) => one.role === 'consumer' && versionIn(one, { names: [kind] }));

/** How long a kind keeps this part of a success, in milliseconds. JSON has null for `Infinity`. */
export const keptTimeIn = ({ options }: KindSummary, part: 'data' | 'result'): number =>
  (JSON.parse(options.keep ?? '[]') as Record<typeof part, number | null>[])[1]?.[part] ?? Infinity;

/** Returns why a process must not start beside the others, if there is a reason. Configs with a common kind are versions of one application. */
export function refusalOf(own: ConfigSummary, known: readonly KnownConfig[]): string | undefined {
  const peers = known.filter(({ role }) => role === own.role);
  const versions = peers.filter((other) => own.kinds.some((kind) => versionIn(other, kind)));
  for (const other of peers.filter((one) => isRunning(one) && !versions.includes(one))) {
    const who = `another application on this destination (${other.processes.join(', ')})`;
    const otherwise = 'give this application its own database, or stop the other one first';
    for (const { name, lane } of own.role === 'consumer' ? own.kinds : []) {
      const user = other.kinds.find((kind) => kind.lane === lane);
      if (user)
        return `kind "${name}" would share lane "${lane}" and its limits with kind "${user.name}" of ${who}. Set another lane for "${name}", ${otherwise}`;
    }
    const channel = own.channels.find((name) => other.channels.includes(name));
    if (channel)
      return `${who} also has a notification channel named "${channel}", so each would get the other's notifications. Set another name for it, ${otherwise}`;
  }
  const [first] = versions;
  if (!first || own.role !== 'consumer' || own.schema === DEFAULT_SCHEMA) return undefined;
  if (versions.some(({ schema }) => schema === own.schema)) return undefined;
  const common = own.kinds.find((kind) => versionIn(first, kind));
  return `${ignoresSchema(own.schema)}. This consumer would take the jobs of kind "${common?.name}" from those with schema "${first.schema}". ${SCHEMA_REMEDY}`;
}

export interface Mismatch {
  kind: string;
  options: string[];
  /** The processes of two configs that disagree. */
  sides: [string[], string[]];
  /** How long both have been running, in milliseconds. */
  age: number;
}

/** Returns the oldest disagreement of running processes about each kind. */
export function findMismatches(known: readonly KnownConfig[]): Mismatch[] {
  const running = known.filter(isRunning).sort((a, b) => b.age - a.age);
  const found = new Map<string, Mismatch>();
  for (const [n, newer] of running.entries())
    for (const older of running.slice(0, n))
      for (const kind of older.kinds) {
        const other = versionIn(newer, kind);
        if (!other || found.has(kind.name) || found.has(other.name)) continue;
        const options = Object.keys(kind.options).filter((option) => other.options[option] !== kind.options[option]);
        if (older.role === newer.role && older.schema !== newer.schema) options.push('?schema= in the URL');
        if (options.length > 0)
          found.set(kind.name, { kind: kind.name, options, sides: [older.processes, newer.processes], age: newer.age });
      }
  return [...found.values()];
}
