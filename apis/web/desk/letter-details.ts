// Reads the parts of a dead letter's details that come from the content of another program's letter.
import type { LetterDetails } from '../../../db/destination/dead-letters/dead-letters.ts';
import { documentOf } from '../../../desk/fields/document.ts';
import { maskOrOutline, showingOf } from '../../../desk/fields/mask.ts';
import type { StoredLetter } from '../../../desk/letter.ts';
import { readLetter } from '../../../desk/store/letters.ts';
import type { Access } from '../../../desk/teams/access.ts';
import { inTime } from '../../../runtime/abort.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import type { Services } from '../services.ts';
import { checkersIn } from './checkers.ts';
import { type Forecast, forecastOf } from './forecast.ts';
import { shownContent } from './letter-content.ts';
import { readShownEdit, shownDocument } from './letter-document.ts';

/** A letter is shown without its target if its broker takes longer than this many milliseconds. */
const FORECAST_TIMEOUT = 2_000;

/** The function that this returns takes the details so far, and completes their history. Database errors propagate to the caller. */
export function createLetterReader({ kinds, pool, env }: Pick<Services, 'kinds' | 'pool' | 'env'>) {
  const checkerOf = checkersIn(kinds, env);

  async function readForecast(
    row: LetterDetails,
    letter: StoredLetter,
    access: Access,
  ): Promise<{ redrive?: Forecast }> {
    const kind = kinds.get(row.kind);
    const checker = row.state === 'dead' && (await checkerOf(row.kind));
    if (!kind || !checker) return {};
    const checking = checker.check(letter, { isBrief: true });
    const outlook = await inTime(checking, responseTimeout(FORECAST_TIMEOUT)).catch(() => undefined);
    return outlook ? { redrive: forecastOf(kind, letter, outlook, access) } : {};
  }

  return async <Shown extends object>(
    row: LetterDetails,
    shown: { history: Shown[]; died_at: string | null },
    access: Access,
  ) => {
    const kind = showingOf(kinds, row.kind);
    const letter = await readLetter(pool, row.messageId);
    const mask = maskOrOutline(kind, letter);
    const history: Shown[] = [];
    for (const [n, event] of shown.history.entries()) {
      const { to, act, operationId } = row.events[n] ?? {};
      const edit = act === 'edit' && operationId ? await readShownEdit(pool, kinds, row, operationId) : {};
      history.push({ ...event, ...edit, ...(to && { to: mask(to) }) });
    }
    if (!letter) return { history, body: null, received: null };
    const death = { queue: row.foreign?.queue, at: shown.died_at === null ? row.firstSeenAt : new Date(shown.died_at) };
    return {
      history,
      ...shownDocument(documentOf(kind, letter, row.source)),
      ...shownContent(kind, letter, death),
      ...(await readForecast(row, letter, access)),
    };
  };
}
