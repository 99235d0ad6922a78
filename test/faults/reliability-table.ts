import type { Surroundings } from '../../bench/machine.ts';
import { between, inWords, tableOf } from '../../bench/figures.ts';
import type { ClusterMeasurement } from './cluster-results.ts';
import type { Fault } from './fault.ts';
import { GROUNDS, isTriedOn, type Ground } from './grounds.ts';
import type { Measured } from './results.ts';

/**
 * Replaces the measurements in a document, and lists faults that were not measured on a ground. Throws a `RangeError` if the
 * document has no markers.
 */
export function withMeasurements(document: string, results: readonly Measured[], faults: readonly Named[]): string {
  const parts = results.length === 0 ? [] : [sumsOf(results), effectsOf(results, faults)];
  const missing = GROUNDS.map((ground) => missingOn(ground, results, faults));
  return between('measured', document, [...parts, ...missing.filter((text) => text !== undefined)]);
}

type Named = Pick<Fault, 'name' | 'sees' | 'tried' | 'settings' | 'sourceSettings'>;

function missingOn(ground: Ground, results: readonly Measured[], faults: readonly Named[]): string | undefined {
  const { transport, series } = ground;
  const wanted = faults.filter((fault) => isTriedOn(fault, ground)).map(({ name }) => name);
  const here = results.filter((one) => one.transport === transport && one.broker.startsWith(`${series}.`));
  const missing = wanted.filter((name) => !here.some(({ fault }) => fault === name));
  if (missing.length === 0) return undefined;
  const on = `Not measured yet with transport ${transport} on RabbitMQ ${series}`;
  return missing.length === wanted.length ? `${on}.` : `${on}: ${missing.join('; ')}.`;
}

/** Replaces the cluster's measurements in a document. Throws a `RangeError` if the document has no markers. */
export function withClusterMeasurements(document: string, results: readonly ClusterMeasurement[]): string {
  const rows = results.map(({ fault, broker, orders, standstillSeconds, slowSeconds, heldSeconds }) => [
    ...[fault, broker, inWords(orders)],
    ...[standstillSeconds, slowSeconds, heldSeconds].map((seconds) => `${seconds} s`),
  ]);
  const heads = [
    'fault',
    'RabbitMQ',
    'orders',
    'longest standstill',
    'longest time below half the normal rate',
    'until all earlier orders were stored',
  ];
  return between('measured on a cluster', document, [
    surroundingsOf(results.map(({ surroundings }) => surroundings)),
    tableOf(heads, rows),
  ]);
}

const once = (values: readonly string[]) => [...new Set(values)].sort().join(', ');

/** Describes the machine and the dates, which may differ between measurements. */
function surroundingsOf(at: readonly Surroundings[]): string {
  const loads = at.map(({ loadBefore }) => loadBefore);
  return [
    `Measured on ${once(at.map(({ date }) => date.slice(0, 10)))} on`,
    `${once(at.map(({ cores, cpu }) => `${cores} cores (${cpu})`))}, shared by all processes and servers, with Node ${once(at.map(({ node }) => node))}.`,
    `Load average before each fault: ${Math.min(...loads).toFixed(1)} to ${Math.max(...loads).toFixed(1)}.`,
  ].join('\n');
}

/** Describes the machine and the totals of all measurements. */
function sumsOf(results: readonly Measured[]): string {
  return [
    surroundingsOf(results.map(({ surroundings }) => surroundings)),
    `${results.length} scenarios, ${inWords(sum(results, 'orders'))} orders, ${inWords(sum(results, 'attempts'))} attempts.`,
    `RabbitMQ ${once(results.map(({ broker }) => broker))}, with transports ${once(results.map(({ transport }) => transport))}.`,
    `Seeds: ${once(results.map(({ seed }) => String(seed)))}.`,
  ].join('\n');
}

/** Lists each measured fault with its effect, and with its worst times on any broker and transport. */
function effectsOf(results: readonly Measured[], faults: readonly Named[]): string {
  const rows = faults.flatMap((fault) => {
    const runs = results.filter((one) => one.fault === fault.name);
    const times = (['standstillSeconds', 'recoverySeconds'] as const).map((field) => {
      const seconds = runs.flatMap((one) => one[field] ?? []);
      return seconds.length === 0 ? '' : String(Math.max(...seconds));
    });
    return runs.length === 0 ? [] : [[`${fault.name}${settingsOf(fault)}`, fault.sees, ...times]];
  });
  return tableOf(['fault', 'what a user sees', 'standstill, s', 'recovery, s'], rows);
}

/** The settings that differ for this fault. Some of them cause most of the measured standstill. */
function settingsOf({ settings, sourceSettings }: Named): string {
  const own = Object.entries({ ...settings, ...sourceSettings }).map(([name, value]) => `\`${name}\` ${value}`);
  return own.length === 0 ? '' : ` (with ${own.join(', ')})`;
}

const sum = (results: readonly Measured[], what: 'orders' | 'attempts') =>
  results.reduce((total, one) => total + one[what], 0);
