import { expect, test } from 'vitest';
import type { RowMessage } from './verifications.ts';
import { type Evidence, judgeRow } from './judge.ts';

interface Given {
  evidence?: Evidence;
  deletes?: 'keep' | 'follow';
  /** The content of the source's row, of the last processed version, and of the destination's row. */
  source: string | null;
  message?: Partial<RowMessage>;
  row?: string;
  isPending?: boolean;
}

function verdictOf({ evidence = 'copy', deletes = 'follow', source, message, row, isPending = false }: Given): string {
  const verdict = judgeRow(
    {
      key: ['1'],
      message_id: 'id',
      stamp: source && '7',
      is_pending: isPending,
      content: source,
      earlier: [],
      digest: source,
      columns: null,
    },
    {
      message: message
        ? { state: 'stored', version: 1, content: null, isEdited: false, isIgnored: false, ...message }
        : null,
      digest: row ?? null,
      columns: null,
    },
    { evidence, table: { deletes, columns: [] } },
  );
  if (typeof verdict === 'string') return verdict;
  return [verdict.type, ...(verdict.isDead ? ['dead'] : []), ...(verdict.isCertain ? [] : ['unless in flight'])].join(
    ', ',
  );
}

const IGNORED = { state: 'discarded', isIgnored: true } as const;

test.each<[string, string, Given]>([
  ['a damaged row', 'different', { source: 'a', message: { content: 'a' }, row: 'x' }],
  [
    'a damaged row whose unchanged content will be published',
    'different',
    { source: 'a', message: { content: 'a' }, row: 'x', isPending: true },
  ],
  ['a row with an older version', 'different, unless in flight', { source: 'b', message: { content: 'a' }, row: 'a' }],
  [
    'a change that waits to be published',
    'in_flight',
    { source: 'b', message: { content: 'a' }, row: 'a', isPending: true },
  ],
  [
    'a change that waits for a retry',
    'in_flight',
    { source: 'b', message: { content: 'b', state: 'waiting' }, row: 'a' },
  ],
  ['a row that never arrived', 'missing, unless in flight', { source: 'a' }],
  ['a dead letter of a copy', 'missing, dead', { source: 'a', message: { content: 'a', state: 'dead' } }],
  ['a deletion that has failed', 'surplus, dead', { source: null, message: { state: 'dead' }, row: 'a' }],
  ['a discarded message', 'overruled', { source: 'a', message: { content: 'a', state: 'discarded' } }],
  ['a discarded row that has changed', 'missing', { source: 'b', message: { ...IGNORED, content: 'b' } }],
  [
    'a discarded row of a handler that has changed',
    'different',
    { evidence: 'version', source: 'b', message: { ...IGNORED, content: 'b' } },
  ],
  ['a discarded row that has changed back', 'equal', { source: 'a', message: { ...IGNORED, content: 'a' }, row: 'a' }],
  ['a discarded row that was deleted', 'surplus', { source: null, message: IGNORED, row: 'a' }],
  ['a discarded row that was deleted before it was ever copied', 'equal', { source: null, message: IGNORED }],
  [
    'a lost change of a discarded row',
    'missing, unless in flight',
    { source: 'b', message: { content: 'a', state: 'discarded' } },
  ],
  ['an edited message', 'overruled', { source: 'a', message: { content: 'a', isEdited: true }, row: 'x' }],
  [
    'an edit that has failed',
    'missing, dead',
    { source: 'a', message: { content: 'a', isEdited: true, state: 'dead' } },
  ],
  [
    'a lost change of an edited message',
    'different, unless in flight',
    { source: 'b', message: { content: 'a', isEdited: true }, row: 'x' },
  ],
  ['a deleted row that is kept', 'kept', { deletes: 'keep', source: null, message: { state: 'deleted' }, row: 'a' }],
  ['a deleted row that is back', 'surplus', { source: null, message: { state: 'deleted' }, row: 'a' }],
  ['a row of another program', 'surplus, unless in flight', { deletes: 'keep', source: null, row: 'a' }],
  [
    'a row of another copy in the same table',
    'equal',
    { evidence: 'shared copy', source: null, message: { state: 'deleted' }, row: 'a' },
  ],
  [
    'a dead letter of a handler',
    'equal',
    { evidence: 'version', source: 'a', message: { content: 'a', state: 'dead' } },
  ],
  [
    'a row that was inserted again unnoticed',
    'missing, unless in flight',
    { evidence: 'version', source: 'a', message: { state: 'deleted' } },
  ],
  [
    'an order without a version for a handler',
    'equal',
    { evidence: 'version', source: 'a', message: { version: null } },
  ],
  [
    'an old price under the current version',
    'different',
    { evidence: 'message', source: 'b', message: { content: 'b' }, row: 'a' },
  ],
])('%s: %s', (_, expected, given) => expect(verdictOf(given)).toBe(expected));
