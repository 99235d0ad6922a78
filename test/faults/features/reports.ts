/** The handlers and the test talk through files in the folder `REPORTS`, which works during every outage and survives every kill. */
import { randomUUID } from 'node:crypto';
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { SlotRun } from '../checker/changes.ts';
import type { Run } from '../checker/history.ts';
import type { StepRun } from '../checker/steps.ts';
import type { RowWrite } from '../checker/stored.ts';
import type { Continuation } from '../checker/waits.ts';

type ReportedRun = Run & { id: string; messageId: string };

const ownFolder = (): string => process.env.REPORTS ?? '';

/** A line begins with its line break, so that one that a kill has cut off does not damage the next one. */
const append = (file: string, line: object) => appendFileSync(join(ownFolder(), file), `\n${JSON.stringify(line)}`);
const readLines = <Line>(folder: string, file: string): Line[] =>
  readFileSync(join(folder, file), { encoding: 'utf8', flag: 'a+' })
    .split('\n')
    .filter((line) => line.endsWith('}'))
    .map((line) => JSON.parse(line) as Line);

/** Runs the work of a handler, and reports its start and its end. `work` gets an ID of this run. */
export function reporting<T>(
  { name, lane, group, messageId }: Pick<ReportedRun, 'name' | 'lane' | 'group' | 'messageId'>,
  work: (run: string) => Promise<T> | T,
): Promise<T> {
  return reportIn('runs', { name, lane, group, messageId }, work);
}

async function reportIn<T>(file: string, about: object, work: (run: string) => Promise<T> | T): Promise<T> {
  const report = { id: randomUUID(), ...about, pid: process.pid, start: Date.now() };
  append(file, report);
  try {
    return await work(report.id);
  } finally {
    append(file, { ...report, end: Date.now() });
  }
}

const readReports = <Report>(folder: string, file: string): Report[] => [
  ...new Map(readLines<Report & { id: string }>(folder, file).map((report) => [report.id, report])).values(),
];

export const readRuns = (folder: string): ReportedRun[] => readReports(folder, 'runs');

/** Like `reporting`, for the jobs of which only the start is checked. */
export const reportingSlot = (about: Pick<SlotRun, 'lane' | 'messageId'>, work: () => Promise<void>): Promise<void> =>
  reportIn('slots', about, work);
export const readSlotRuns = (folder: string): SlotRun[] => readReports(folder, 'slots');

/** Nested objects are encoded, because a line that is cut off after an inner brace would look complete. */
const appendNested = (file: string, line: object) => append(file, { text: encodeURIComponent(JSON.stringify(line)) });
const readNested = <Line>(folder: string, file: string): Line[] =>
  readLines<{ text: string }>(folder, file).map(({ text }) => JSON.parse(decodeURIComponent(text)) as Line);

export const reportContinuation = (continuation: Continuation): void => appendNested('continuations', continuation);
export const readContinuations = (folder: string): Continuation[] => readNested(folder, 'continuations');

export const reportStep = (run: StepRun): void => appendNested('steps', run);
export const readSteps = (folder: string): StepRun[] => readNested(folder, 'steps');

export const writeToIndex = (write: RowWrite): void => append('index', write);
export const readIndex = (folder: string): RowWrite[] => readLines(folder, 'index');

/** Tells the handlers that the message with this name may succeed from now on. */
export const allow = (folder: string, name: string): void => writeFileSync(join(folder, `${name}.allowed`), '');
export const isAllowed = (name: string): boolean => existsSync(join(ownFolder(), `${name}.allowed`));

/** True for the first call with this name, in any process. */
export function isFirstTime(name: string): boolean {
  const isFirst = !isAllowed(name);
  allow(ownFolder(), name);
  return isFirst;
}

/** Numbers names from 0, in the order of their first calls in any process. */
export function numberOf(name: string): number {
  append('numbered', { name });
  return [...new Set(readLines<{ name: string }>(ownFolder(), 'numbered').map((line) => line.name))].indexOf(name);
}
