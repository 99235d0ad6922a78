// Finds processes that would expose data to the network. Their start and `doctor` share these checks.

const isLoopback = (host: string): boolean => /^(localhost|(::ffff:)?127(\.\d+){3}|::1)$/i.test(host);

/** Shared wording for the texts below. It avoids calling the port public, because inside a container we cannot tell who can reach it. */
const listensOn = (host: string): string => `listens on ${host}, so everyone who can reach its port`;

export const exposureOfWeb = (host: string, reading: string): string | undefined =>
  isLoopback(host) || reading !== 'anyone'
    ? undefined
    : `the web process ${listensOn(host)} can read messages and dead letters without a login: set DESK_READING=private`;

/** Returns why a source must not start with these settings. */
export const exposureOfSource = (host: string, token: string, isOpen: boolean): string | undefined =>
  isLoopback(host) || token !== '' || isOpen
    ? undefined
    : `SOURCE_API_TOKEN is not set, but the source API ${listensOn(host)} could read rows and have them published again. Set it for the sources and the web process, or add SOURCE_API_OPEN: 'on' to the settings of your config`;
