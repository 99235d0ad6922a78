import type { Service } from '../../runtime/lifecycle.ts';
import { createPool } from '../pool.ts';

/** Adds `query` to a service's handle, which makes it a client for `sendIn` and `outcome`. It connects on the first call. */
export const withQuery = <Handle extends object>(service: Service<Handle>, url: string) => ({
  ...service,
  async open(host: Parameters<Service['open']>[0]) {
    // The connection is outside the service's budget, so that the application's statements cannot hold up jobs.
    const pool = createPool(url, { name: 'application', logger: host.logger, max: 1, isForUsers: true });
    host.closers.push('the connection of the application', () => pool.end());
    const query = (text: string, values: unknown[] = []) => pool.query<Record<string, unknown>>(text, values);
    return { ...(await service.open(host)), query };
  },
});
