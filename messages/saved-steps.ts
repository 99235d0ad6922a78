// Reads the progress of a message, which an older or newer version of its kind may have saved.
import { fieldsOf } from './body.ts';

type Results = Readonly<Record<string, unknown>>;

interface WithSteps {
  steps?: readonly string[] | undefined;
  formerSteps?: Readonly<Record<string, string | null>> | undefined;
}

export const currentStepName = ({ formerSteps = {} }: WithSteps, name: string): string =>
  (Object.hasOwn(formerSteps, name) ? formerSteps[name] : null) ?? name;

/** Gives saved results their current names. The result of a removed step stays, so that a consumer that still has the step does not repeat it. */
export const renameResults = (kind: WithSteps | undefined, results: Results = {}): Results =>
  kind?.formerSteps
    ? Object.fromEntries(Object.entries(results).map(([name, result]) => [currentStepName(kind, name), result]))
    : results;

/** The first unfinished step, or the last one if all are finished. */
export function nextStep(kind: WithSteps | undefined, saved: Results | undefined): string | undefined {
  const results = renameResults(kind, saved);
  return kind?.steps?.find((step) => !Object.hasOwn(results, step)) ?? kind?.steps?.at(-1);
}

/** Returns the steps of the progress that the kind cannot account for. If there are any, continuing could skip a decision or repeat an effect. */
export function unknownSteps(kind: WithSteps, { steps: written }: { steps: readonly string[] }): string[] {
  const { steps = [], formerSteps = {} } = kind;
  // The result of one step must not count for another one that was merged with it.
  const isMerged = (name: string) =>
    written.some((other) => other !== name && currentStepName(kind, other) === formerSteps[name]);
  return written.filter((name) => !steps.includes(name) && (!Object.hasOwn(formerSteps, name) || isMerged(name)));
}

export function faultOfFormerSteps(given: unknown, steps: readonly unknown[]): string | undefined {
  if (given === undefined) return undefined;
  if (Object.prototype.toString.call(given) !== '[object Object]')
    return `formerSteps must be an object such as { oldName: 'newName', removedName: null }`;
  for (const [name, now] of Object.entries(fieldsOf(given))) {
    if (steps.includes(name)) return `${name} is in both steps and formerSteps. Remove it from one of them`;
    if (now !== null && !steps.includes(now))
      return `formerSteps.${name} must be the name of a current step, or null if the step was removed`;
  }
  return undefined;
}
