/**
 * Limits a caller to the letters that died in these queues. The names are written like `messages.died_in`, so a job is in no such list.
 * Null stands for all messages.
 */
export type Scope = readonly string[] | null;

/** The scope of a global user, and of our own tasks. */
export const EVERYTHING: Scope = null;
