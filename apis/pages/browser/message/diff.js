import { diffArrays } from 'diff/lib/diff/array.js';

/** @typedef {{ kind: 'same' | 'removed' | 'added', text: string }} DiffLine */

/** If more lines than this differ, all lines count as changed. The comparison would block the page. */
const MAX_CHANGES = 1_000;

/** @param {string} before @param {string} after @returns {DiffLine[]} */
export function diffLines(before, after) {
  const [a, b] = [before.split('\n'), after.split('\n')];
  const changes = diffArrays(a, b, { maxEditLength: MAX_CHANGES }) ?? [
    { value: a, added: false, removed: true },
    { value: b, added: true, removed: false },
  ];
  return changes.flatMap(({ value, added, removed }) =>
    value.map((text) => ({ kind: added ? 'added' : removed ? 'removed' : 'same', text })),
  );
}
