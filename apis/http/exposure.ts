// Warnings about a process that other machines can read. The startup log and `doctor` give the same ones.

const isLoopback = (host: string): boolean => /^(localhost|(::ffff:)?127(\.\d+){3}|::1)$/i.test(host);

/** A process in a container always listens on a network, and cannot know who reaches it. */
const listensOn = (host: string): string => `listens on ${host}, so everyone who can reach its port`;

export const exposureOfWeb = (host: string, reading: string): string | undefined =>
  isLoopback(host) || reading !== 'anyone'
    ? undefined
    : `the web process ${listensOn(host)} can read messages and dead letters without a login: set DESK_READING=private`;

export const exposureOfSource = (host: string, token: string): string | undefined =>
  isLoopback(host) || token !== ''
    ? undefined
    : `the source API ${listensOn(host)} can read rows and have them published again: set SOURCE_API_TOKEN for the sources and the web process`;
