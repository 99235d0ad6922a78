// Compares the troubles with those that a channel knows, and writes the resulting notifications to its outbox.
import { isDeepStrictEqual } from 'node:util';
import type { ConfiguredChannel } from '../../../messages/channels.ts';
import {
  beginLook,
  type CauseCount,
  countCauses,
  endLook,
  readTracked,
} from '../../../db/destination/notifications/problems.ts';
import { inTransaction, type Pool } from '../../../db/pool.ts';
import { type Kinds, namesOf } from '../../../messages/message-kind.ts';
import { decide, type Observation, OTHER_CAUSES, type Timing, type Tracked } from './decide.ts';
import type { Survey } from './survey.ts';
import type { Absence, Trouble } from './trouble.ts';

/** While so many notifications wait, no more are written. A channel that recovers then learns what is wrong by that time. */
const MAX_WAITING = 10;
/** The kinds that a trouble lists. A message may name any kind. */
const MAX_KINDS = 50;

/** Returns the names and aliases under which the messages of some kinds are stored. */
export const storedNamesOf = (names: readonly string[], kinds: Kinds): string[] =>
  names.flatMap((name) => {
    const kind = kinds.get(name);
    return kind ? namesOf(kind) : name;
  });

/** Does nothing if another process has done this within the last `interval` milliseconds. */
export const planNotifications = (
  { pool, kinds }: { pool: Pool; kinds: Kinds },
  channel: Pick<ConfiguredChannel, 'name' | 'kinds'>,
  survey: Survey,
  { interval, ...timing }: Timing & { interval: number },
): Promise<void> =>
  inTransaction(pool, async (client) => {
    const look = await beginLook(client, channel.name, interval);
    if (!look) return;
    if (look.waiting >= MAX_WAITING) return endLook(client, channel.name, {});

    const wanted = channel.kinds && storedNamesOf(channel.kinds, kinds);
    const isWanted = (trouble: Trouble) =>
      !wanted || trouble.kinds.length === 0 || trouble.kinds.some((kind) => wanted.includes(kind));
    const absenceOf = (trouble: Trouble): Absence => {
      // The other causes also vanish when there is room to track them individually.
      if (!isWanted(trouble) || trouble.key === OTHER_CAUSES) return 'unwatched';
      return trouble.type === 'dead_letters' ? 'over' : survey.absenceOf(trouble);
    };
    const before = await readTracked<Tracked>(client, channel.name);
    const tracked = [...before.values()].flatMap(({ trouble }) =>
      trouble.type === 'dead_letters' ? (trouble.cause_key ?? []) : [],
    );
    const { counts, deathsUntil } = await countCauses(client, channel.name, { kinds: wanted, tracked });
    const found = [
      ...counts.map((count) => lettersOf(count, kinds)),
      ...survey.found.filter(({ trouble }) => isWanted(trouble)),
    ];
    const { after, notifications } = decide(before, { ...look, found, absenceOf }, timing);
    await endLook(client, channel.name, {
      deathsUntil,
      changed: [...after].flatMap(([key, state]) => (isDeepStrictEqual(state, before.get(key)) ? [] : { key, state })),
      removed: [...before.keys()].filter((key) => !after.has(key)),
      notifications,
    });
  });

function lettersOf(
  { causeKey, causes, reason, recent, kinds: stored }: CauseCount,
  kinds: Kinds,
): Observation['found'][number] {
  const counts = new Map<string, number>();
  for (const { kind, count } of stored) {
    const name = kinds.get(kind)?.name ?? kind;
    counts.set(name, (counts.get(name) ?? 0) + count);
  }
  const largest = [...counts]
    .map(([kind, count]) => ({ kind, count }))
    .toSorted((a, b) => b.count - a.count || a.kind.localeCompare(b.kind))
    .slice(0, MAX_KINDS);
  const trouble: Trouble = {
    type: 'dead_letters',
    key: causeKey === null ? OTHER_CAUSES : `dead_letters:${causeKey}`,
    kinds: largest.map(({ kind }) => kind),
    cause_key: causeKey,
    causes,
    reason,
    count: stored.reduce((sum, { count }) => sum + count, 0),
    by_kind: largest,
  };
  return { trouble, recent };
}
