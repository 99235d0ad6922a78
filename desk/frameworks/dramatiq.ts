// Dramatiq stores a task's ID, retry count and error in the body. It drops our header when it retries a task.
import { fieldsOf } from '../../messages/body.ts';
import type { Framework } from './framework.ts';
import { errorIn, textOf, zeroedInJson } from './values.ts';

export const dramatiq: Framework = {
  name: 'Dramatiq',
  recognizes({ data }) {
    const { queue_name: queue, actor_name: actor, message_id: id } = fieldsOf(data);
    return [queue, actor, id].every((value) => typeof value === 'string');
  },
  identityOf({ data }) {
    const { message_id: id, actor_name: actor, args, kwargs } = fieldsOf(data);
    const task = JSON.stringify([id, actor, args, kwargs]);
    return { id: task, content: Buffer.from(task) };
  },
  typeOf: ({ data }) => fieldsOf(data).actor_name,
  reportOf: ({ data }) => errorIn(textOf(fieldsOf(fieldsOf(data).options).traceback)),
  // A worker only rejects a task that has no retry left, or whose error is listed in `throws`.
  rejectionOf: () => 'given up',
  resetBody: ({ body }) => zeroedInJson(body, 'options', 'retries'),
  errorQueuePattern: ({ name }) => (name.endsWith('.XQ') ? '*.XQ' : undefined),
  delayQueues: /\.DQ$/,
};
