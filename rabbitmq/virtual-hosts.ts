import { fieldsOf } from '../messages/body.ts';
import { isError, reasonOf } from '../runtime/errors.ts';
import { fits } from '../runtime/wildcards.ts';
import { type Management, ManagementError } from './management.ts';

export const matchesVirtualHost = (patterns: readonly string[], name: string): boolean =>
  patterns.some((pattern) => fits(pattern.split('*'), name));

/** Whether the option `leave` has a pattern such as `*@staging`, which matches all queues of this virtual host. */
export const leavesVirtualHost = (leave: readonly string[], name: string): boolean =>
  matchesVirtualHost(
    leave.flatMap((pattern) => (pattern.startsWith('*@') ? pattern.slice('*@'.length) : [])),
    name,
  );

/** Returns the patterns that match none of these virtual hosts. */
export const unmatchedAmong = (patterns: readonly string[], names: readonly string[]): string[] =>
  patterns.filter((pattern) => !names.some((name) => matchesVirtualHost([pattern], name)));

/**
 * Lists the virtual hosts whose names match and are not left, in alphabetical order. A user with the tag `monitoring` also sees those that it may not enter.
 * Rejects with a `ManagementError`.
 */
export async function listVirtualHosts(
  { get }: Management,
  patterns: readonly string[],
  leave: readonly string[] = [],
): Promise<string[]> {
  const listed = await get('/vhosts?disable_stats=true&columns=name');
  if (!Array.isArray(listed)) throw new ManagementError('its answer is not a list. Check RABBITMQ_MANAGEMENT_URL');
  return listed
    .map((one) => String(fieldsOf(one).name))
    .filter((name) => matchesVirtualHost(patterns, name) && !leavesVirtualHost(leave, name))
    .sort();
}

export const matchesNoVirtualHost = (pattern: string): string =>
  `the pattern ${JSON.stringify(pattern)} matches no virtual host that our user can see. Check its name, and the permissions of that user`;

export const mayNotEnter = (name: string): string =>
  `we cannot enter virtual host ${name}. Give our RabbitMQ user permissions there with rabbitmqctl set_permissions, or choose patterns that leave it out`;

/** Whether the broker has accepted the login of a connection, but not its virtual host. */
export const isRefusedVirtualHost = (error: unknown): boolean =>
  isError(error) && reasonOf(error.cause).includes('ConnectionOpenOk');
