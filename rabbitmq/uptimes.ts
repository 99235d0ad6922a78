import { fieldsOf } from '../messages/body.ts';
import { ignoreManagementError, type Management } from './management.ts';

/**
 * Reads how long each node has been running, in milliseconds. That is 0 for a node that is down. The map is empty if our user lacks the tag
 * `monitoring`, and has no running nodes if the broker collects no statistics.
 */
export async function readUptimes({ get }: Management): Promise<Map<string, number>> {
  const nodes = await get('/nodes?columns=name,running,uptime').catch(ignoreManagementError);
  const uptimes = new Map<string, number>();
  for (const { name, running, uptime } of Array.isArray(nodes) ? nodes.map(fieldsOf) : []) {
    if (running === false) uptimes.set(String(name), 0);
    else if (typeof uptime === 'number') uptimes.set(String(name), uptime);
  }
  return uptimes;
}
