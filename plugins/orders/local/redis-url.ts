import { requireFullEdition } from '../../../runtime/edition.ts';

export const redisUrlOf = (port: number, password: string): string =>
  `redis://:${encodeURIComponent(password)}@127.0.0.1:${port}`;

/** Only a source of orders imports workbooks, so this also guards the libraries for Excel. */
export const requireRedis = (): void => requireFullEdition('Redis and Excel, which a source of orders needs');
