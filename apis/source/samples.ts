// Remembers a few of the rows that the broker has confirmed, so that a web process can check whether they have arrived.
import type { SourceBatch } from '../../tables/read/inlet.ts';
import type { Sample } from '../../tables/verify/protocol.ts';

const MAX_SAMPLES = 500;

export function createSamples() {
  let samples: Sample[] = [];
  return {
    list: (): Sample[] => samples,
    /** Returns a batch whose confirmation adds the last row of each kind. A purge takes the end of a queue, so it would include that row. */
    watch: (batch: SourceBatch): SourceBatch => {
      const { version } = batch;
      if (version === undefined) return batch;
      const last = new Map<string, string>();
      return {
        ...batch,
        messages() {
          const messages = batch.messages();
          for (const { kind, id, notice } of messages) if (!notice) last.set(kind, id);
          return messages;
        },
        async confirm() {
          await batch.confirm();
          for (const [kind, id] of last) samples.push({ kind, message_id: id, version });
          // Older samples thin out, so that the list covers a backlog of any length.
          if (samples.length > MAX_SAMPLES) samples = samples.filter((_, n) => n % 3 !== 1 || n > MAX_SAMPLES / 2);
        },
      };
    },
  };
}
