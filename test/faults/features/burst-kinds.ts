/** The kinds of `bursts.ts`. Their jobs are short, so consumers lease them ahead, until a slow one waits for the test. */
import { setTimeout as sleep } from 'node:timers/promises';
import { defineKind, type JobContext, Type } from 'order-ingestion';
import { isAllowed, reportingSlot } from './reports.ts';

export const BURST_SLOTS = 2;
/** In milliseconds. */
const TAKES = { short: 5, longest: 2_000 };

const data = Type.Object({ key: Type.String(), waitsFor: Type.Optional(Type.String()) });

const handlerIn =
  (lane: string) =>
  ({ waitsFor }: { waitsFor?: string }, { messageId }: JobContext) =>
    reportingSlot({ lane, messageId }, async () => {
      const deadline = Date.now() + TAKES.longest;
      do await sleep(TAKES.short);
      while (waitsFor !== undefined && !isAllowed(waitsFor) && Date.now() < deadline);
    });

export const burst = defineKind({
  name: 'burst',
  data,
  lane: { name: 'burst', concurrency: BURST_SLOTS },
  handle: handlerIn('burst'),
});

export const debouncedBurst = defineKind({
  name: 'debounced-burst',
  data,
  lane: { name: 'debounced-burst', concurrency: BURST_SLOTS },
  debounce: { key: ({ key }) => key, wait: '0s' },
  handle: handlerIn('debounced-burst'),
});
