// The checks of `doctor` for the queues of kinds with `from`.
import {
  checkNamedQueue,
  checksOfQueues,
  type Connected,
  reportPermissions,
  whileConnected,
} from '../../doctor/foreign-queues.ts';
import { findMissingToRead } from '../../rabbitmq/permissions.ts';
import { realName } from '../../rabbitmq/topology.ts';

export const queueChecks = checksOfQueues('handler', (checking) => whileConnected(checking, checkQueue));

async function checkQueue(connected: Connected): Promise<void> {
  const { connection, read } = connected;
  const missing = await findMissingToRead(connection, realName(connection, read.queue.name), read.queue.binding);
  if (reportPermissions(connected, missing)) await checkNamedQueue(connected);
}
