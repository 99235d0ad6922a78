// Warnings about processes that expose data to the network. Shared by the startup log and `doctor`.

const isLoopback = (host: string): boolean => /^(localhost|(::ffff:)?127(\.\d+){3}|::1)$/i.test(host);

/** The warning does not claim that the port is public, because in a container we always bind to a network interface and cannot tell. */
const listensOn = (host: string): string => `listens on ${host}, so everyone who can reach its port`;

export const exposureOfWeb = (host: string, reading: string): string | undefined =>
  isLoopback(host) || reading !== 'anyone'
    ? undefined
    : `the web process ${listensOn(host)} can read messages and dead letters without a login: set DESK_READING=private`;

export const exposureOfSource = (host: string, token: string): string | undefined =>
  isLoopback(host) || token !== ''
    ? undefined
    : `the source API ${listensOn(host)} can read rows and have them published again: set SOURCE_API_TOKEN for the sources and the web process`;
