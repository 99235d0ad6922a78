import pLimit from 'p-limit';
import type { BrokerConnection } from './connection.ts';

/** Left for the health check and for declarations. */
const SPARE_CHANNELS = 4;

/** Resolves with a connection on which the caller may keep this many channels open. */
export type ConnectionFor = (channels: number) => Promise<BrokerConnection>;

/** Hands out one connection until the broker's `channel_max` requires another. If `open` fails, so do all later calls. */
export function shareConnections(open: () => Promise<BrokerConnection>): ConnectionFor {
  const inTurn = pLimit(1);
  let current: Promise<BrokerConnection> | undefined;
  let used = 0;
  return (channels) =>
    inTurn(async () => {
      if (!current || used + channels + SPARE_CHANNELS > (await current).channelMax) [current, used] = [open(), 0];
      used += channels;
      return current;
    });
}
