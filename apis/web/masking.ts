// Applies a new `hide` to the titles and errors that are already stored. Nothing shows them until that is done.
import { type HidingKind, noteMasked, readBacklogs } from '../../db/destination/masking/progress.ts';
import { maskBacklog, type MaskingContext } from '../../db/destination/masking/texts.ts';
import { readQuotedValues } from '../../desk/store/quoted-values.ts';
import { isForeign, type Kinds, namesOf } from '../../messages/message-kind.ts';
import { hideOf } from '../../messages/table-patterns.ts';
import { inTime, shareReading } from '../../runtime/abort.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import type { Task } from '../../runtime/tasks.ts';
import { ApiError } from '../http/errors.ts';
import { onDestination } from './requests.ts';

/** How long a request and a health check wait for the masking, in milliseconds. */
const WAIT = { request: 8_000, check: 2_000 };
/** Once all is masked, we only wait this many milliseconds to learn of a process that hides less. The destination may be down. */
const GLANCE = 1_000;

export interface Masking {
  /** Resolves with false if the stored texts may still have hidden values. Never rejects. */
  isDone(): Promise<boolean>;
  /** Rejects with an `ApiError` (503) if they may. */
  requireDone(): Promise<void>;
  /** Whether a consumer that hides less may be running this kind. */
  hasLaxConsumer: (kind: string) => boolean;
  task: Task;
}

/** The letters of other programs have credentials to hide, even without `hide`. */
function hidingKindsOf(kinds: Kinds): HidingKind[] {
  const names = new Set([...[...kinds.values()].flatMap(namesOf), ...(kinds.hiddenByOthers?.keys() ?? [])]);
  return [...names]
    .map((name) => ({ name, hide: hideOf(kinds, name) ?? [] }))
    .filter(({ name, hide }) => hide.length > 0 || isForeign(kinds, name));
}

const keyOf = ({ name, hide }: HidingKind): string => JSON.stringify([name, hide]);

export function createMasking(given: Omit<MaskingContext, 'readLetters'> & { kinds: Kinds }): Masking {
  const { pool, kinds } = given;
  const context: MaskingContext = { ...given, readLetters: (kind, ids) => readQuotedValues(given, kind, ids) };
  const done = new Set<string>();
  let growing = new Set<string>();
  const isMasked = () => hidingKindsOf(kinds).every((kind) => done.has(keyOf(kind)));

  async function maskAll(): Promise<void> {
    // No config hides less than nothing, so a kind without `hide` stays done.
    const watched = hidingKindsOf(kinds).filter((kind) => kind.hide.length > 0 || !done.has(keyOf(kind)));
    if (watched.length === 0) return;
    const { now, backlogs } = await readBacklogs(pool, watched);
    growing = new Set(backlogs.flatMap(({ name, isGrowing }) => (isGrowing ? name : [])));
    for (const backlog of backlogs) done.delete(keyOf(backlog));
    for (const backlog of backlogs) await maskBacklog(context, backlog);
    if (backlogs.length > 0) await noteMasked(pool, backlogs, now);
    for (const kind of watched) done.add(keyOf(kind));
  }
  const catchUp = shareReading(maskAll, () => 0);

  async function waitForMasking(timeout: number): Promise<boolean> {
    await inTime(
      catchUp().catch(() => undefined),
      GLANCE,
    );
    if (!isMasked()) await inTime(catchUp(), responseTimeout(timeout));
    return isMasked();
  }

  return {
    isDone: () => waitForMasking(WAIT.check).catch(() => false),
    async requireDone() {
      if (await onDestination(() => waitForMasking(WAIT.request))) return;
      throw new ApiError(
        503,
        'ENDPUT_TOO_SLOW',
        'We are still hiding fields in the messages that were stored earlier. Try again in a minute.',
      );
    },
    hasLaxConsumer: (kind) => growing.has(kind),
    task: {
      name: 'hidden fields',
      interval: 2_000,
      restFactor: 4,
      maxBackoff: 15_000,
      warning:
        'hidden fields could not be masked in earlier titles and errors, so the dashboard shows none; trying again',
      runOnce: () => catchUp(),
    },
  };
}
