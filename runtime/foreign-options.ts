// Translates the options of BullMQ and pg-boss for errors and warnings. docs/coming-from.md explains the differences.

/** Each table maps one of our options to their names for it. */
const OF_MESSAGES = { key: ['jobId', 'id'], delay: ['delay', 'startAfter'] };
const OF_KINDS = {
  schedule: ['repeat'],
  'schedule.cron': ['cron', 'pattern', 'every'],
  'schedule.timeZone': ['tz', 'utc'],
  'retries.attempts': ['attempts', 'retryLimit'],
  'retries.delays': ['backoffStrategy', 'retryDelay'],
  'retries.backoff': ['backoff', 'retryBackoff', 'retryDelayMax'],
  'lane.concurrency': ['concurrency', 'localConcurrency', 'teamSize', 'teamConcurrency'],
  'lane.total.rate': ['limiter', 'max', 'duration'],
  'lane.perGroup': ['groupConcurrency', 'localGroupConcurrency'],
  debounce: ['debounce', 'singletonSeconds', 'singletonNextSlot'],
  'debounce.wait': ['ttl'],
  priority: ['priority', 'lifo'],
  group: ['group'],
  timeout: ['expireInSeconds'],
  'keep.stored': ['removeOnComplete', 'deleteAfterSeconds', 'age'],
  'keep.dead': ['removeOnFail'],
  handle: ['processor'],
  store: ['transactional'],
  storeMany: ['batchSize'],
  storeDead: ['deadLetter'],
};
const OTHERS = {
  'Set key and delay directly on the message, and retries, priority and keep on the kind': ['opts', 'options'],
  'Set retries, priority and keep directly on the kind': ['defaultJobOptions'],
  'Use the setting LEASE_TIME': ['lockDuration', 'stalledInterval', 'heartbeatSeconds'],
  'Use the settings RABBITMQ_URL and DESTINATION_DATABASE_URL': ['connection', 'connectionString'],
  'Pass the transaction as the first argument of sendIn': ['db'],
  'Use unique or debounce of the kind. See docs/coming-from.md': ['policy', 'singletonKey', 'deduplication'],
  'Use steps or follow-ups': ['parent', 'children'],
  "Use waitFor with onDead: 'pass' in a step of the parent": ['ignoreDependencyOnFailure', 'removeDependencyOnFailure'],
};

/** Says what to use instead of one of their options. `options` are the valid names in the place where it was given. */
export function adviceOnForeign(name: string, options: readonly string[]): string | undefined {
  const findIn = (table: Record<string, string[]>) => Object.keys(table).find((ours) => table[ours]?.includes(name));
  const ofMessage = findIn(OF_MESSAGES);
  // The `key` next to `columns` identifies a row, not a message.
  if (ofMessage)
    return `Use ${ofMessage}${options.includes(ofMessage) && !options.includes('columns') ? '' : ' when you send a message'}`;
  const path = findIn(OF_KINDS)?.split('.');
  if (!path) return findIn(OTHERS);
  const start = path.findIndex((part) => options.includes(part));
  return start < 0 ? `Use ${path.join('.')} of the kind` : `Use ${path.slice(start).join('.')}`;
}
