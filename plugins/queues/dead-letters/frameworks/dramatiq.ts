// Dramatiq, a Python task queue, drops our redrive header when it retries a task. The task's ID, retry count and error are in the body.
import { DEEPEST_NESTING, fieldsOf, isDeeperThan } from '../../../../messages/body.ts';
import { jsonIn } from '../../../../messages/hide.ts';

const START = '{"queue_name"';

/** Parses a Dramatiq task. Returns undefined for any other body. */
export function taskOf(body: Buffer | undefined): { identity: Buffer; options: Record<string, unknown> } | undefined {
  if (body?.toString('latin1', 0, START.length) !== START) return undefined;
  const { message_id: id, actor_name: actor, args, kwargs, options } = fieldsOf(jsonIn(body.toString()));
  if (typeof id !== 'string' || typeof actor !== 'string') return undefined;
  if (isDeeperThan([args, kwargs], DEEPEST_NESTING)) return undefined;
  return { identity: Buffer.from(JSON.stringify([id, actor, args, kwargs])), options: fieldsOf(options) };
}

/** Resets a task's retry count. Edits the raw text, because reserializing the JSON would turn Python's 1.0 into 1. */
export function resetRetries(body: Buffer): Buffer {
  if (!taskOf(body)?.options.retries) return body;
  const text = body.toString('latin1');
  // Search backward, because the task's arguments come first and may also contain a `retries` field.
  for (const { index, 0: count } of [...text.matchAll(/(?<="retries": ?)\d+/g)].reverse()) {
    const edited = Buffer.from(`${text.slice(0, index)}0${text.slice(index + count.length)}`, 'latin1');
    if (taskOf(edited)?.options.retries === 0) return edited;
  }
  return body;
}
