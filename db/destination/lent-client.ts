import type { Service } from '../../runtime/lifecycle.ts';
import { createPool } from '../pool.ts';
import { controlOf } from './sinks/store/statements.ts';

/** The connection is shared by all callers, and is replaced when it has been idle, which would roll a transaction back silently. */
const NO_TRANSACTIONS =
  'the handle of a consumer commits each statement by itself. For a transaction, pass a client of your database library to sendIn';

/** Adds `query` to a service's handle, which makes it a client for `sendIn` and `outcome`. It connects on the first call. */
export const withQuery = <Handle extends object>(service: Service<Handle>, url: string) => ({
  ...service,
  async open(host: Parameters<Service['open']>[0]) {
    // The connection is outside the service's budget, so that the application's statements cannot hold up jobs.
    const pool = createPool(url, { name: 'application', logger: host.logger, max: 1, isForUsers: true });
    host.closers.push('the connection of the application', () => pool.end());
    const query = async (text: string, values: unknown[] = []) => {
      if (controlOf(text) !== undefined) throw new TypeError(NO_TRANSACTIONS);
      return pool.query<Record<string, unknown>>(text, values);
    };
    return { ...(await service.open(host)), query };
  },
});
