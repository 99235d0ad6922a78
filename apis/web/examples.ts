// The request bodies that `/docs` shows. Those that select many letters are dry runs, so that trying one changes nothing.
import type { Kinds } from '../../messages/message-kind.ts';

const messageId = '01a1fe7f-7e03-8887-9a9f-c31986955353';
const account = { name: 'maria', password: 'a long password' };
const queue = 'billing';
const dryRun = { selection: { filter: { reason: 'attempts_exhausted' } }, dry_run: true };

export const examplesFor = (kinds: Kinds): Record<string, object> => ({
  '/v0/sign-up': account,
  '/v0/login': account,
  '/v0/dead-letters/redrive': { ...dryRun, rate: 10, comment: 'The service is fixed.' },
  '/v0/dead-letters/edit': { ...dryRun, set: ['body.currency=CHF'] },
  '/v0/dead-letters/discard': { ...dryRun, reason: 'These were only tests.' },
  '/v0/dead-letters/restore': dryRun,
  '/v0/dead-letters/{message_id}/edit': { changes: { text: '{"currency":"CHF"}' }, cycle: 0 },
  '/v0/dead-letters/uploads': {
    lines: [JSON.stringify({ message_id: messageId, cycle: 0, body: { data: { currency: 'CHF' } } })],
  },
  '/v0/dead-letters/explanation/sample': { queue, seconds: 5 },
  '/v0/erasures': { selection: { message_ids: [messageId] }, dry_run: true },
  '/v0/messages/retry': { kind: [...kinds.keys()][0] },
  '/v0/retries/pause': { queue, comment: 'The service is down.' },
  '/v0/retries/stop': { queue },
  '/v0/retries/resume': { queue },
  '/v0/known-causes': { queue, where: ['body.currency=CHF'], note: 'The fix ships on Monday.', for: '7d' },
});
