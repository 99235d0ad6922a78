import { counted } from '../../../runtime/progress.ts';
import { overIf, rule } from './rule.ts';

const summary = ({ count }: { count: number }) =>
  `${counted(count, 'message waits', 'messages wait')} for a dead letter. Redrive or discard it, or end the wait`;

export const waitsBlocked = rule<{ kinds: string[]; kind: string; count: number; message_id: string }>({
  severity: 'problem',
  section: 'letters',
  find: ({ blockedWaits = [] }) =>
    blockedWaits.map(({ kind, waiters, example }) => ({ kinds: [kind], kind, count: waiters, message_id: example })),
  summary,
  text: (found) => `${summary(found)}. To see one: order-ingestion messages show ${found.message_id}`,
  absence: (_, { blockedWaits }) => overIf(blockedWaits),
  over: () => 'no message waits for a dead letter',
  many: ['Messages of # kinds wait for dead letters', 'messages of # kinds no longer wait for dead letters'],
});
