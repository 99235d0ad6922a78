// Tracks which steps of reading another program's queue are failing, and retries them.
import type { Batch } from '../../messages/inlet.ts';
import { unlessAborted } from '../../runtime/abort.ts';
import { reasonOf } from '../../runtime/errors.ts';
import { retry } from '../../runtime/keep-running.ts';
import type { ReaderContext } from './context.ts';
import { StreamError } from './hazard-monitor.ts';

/** The steps that can fail. A step's error stays reported until that step succeeds. */
export type Step =
  | 'opening'
  | 'checking it'
  | 'checking its virtual host'
  | 'looking for other desks'
  | 'reading'
  | 'binding'
  | 'checking the lane'
  | 'becoming its only reader'
  | 'reporting to retention'
  | 'storing'
  | 'publishing tickets';

/** `subject` begins each line of the log. */
export function createSteps(
  subject: string,
  { logger, stop, cutOff }: Pick<ReaderContext, 'logger' | 'stop' | 'cutOff'>,
  onProblem: (problem: string | undefined) => void,
) {
  const problems = new Map<Step, string>();
  let isStarting = true;
  const report = () => {
    isStarting = false;
    onProblem([...problems.values()].at(-1));
  };
  const fails = (step: Step, err: unknown): void => {
    // RabbitMQ streams are not supported, so fail at startup if the queue is one. Once running, only report it, so that other kinds keep working.
    if (isStarting && err instanceof StreamError) throw err;
    const problem = `${step} failed: ${reasonOf(err)}`;
    if (problems.get(step) !== problem) logger.error({ err }, `${subject}: ${step} failed and will be retried`);
    problems.set(step, problem);
    report();
  };
  const succeeds = (step: Step): void => {
    if (!problems.delete(step)) return;
    logger.info(`${subject}: ${step} works again`);
    report();
  };
  /** Retries a step without requeuing the deliveries, because each requeue counts toward a quorum queue's delivery limit. */
  const keepTrying = async <T>(step: Step, work: () => Promise<T>, failure?: () => unknown): Promise<T> => {
    const onFailure = (error: unknown) => {
      if (error === failure?.()) {
        succeeds(step);
        throw error;
      }
      fails(step, error);
    };
    const result = await retry(() => unlessAborted(work(), cutOff), { stop, onFailure });
    succeeds(step);
    return result;
  };
  /** Resolves with undefined if the step fails. */
  const tryOnce = async <T>(step: Step, work: Promise<T>): Promise<T | undefined> => {
    try {
      const result = await unlessAborted(work, stop);
      succeeds(step);
      return result;
    } catch (error) {
      if (!stop.aborted) fails(step, error);
      return undefined;
    }
  };
  return { problems, report, fails, succeeds, keepTrying, tryOnce };
}
export type Steps = ReturnType<typeof createSteps>;

/** Returns the options with which a batch is stored. */
export const storingOf = (batch: Pick<Batch<unknown>, 'failure'>, { keepTrying }: Steps) => ({
  retry: <T>(work: () => Promise<T>): Promise<T> => keepTrying('storing', work, batch.failure),
  // Don't commit deliveries that the broker has requeued. We check only once the database has responded, because aborting earlier would
  // make us fetch the same deliveries over and over during a database outage.
  beforeCommit: (): void => {
    const failure = batch.failure?.();
    if (failure) throw failure;
  },
});
