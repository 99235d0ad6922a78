// Warnings about processes that expose data to the network. Shared by the startup log and `doctor`.

const isLoopback = (host: string): boolean => /^(localhost|(::ffff:)?127(\.\d+){3}|::1)$/i.test(host);

/** Shared wording for the warnings below. It avoids calling the port public, because inside a container we cannot tell who can reach it. */
const listensOn = (host: string): string => `listens on ${host}, so everyone who can reach its port`;

export const exposureOfWeb = (host: string, reading: string): string | undefined =>
  isLoopback(host) || reading !== 'anyone'
    ? undefined
    : `the web process ${listensOn(host)} can read messages and dead letters without a login: set DESK_READING=private`;

export const exposureOfSource = (host: string, token: string): string | undefined =>
  isLoopback(host) || token !== ''
    ? undefined
    : `the source API ${listensOn(host)} can read rows and have them published again: set SOURCE_API_TOKEN for the sources and the web process`;
