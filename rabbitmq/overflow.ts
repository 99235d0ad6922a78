// Spills the bodies of unacknowledged deliveries to temporary files. The broker still has the messages, so the files need not be durable.
import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

interface Delivery {
  content: Buffer;
}

/** The maximum total size of a process's spill files. The Helm chart sizes the temp directory at twice this value. */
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
    /** Spills each delivery's `content` to disk and returns the number of bytes freed. If there is no room, throws without changing anything. */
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
    /** Reloads the body if it was spilled, and returns the number of bytes read. Bodies must be reloaded in the order they were spilled. */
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

/** Unlinks the file up front, so that it is removed when the descriptor closes, even if the process is killed. */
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
