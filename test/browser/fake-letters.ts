import { randomUUID } from 'node:crypto';
import Type, { type Static } from 'typebox';
import { ApiError } from '../../apis/http/errors.ts';
import type { HttpServer } from '../../apis/http/http-server.ts';
import {
  GroupQuery,
  LetterGroupPage,
  LetterPage,
  LetterQuery,
  LetterSummary,
  type LetterGroup,
} from '../../apis/web/dead-letters/dead-letters.ts';
import { historyOfLetter } from '../../apis/web/desk/history.ts';
import { type LetterFilter } from '../../apis/web/dead-letters/filter.ts';
import { LetterDetails, type Letter } from '../../apis/web/dead-letters/letter.ts';
import { MessageDetails } from '../../apis/web/messages/details.ts';
import { type TimelineAttempt } from '../../apis/web/messages/timeline.ts';
import { JobDetails } from '../../apis/web/messages/job.ts';
import { causeKey, causeOf } from '../../messages/cause.ts';
import { order } from '../../plugins/orders/kind.ts';
import { fakeJob } from './fake-orders.ts';
import { pageAt } from './fake-page.ts';
import type { MadeUpDesk, MadeUpLetter } from './fake-state.ts';

/** A letter in the list, with all its details. */
type ListedLetter = MadeUpLetter & Static<typeof Letter>;

/** The fields that describe why a letter is dead. */
export const deathOf = (of: { reason: string; error_kind: string; error_message: string }) => ({
  reason: of.reason,
  error_kind: of.error_kind,
  error_message: of.error_message,
  cause_key: causeKey(of.reason, of.error_kind, of.error_message),
});
/** The same fields once it has been redriven. */
export const ALIVE = { reason: null, error_kind: null, error_message: null, cause_key: null };

/** An attempt from the log. */
export const attemptOf = (
  cycle: number,
  attempt: number,
  outcome: 'succeeded' | 'retrying' | 'dead',
  at: string,
  error?: string,
): TimelineAttempt => ({
  cycle,
  attempt,
  record: 'recorded',
  outcome,
  at,
  duration_ms: 3.4,
  info: null,
  error: error === undefined ? null : { kind: 'transient', message: error },
  next_attempt_at: null,
  consumer: 'worker:12',
});

/** A dead letter that died `minutesAgo`. */
export function fakeLetter(of: Partial<ListedLetter> & { minutesAgo?: number; price?: string } = {}): ListedLetter {
  const { minutesAgo = 3, price = '12.50', ...given } = of;
  const id = given.message_id ?? randomUUID();
  const product = given.title === undefined ? 'White mug' : given.title;
  const died = new Date(Date.now() - minutesAgo * 60_000).toISOString();
  const { reason = 'attempts_exhausted', error_kind = 'transient' } = given;
  const { error_message = 'simulated failure: never succeeds' } = given;
  const attempts = reason === 'attempts_exhausted' ? 5 : 1;
  const timeline = Array.from({ length: attempts }, (_, index) =>
    attemptOf(0, index + 1, index + 1 === attempts ? 'dead' : 'retrying', died, error_message),
  );
  const text = JSON.stringify({
    schema_version: 1,
    message_id: id,
    processing: { processing_times: 2 },
    origin: {
      system: given.source ?? 'system_1',
      database_resource: 'system_1',
      schema_resource: 'public',
      table_resource: 'orders',
    },
    order: { id: 149, product, price, created_at: '2026-01-01T09:00:00.000000Z', security_check: true },
  });
  return {
    message_id: id,
    state: 'dead',
    source: 'system_1',
    ...deathOf({ reason, error_kind, error_message }),
    error_stack: `Error: ${error_message}\n    at handle (file:///shop/kinds/order.ts:12:11)`,
    title: product,
    cycle: 0,
    attempt: attempts,
    first_seen_at: died,
    died_at: died,
    kind: 'order',
    type: 'order',
    headers: { traceparent: `00-${id.replaceAll('-', '')}-0000000000000000-01` },
    body: { encoding: 'utf8', text, bytes: Buffer.byteLength(text), cut: false },
    template: order.template?.(id, given.source ?? 'system_1') ?? null,
    history: [],
    log: 'complete',
    timeline,
    ifRedriven: 'dead',
    ...given,
  };
}

/** Makes the history of another program's letter from its sends, and from the attempts in which it died. */
function historyOf({ state, cycle, timeline, sends = [] }: MadeUpLetter) {
  const deaths = timeline.flatMap(({ cycle: of, outcome, at, error }) =>
    outcome === 'dead' && at && error ? { cycle: of, died_at: at, error: error.message } : [],
  );
  return historyOfLetter({ state, cycle }, { deaths, sends }, Date.now());
}

/** 120 dead letters with three causes. */
export const fakeLetters = (): MadeUpLetter[] =>
  Array.from({ length: 120 }, (_, index) => {
    const source = index % 3 === 0 ? 'system_2' : 'system_1';
    const minutesAgo = 1 + index / 2;
    const product = ['White mug', 'Oak desk', 'Linen shirt', 'Trail shoes', 'Olive oil'][index % 5] ?? '';
    if (index % 4 < 2) return fakeLetter({ source, minutesAgo, title: product });
    if (index % 4 === 2)
      return fakeLetter({
        source,
        minutesAgo,
        title: product,
        price: '-1.00',
        reason: 'invalid_message',
        error_kind: 'invalid_message',
        error_message: 'invalid order: price "-1.00" is not a positive number with at most 2 decimals',
      });
    return fakeLetter({
      source,
      minutesAgo,
      title: product,
      reason: 'refused_by_endput',
      error_kind: 'refused_by_endput',
      error_message: `value "${index * 1_000_003}" is out of range for type integer`,
    });
  });

/** Filters letters like the real desk. */
export function listed(letters: readonly MadeUpLetter[], filter: Static<typeof LetterFilter> = {}): ListedLetter[] {
  const { state, source, kind, reason, cause_key, q, title = q, died_from, died_before } = filter;
  return letters
    .filter((letter): letter is ListedLetter => letter.state === 'dead' || letter.state === 'discarded')
    .filter(
      (letter) =>
        (state === undefined || letter.state === state) &&
        (source === undefined || letter.source === source) &&
        (kind === undefined || letter.kind === kind) &&
        (reason === undefined || letter.reason === reason) &&
        (cause_key === undefined || letter.cause_key === cause_key) &&
        (title === undefined || (letter.title ?? '').toLowerCase().includes(title.toLowerCase())) &&
        (died_from === undefined || Date.parse(letter.died_at) >= Date.parse(died_from)) &&
        (died_before === undefined || Date.parse(letter.died_at) < Date.parse(died_before)),
    );
}

/** Groups letters by cause, largest group first. */
export function groupsOf(letters: readonly ListedLetter[]): Static<typeof LetterGroup>[] {
  const made = countBy(letters, ({ cause_key }) => cause_key).flatMap(([cause_key, count]) => {
    const members = letters.filter((letter) => letter.cause_key === cause_key);
    const [first] = members;
    if (first === undefined) return [];
    const died = members.map(({ died_at }) => died_at).sort();
    return {
      cause_key,
      cause: causeOf(first.error_message),
      reason: first.reason,
      error_kind: first.error_kind,
      count,
      first_died_at: died[0] ?? '',
      last_died_at: died.at(-1) ?? '',
      sources: countBy(members, ({ source }) => source).map(([source, of]) => ({ source, count: of })),
      kinds: countBy(members, ({ kind }) => kind).map(([kind, count]) => ({ kind, count })),
      example: { message_id: first.message_id, title: first.title, error_message: first.error_message },
    };
  });
  return made.sort((a, b) => b.count - a.count);
}

/** Counts rows by key, sorted by key. */
export function countBy<Row>(rows: readonly Row[], key: (row: Row) => string): [key: string, count: number][] {
  const counts = new Map<string, number>();
  for (const row of rows) counts.set(key(row), (counts.get(key(row)) ?? 0) + 1);
  return [...counts].sort(([a], [b]) => (a < b ? -1 : 1));
}

/** The routes of a fake desk that read dead letters. */
export function registerMadeUpLetters(app: HttpServer, state: MadeUpDesk): void {
  app.get('/v0/dead-letters/summary', { schema: { response: { 200: LetterSummary } } }, () => {
    const dead = listed(state.letters, { state: 'dead' });
    return {
      as_of: new Date().toISOString(),
      sources: countBy(listed(state.letters), ({ source }) => source).map(([source, count]) => {
        const ofSource = dead.filter((letter) => letter.source === source).length;
        return { source, dead: ofSource, discarded: count - ofSource };
      }),
      kinds: countBy(listed(state.letters), ({ kind }) => kind).map(([kind, count]) => {
        const ofKind = dead.filter((letter) => letter.kind === kind).length;
        return { kind, dead: ofKind, discarded: count - ofKind };
      }),
      reasons: countBy(dead, ({ reason }) => reason).map(([reason, count]) => ({ reason, dead: count })),
      queue: state.copies === undefined ? null : dead.length + state.copies,
    };
  });
  app.get(
    '/v0/dead-letters/groups',
    { schema: { querystring: GroupQuery, response: { 200: LetterGroupPage } } },
    ({ query: { limit, after, ...filter } }) => {
      const { rows, next } = pageAt(groupsOf(listed(state.letters, filter)), after, limit);
      return { groups: rows, next };
    },
  );
  app.get(
    '/v0/dead-letters',
    { schema: { querystring: LetterQuery, response: { 200: LetterPage } } },
    ({ query: { after, limit, order, message_id, ...filter } }) => {
      const found = listed(state.letters, filter)
        .filter((letter) => message_id === undefined || letter.message_id === message_id)
        .sort((a, b) => (order === 'newest' ? 1 : -1) * b.died_at.localeCompare(a.died_at));
      const { rows, next } = pageAt(found, after, limit);
      return { dead_letters: rows, next };
    },
  );

  const params = Type.Object({ id: Type.String() });
  app.get(
    '/v0/messages/:id',
    { schema: { params, response: { 200: Type.Object({ ...MessageDetails.properties, ...JobDetails.properties }) } } },
    ({ params: { id } }): MessageDetails => {
      const letter = state.letters.find(({ message_id }) => message_id === id);
      if (!letter) throw new ApiError(404, 'MESSAGE_UNKNOWN', 'There is no such message.');
      const { state: now, source, kind, title, cycle, attempt, reason, timeline, error_kind, error_message } = letter;
      return {
        ...{ message_id: id, state: now, source, kind, title, reason, timeline, position: { cycle, attempt } },
        ...{ settled_at: letter.died_at, next_attempt_at: null, max_attempts: 5, history: letter.log },
        error: error_kind === null ? null : { kind: error_kind, message: error_message ?? '' },
        job: fakeJob(now === 'deleted' ? 'stored' : now),
        actions: now === 'dead' ? ['redrive', 'discard'] : now === 'discarded' ? ['restore'] : [],
        ...(letter.sends && historyOf(letter)),
      };
    },
  );

  /** The last response for each letter. */
  const told = new Map<string, MadeUpLetter>();
  app.get('/v0/dead-letters/:id', { schema: { params, response: { 200: LetterDetails } } }, ({ params: { id } }) => {
    const letter = state.letters.find(({ message_id }) => message_id === id);
    if (!letter) throw new ApiError(404, 'DEAD_LETTER_UNKNOWN', `There is no dead letter ${id}.`);
    const before = told.get(id);
    if (before && state.tornReads > 0 && before.history.length < letter.history.length) {
      state.tornReads -= 1;
      return { ...before, history: letter.history };
    }
    told.set(id, structuredClone(letter));
    return letter.sends_back ? { ...letter, deaths_and_sends: historyOf(letter).deaths_and_sends } : letter;
  });
}
