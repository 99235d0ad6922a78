// Subscriptions to our queues share connections, so one that has no memory left cannot stop reading without stalling the others. Canceling it
// would count as a redelivery. Instead, its deliveries wait here, in temporary files, as they would have waited in the socket.
import type { ConsumeMessage } from 'amqplib';
import type { BrokerConnection } from './connection.ts';
import { createOverflow } from './overflow.ts';

/** Bodies are collected up to this many bytes for each file. */
const FILE_BYTES = 4 * 1024 * 1024;

/** If the disk has no room either, this pauses the connection after all, provided that `mayPause` returns true. */
export function createParking(connection: Pick<BrokerConnection, 'pause'>, mayPause: () => boolean) {
  const overflow = createOverflow();
  const onDisk: ConsumeMessage[] = [];
  const inMemory: ConsumeMessage[] = [];
  let bytes = 0;
  let unpause: (() => void) | undefined;
  const resume = () => {
    unpause?.();
    unpause = undefined;
  };

  function makeRoom(): void {
    try {
      if (bytes > FILE_BYTES) {
        bytes -= overflow.moveOut(inMemory);
        onDisk.push(...inMemory.splice(0));
      }
      resume();
    } catch {
      if (mayPause()) unpause ??= connection.pause();
    }
  }

  return {
    add(delivery: ConsumeMessage): void {
      inMemory.push(delivery);
      bytes += delivery.content.length;
      makeRoom();
    },
    /** The deliveries, some without their bodies. */
    all: (): ConsumeMessage[] => [...onDisk, ...inMemory],
    /** Removes the oldest delivery, if any, and returns it with its body. Throws if the body cannot be read. */
    take(): ConsumeMessage | undefined {
      const stored = onDisk.shift();
      if (stored) overflow.moveIn(stored);
      const delivery = stored ?? inMemory.shift();
      if (delivery && !stored) bytes -= delivery.content.length;
      if (unpause) makeRoom();
      return delivery;
    },
    /** Drops the deliveries. The broker requeues them when their channel closes. */
    close(): void {
      onDisk.length = inMemory.length = bytes = 0;
      overflow.close();
      resume();
    },
  };
}
