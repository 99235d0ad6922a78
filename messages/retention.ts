// Parses and validates the `keep` option, at both project and kind level.
import { ConfigurationError, isDuration, parseDuration, readConfiguration } from '../runtime/configuration.ts';
import { faultOfOptions } from '../runtime/options.ts';
import { consumerSettings, webSettings } from '../runtime/settings.ts';
import { fieldsOf } from './body.ts';
import type { AnyKind, Kinds, ProjectKeepOptions } from './message-kind.ts';
import { ordinaryRouteOf } from './plugin.ts';

const FOREVER = 'forever';
/** The maximum retention period. Retention also sets the dead letters' TTL in RabbitMQ, which rejects anything longer. */
export const LONGEST = '3650d';
const KIND_FIELDS = ['stored', 'discarded', 'dead'] as const;
const PROJECT_FIELDS = [...KIND_FIELDS, 'audit'] as const;
const CONTENTS = ['data', 'result'] as const;

/** How long finished messages are kept, in milliseconds. `Infinity` means forever. */
export type Retention = Record<(typeof KIND_FIELDS)[number], number>;

const textOf = (keep: ProjectKeepOptions | typeof FOREVER | undefined, field: (typeof PROJECT_FIELDS)[number]) =>
  keep === FOREVER ? FOREVER : keep?.[field];

const millisecondsOf = (text = FOREVER): number => (text === FOREVER ? Infinity : parseDuration(text));

/** Returns the kind's retention, or the project default if no kind is given. */
export function retentionOf({ keep }: Kinds, kind?: AnyKind): Retention {
  const of = (field: keyof Retention) => millisecondsOf(textOf(kind?.keep, field) ?? textOf(keep, field));
  return { stored: of('stored'), discarded: of('discarded'), dead: of('dead') };
}

/** How long a kind keeps the data and the result of a success, in milliseconds. 0 means not at all. */
export function keptTimesOf(kinds: Kinds, kind: AnyKind): Record<(typeof CONTENTS)[number], number> {
  const inherited = kind.sink === 'copy' ? undefined : kinds.keep;
  const of = (field: string) => {
    const text = fieldsOf(kind.keep)[field] ?? fieldsOf(inherited)[field];
    return typeof text === 'string' ? Math.min(millisecondsOf(text), retentionOf(kinds, kind).stored) : 0;
  };
  return { data: of('data'), result: of('result') };
}

/** How long operations and the audit log are kept, in milliseconds. */
export function auditRetentionOf(kinds: Kinds): number {
  const text = textOf(kinds.keep, 'audit');
  const { stored, discarded } = retentionOf(kinds);
  return text === undefined ? Math.max(stored, discarded) : millisecondsOf(text);
}

/** Returns the shortest configured retention period, or `Infinity` if everything is kept forever. */
export const shortestRetentionOf = (kinds: Kinds): number =>
  Math.min(
    auditRetentionOf(kinds),
    ...[undefined, ...kinds.values()].flatMap((kind) => Object.values(retentionOf(kinds, kind))),
  );

/** Returns the kinds whose successes are kept forever only because no `keep` says anything about them. */
export const kindsWithoutKeep = (kinds: Kinds): AnyKind[] =>
  [...kinds.values()].filter((kind) => (textOf(kind.keep, 'stored') ?? textOf(kinds.keep, 'stored')) === undefined);

export const hasRetention = (kinds: Kinds): boolean => shortestRetentionOf(kinds) < Infinity;

/** How often sources and consumers check which messages could still be redelivered, in milliseconds. */
export const heartbeatIntervalOf = (kinds: Kinds): number =>
  Math.min(Math.ceil(shortestRetentionOf(kinds) / 10), 10_000);

/** Returns a hint to append to "not found" errors for messages and operations, or '' if retention is off. */
export const retentionHint = (kinds: Kinds, what: 'it' | 'them' = 'it'): string =>
  hasRetention(kinds) ? ` Retention may have deleted ${what}.` : '';

/**
 * Returns the TTL in ms for a dead letter's copy in the broker, if any. The copy must expire before the message is deleted, or erasure could not find
 * it. The project-wide retention also caps the TTL, because RabbitMQ only expires the head of a queue, so one long TTL would delay the rest.
 */
export function expirationOf(kinds: Kinds, kind: string): number | undefined {
  const time = Math.min(...Object.values(retentionOf(kinds)), ...Object.values(retentionOf(kinds, kinds.get(kind))));
  return time === Infinity ? undefined : time;
}

/** Validates the shape of `keep`. The kinds are typed `unknown` because a JavaScript config can contain anything. */
export const faultsOfKeep = (ofProject: unknown, kinds: readonly unknown[]): string[] => [
  ...faultsOfFields(ofProject, PROJECT_FIELDS),
  ...kinds
    .map(fieldsOf)
    .flatMap(({ name, keep, sink }) =>
      [
        ...faultsOfFields(keep, KIND_FIELDS, ofProject),
        ...(sink === 'copy' && isExpiring(fieldsOf(keep).dead) ? [ROWS_STAY] : []),
      ].map((fault) => `kind "${String(name)}": ${fault}`),
    ),
];

const ROWS_STAY =
  'keep.dead does not apply to a copy, because its dead letters stand for rows that it still lacks. Remove it';
const isExpiring = (text: unknown = FOREVER) => text !== FOREVER;

const isTime = (text: unknown): text is string =>
  text === FOREVER || (typeof text === 'string' && isDuration(text) && parseDuration(text) >= 1_000);

function faultsOfFields(keep: unknown, fields: readonly string[], ofProject?: unknown): string[] {
  if (keep === FOREVER) return [];
  if (typeof keep === 'string')
    return [`keep must be '${FOREVER}', or an object such as { stored: '30d', discarded: '90d' }`];
  const fault = faultOfOptions('keep', keep, [...fields, ...CONTENTS]);
  if (fault !== undefined) return [fault];
  const stored = fieldsOf(keep).stored ?? fieldsOf(ofProject).stored;
  return Object.entries(fieldsOf(keep)).flatMap(([field, text]) => {
    const isContent = !fields.includes(field);
    if (text === undefined || (isContent && text === false)) return [];
    if (!isTime(text))
      return `keep.${field} must be ${isContent ? 'false, ' : ''}'${FOREVER}', or a duration of at least 1s, such as '30d'`;
    if (isContent && isTime(stored) && millisecondsOf(text) > millisecondsOf(stored))
      return `keep.${field} is ${text}, but keep.stored deletes the whole message after ${stored}. Shorten keep.${field}, or raise keep.stored`;
    return text !== FOREVER && millisecondsOf(text) > parseDuration(LONGEST)
      ? `keep.${field} must be at most '${LONGEST}', or else '${FOREVER}'`
      : [];
  });
}

/** Throws a `ConfigurationError` if retention would delete messages that this process still needs for deduplication. */
export function checkRetention(kinds: Kinds, env: NodeJS.ProcessEnv, process: 'web' | 'consumer'): void {
  if (!hasRetention(kinds)) return;
  const faults = [
    ...faultsOfRepeatedRequests(kinds, env),
    ...(process === 'consumer' ? faultsOfLateAttempts(kinds, env) : []),
  ];
  if (faults.length > 0) throw new ConfigurationError(faults.join('\n'));
}

/** Finds kinds whose retention is shorter than the deduplication window for HTTP requests. */
function faultsOfRepeatedRequests(kinds: Kinds, env: NodeJS.ProcessEnv): string[] {
  const { IDEMPOTENCY_KEY_TTL, REPEATED_BODY_TTL } = webSettings;
  const settings = readConfiguration({ IDEMPOTENCY_KEY_TTL, REPEATED_BODY_TTL }, env);
  const overHttp = [...kinds.values()].filter(ordinaryRouteOf);
  return Object.entries(settings).flatMap(([name, text]) =>
    shorterThan(parseDuration(text), kinds, overHttp).map(
      (option) =>
        `${option}, but ${name} is ${text}, so a repeated request could be processed twice. Keep messages longer, or lower ${name} ` +
        'for web processes and consumers',
    ),
  );
}

/** Finds kinds whose messages would be deleted while another consumer may still settle the same attempt. */
function faultsOfLateAttempts(kinds: Kinds, env: NodeJS.ProcessEnv): string[] {
  const { HANDLER_TIMEOUT, OUTAGE_HOLD } = consumerSettings;
  const settings = readConfiguration({ HANDLER_TIMEOUT, OUTAGE_HOLD }, env);
  const longest = parseDuration(settings.HANDLER_TIMEOUT) + parseDuration(settings.OUTAGE_HOLD);
  return shorterThan(longest, kinds, [...kinds.values()]).map(
    (option) =>
      `${option}, but an attempt can take ${Math.ceil(longest / 1_000)}s (HANDLER_TIMEOUT plus OUTAGE_HOLD), so a late one could take ` +
      'effect twice. Keep messages longer, or lower these settings',
  );
}

/** Finds the `keep` options of the given kinds that are shorter than `time` ms, and describes each for an error message. */
function shorterThan(time: number, kinds: Kinds, some: readonly AnyKind[]): string[] {
  const options = some.flatMap((kind) =>
    KIND_FIELDS.filter((field) => retentionOf(kinds, kind)[field] < time).map((field) => {
      const own = textOf(kind.keep, field);
      return `${own === undefined ? '' : `kind "${kind.name}": `}keep.${field} is ${own ?? textOf(kinds.keep, field) ?? ''}`;
    }),
  );
  return [...new Set(options)];
}
