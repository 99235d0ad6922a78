import { TlsError } from '../db/client.ts';
import { PasswordError } from '../db/password.ts';
import { explainBrokerError } from '../rabbitmq/connection-errors.ts';
import type { Target } from '../runtime/connection-errors.ts';

/** Explains why any server cannot be used, and suggests a fix. The result never includes a password. */
export function explainConnectionError(error: unknown, target: Target): string {
  if (error instanceof TlsError) return `${target.setting}: ${error.message}`;
  if (error instanceof PasswordError) return error.message;
  return explainBrokerError(error, target);
}

/** Returns a command that grants access only to names starting with `prefix`, plus the default exchange for publishing directly to our queues. */
export function allowPrefix(user: string, vhost: string, prefix: string): string {
  const pattern = prefix.replaceAll('.', '[.]');
  return `rabbitmqctl set_permissions -p ${vhost || '/'} ${user || 'guest'} '^${pattern}' '^(${pattern}|amq[.]default$)' '^${pattern}'`;
}
