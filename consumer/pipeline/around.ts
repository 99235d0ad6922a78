// Runs the functions of kinds inside the config's `around`. A mistake in that wrapper can fail an attempt, but never make one succeed.
import {
  type Around,
  type AroundJob,
  hasBuiltInHandler,
  stepOf,
  type Subject,
  type Wrap,
} from '../../messages/around.ts';
import { fieldsOf } from '../../messages/body.ts';
import { refuseError, TransientError } from '../../messages/failure.ts';
import type { Message } from '../../messages/message.ts';
import { DestinationOutageError } from '../outage/hold.ts';

/** Returns undefined if there is neither a wrapper nor a span, so that callers can skip all the work. */
export function createWrap(around: Around | undefined, inSpan?: Wrap): Wrap | undefined {
  if (!around) return inSpan;
  const wrap: Wrap = (hook, subjects, work) => {
    const [first] = subjects;
    const { content } = first.message;
    if (hook === 'handle' && content && 'kind' in content && hasBuiltInHandler(content.kind)) return work();
    if (hook !== 'storeMany') return runAround(around, jobOf(hook, first), work);
    const { kind, messageId, attempt, signal, log, services, client } = jobOf(hook, first);
    const batch = subjects.map((subject) => jobOf(hook, subject));
    const job = { kind, hook, data: undefined, batch, messageId, attempt, signal, log, services, client };
    return runAround(around, job as AroundJob, work);
  };
  return inSpan ? (hook, subjects, work) => inSpan(hook, subjects, () => wrap(hook, subjects, work)) : wrap;
}

const jobOf = (hook: AroundJob['hook'], { message, context }: Subject): AroundJob => ({
  // The message may have been sent under an alias.
  kind: message.content && 'kind' in message.content ? message.content.kind.name : message.kind,
  hook,
  step: stepOf(message),
  data: dataOf(message),
  ...context,
});

function dataOf({ content }: Message): unknown {
  if (!content || 'unreadable' in content) return undefined;
  if ('deletion' in content) return content.deletion.keyData ?? content.deletion.key;
  const fields = fieldsOf(content.message);
  // A kind with a format of its own has no envelope.
  return 'data' in fields ? fields.data : content.message;
}

async function runAround(around: Around, job: AroundJob, work: () => unknown): Promise<unknown> {
  const { hook, signal } = job;
  const call: { working?: Promise<void>; result?: unknown; misuse?: Error; hasReturned?: true } = {};
  const run = async () => {
    if (call.hasReturned ?? signal.aborted)
      throw new TransientError(`around called next too late, so ${hook} did not run`);
    call.result = await work();
  };
  const next = (): Promise<void> => {
    if (call.working)
      call.misuse = new TransientError('around called next twice. Call it once, and throw to get a retry');
    const promise = call.misuse ? Promise.reject(call.misuse) : (call.working = run());
    // The wrapper may drop the promise, and an unhandled rejection would end the process.
    promise.catch(() => undefined);
    return promise;
  };

  let returned: unknown;
  let failure: { error: unknown } | undefined;
  try {
    returned = await around(job, next);
  } catch (error) {
    failure = { error };
  }
  call.hasReturned = true;
  if (!call.working)
    failure ??= {
      error: new TransientError(`around returned without calling next, so ${hook} did not run. Return or await next()`),
    };
  try {
    // Wait even if the wrapper did not, or a retry could run beside this call.
    await call.working;
  } catch (error) {
    if (call.misuse) call.misuse.cause = error;
    // An outage uses no attempt, whatever the wrapper has made of its error.
    if (!failure || error instanceof DestinationOutageError) throw error;
  }
  if (failure) throw failure.error;
  if (call.misuse) throw call.misuse;
  refuseError(returned, 'around');
  return call.result;
}
