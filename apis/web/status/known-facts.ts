// Known letters are a note instead of a problem, until their cause escalates.
import type { Database } from '../../../db/pool.ts';
import type { KnownCause } from '../../../desk/known/cause.ts';
import { writeRate } from '../../../desk/known/escalation.ts';
import {
  type CauseLetters,
  countKnownLetters,
  countLettersOfCauses,
  type KnownInQueue,
  readKnownCauses,
} from '../../../desk/store/known-causes.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { currentName } from '../by-kind.ts';

export interface KnownFacts {
  letters: readonly KnownInQueue[];
  escalated: readonly (Pick<KnownCause, 'id' | 'note' | 'usualRate'> &
    Pick<CauseLetters, 'queues' | 'kinds' | 'lastHour'> & { since: Date; limit: string })[];
}

export async function readKnownFacts(database: Database, kinds: Kinds): Promise<KnownFacts> {
  const causes = await readKnownCauses(database);
  const letters = causes.some(({ state }) => state === 'active') ? await countKnownLetters(database) : [];
  const loud = causes.filter(({ state }) => state === 'escalated');
  const counts = await countLettersOfCauses(
    database,
    loud.map(({ id }) => id),
  );
  return {
    letters: letters.map((one) => ({ ...one, kind: currentName(one.kind, kinds) })),
    escalated: loud.flatMap(({ id, note, usualRate, escalatedAt: since, exceeded }) => {
      const own = counts.get(id);
      if (!own || !since || !exceeded) return [];
      const names = [...new Set(own.kinds.map((kind) => currentName(kind, kinds)))];
      return { id, note, usualRate, since, limit: writeRate(exceeded), ...own, kinds: names };
    }),
  };
}
