// Moves the bodies of unacknowledged deliveries from memory to temporary files. The broker still has them, so the files need not be durable.
import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

interface Delivery {
  content: Buffer;
}

/** The limit for the whole process. The Helm chart gives the temporary folder twice as much. */
const MAX_BYTES = 512 * 1024 * 1024;
let usedBytes = 0;

/** All methods are synchronous, so that deliveries keep their order. */
export function createOverflow() {
  const places = new Map<Delivery, { file: { fd: number; bytes: number }; start: number; size: number }>();

  function forget(delivery: Delivery): void {
    const place = places.get(delivery);
    places.delete(delivery);
    if (!place || place.start + place.size < place.file.bytes) return;
    usedBytes -= place.file.bytes;
    closeSync(place.file.fd);
  }

  return {
    sizeOf: (delivery: Delivery): number => places.get(delivery)?.size ?? delivery.content.length,
    /** Empties the `content` of deliveries, and returns how many bytes that frees. Throws without a change if there is no room. */
    moveOut(all: readonly Delivery[]): number {
      const deliveries = all.filter(({ content }) => content.length > 0);
      const bytes = deliveries.reduce((sum, { content }) => sum + content.length, 0);
      if (bytes === 0) return 0;
      if (usedBytes + bytes > MAX_BYTES) throw new Error(`the temporary files would exceed ${MAX_BYTES / 2 ** 20} MiB`);
      const file = { fd: writeUnnamed(deliveries), bytes };
      usedBytes += bytes;
      let start = 0;
      for (const delivery of deliveries) {
        places.set(delivery, { file, start, size: delivery.content.length });
        start += delivery.content.length;
        delivery.content = Buffer.alloc(0);
      }
      return bytes;
    },
    /** Restores a body if it was moved out, and returns how many bytes that takes. Restore bodies in the order in which they were moved out. */
    moveIn(delivery: Delivery): number {
      const place = places.get(delivery);
      if (!place) return 0;
      const { file, start, size } = place;
      delivery.content = Buffer.allocUnsafe(size);
      if (readSync(file.fd, delivery.content, 0, size, start) < size) throw new Error('a temporary file is incomplete');
      forget(delivery);
      return size;
    },
    close(): void {
      for (const delivery of places.keys()) forget(delivery);
    },
  };
}

/** The file disappears with its descriptor, even if the process is killed. */
function writeUnnamed(deliveries: readonly Delivery[]): number {
  const path = join(tmpdir(), `order-ingestion-${randomUUID()}`);
  const fd = openSync(path, 'wx+', 0o600);
  try {
    unlinkSync(path);
    for (const { content } of deliveries) writeFileSync(fd, content);
    return fd;
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}
