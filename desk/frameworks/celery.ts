// Celery keeps a task's name and ID in headers. The body only has its arguments, so different tasks can have the same one.
import type { Framework } from './framework.ts';
import { textOf, zeroed } from './values.ts';

export const celery: Framework = {
  name: 'Celery',
  recognizes: ({ headers }) => typeof headers.task === 'string',
  identityOf: ({ headers }) => ({ id: textOf(headers.id) }),
  typeOf: ({ headers }) => headers.task,
  resetHeader: (name, value) => (name === 'retries' ? zeroed(value) : undefined),
  whyUseless({ headers: { expires } }) {
    if (typeof expires !== 'string') return undefined;
    // Celery treats a timestamp without an offset as UTC.
    const hasExpired = Date.parse(/T[\d:.]{1,20}$/.test(expires) ? `${expires}Z` : expires) < Date.now();
    return hasExpired
      ? 'the task has expired, so Celery would discard it. Discard the letter, and send a new task'
      : undefined;
  },
  delayQueues: /^celery_delayed_\d+$/,
};
