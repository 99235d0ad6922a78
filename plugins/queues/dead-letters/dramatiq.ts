// Dramatiq keeps the ID, the retries and the error of a task in its body. Each retry is a new message without our header.
import { DEEPEST_NESTING, fieldsOf, isDeeperThan } from '../../../messages/body.ts';
import { jsonIn } from '../../../messages/hide.ts';

const START = '{"queue_name"';

/** Undefined for the bodies of other programs. */
export function taskOf(body: Buffer | undefined): { identity: Buffer; options: Record<string, unknown> } | undefined {
  if (body?.toString('latin1', 0, START.length) !== START) return undefined;
  const { message_id: id, actor_name: actor, args, kwargs, options } = fieldsOf(jsonIn(body.toString()));
  if (typeof id !== 'string' || typeof actor !== 'string') return undefined;
  if (isDeeperThan([args, kwargs], DEEPEST_NESTING)) return undefined;
  return { identity: Buffer.from(JSON.stringify([id, actor, args, kwargs])), options: fieldsOf(options) };
}

/** Sets the retry counter of a task to zero. It edits the text, because writing the JSON again would turn Python's 1.0 into 1. */
export function resetRetries(body: Buffer): Buffer {
  if (!taskOf(body)?.options.retries) return body;
  const text = body.toString('latin1');
  // The arguments come first, and may have a field of the same name.
  for (const { index, 0: count } of [...text.matchAll(/(?<="retries": ?)\d+/g)].reverse()) {
    const edited = Buffer.from(`${text.slice(0, index)}0${text.slice(index + count.length)}`, 'latin1');
    if (taskOf(edited)?.options.retries === 0) return edited;
  }
  return body;
}
