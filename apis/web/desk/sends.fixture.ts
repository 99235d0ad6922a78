import type { LetterSend } from './sends.ts';

const UNENDED: LetterSend['state'][] = ['due', 'sending', 'queued', 'delivered', 'watching', 'given_back'];

/** Builds a send to queue `billing` whose times are all `at`, as far as its state has them. */
export function sendOf(
  cycle: number,
  origin: LetterSend['origin'],
  state: LetterSend['state'],
  at: string,
  why?: string,
): LetterSend {
  const hasStarted = state !== 'due' && state !== 'not_sent';
  return {
    cycle,
    attempt: origin === 'retry' ? 1 : 0,
    origin,
    state,
    queue: 'billing',
    dead_letter_queue: 'billing.dlq',
    operation_id: null,
    why: why ?? null,
    due_at: at,
    started_at: hasStarted ? at : null,
    sent_at: hasStarted && state !== 'sending' ? at : null,
    watch_until: state === 'watching' ? at : null,
    ended_at: UNENDED.includes(state) ? null : at,
  };
}
