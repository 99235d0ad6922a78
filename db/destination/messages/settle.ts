import type { Attempt } from '../../../messages/message.ts';
import { keptTitleOf } from '../../../messages/title.ts';
import { bulkOf, type Columns, columnsVia, mayCopy, needsInsert } from '../../bulk.ts';
import { commitAfter, type Pool, type PoolClient, rowsOf, withClient } from '../../pool.ts';
import { runTogether, type Statement } from '../../together.ts';
import { createSinks, type Sinks } from '../sinks/sinks.ts';
import { followAliases } from '../waits/aliases.ts';
import { registerWaits } from '../waits/waits.ts';
import { copyBodies, dropBodies, keepBodies, keepProgress, replaceBodies } from './bodies.ts';
import { eraseDeletedRows, isFollowedDeletion } from '../erasure/history.ts';
import { byMessageId, change, copied, ID, REVISED, setList } from './change.ts';
import { ARRIVED, ERROR } from './columns.ts';
import { failureLineOf, withFailure } from './failures.ts';
import { acceptFollowUps } from './follow-ups.ts';
import { keepContents } from './kept.ts';
import { keepForRepeats } from './repeats.ts';
import type { PlanOptions } from '../sinks/sink.ts';
import { noteSuccessors } from './stale-rows.ts';
import { freeKey } from './transitions.ts';

type SettleOptions = PlanOptions & { sinks: Sinks };

/**
 * Settles attempts for distinct messages in one transaction. Resolves with the attempts that took effect, omitting any that lost a race
 * with another process. On rejection, nothing was settled, unless the connection dropped during the commit.
 */
export async function settle(
  pool: Pool,
  attempts: readonly Attempt[],
  options: SettleOptions = { kinds: new Map(), sinks: createSinks() },
): Promise<Attempt[]> {
  const [only] = attempts;
  if (attempts.length === 1 && only && onlyChangesState(only, options.sinks)) {
    const [moved] = await withClient(pool, (client) => runTogether(client, [updateMessages(attempts, Date.now())]));
    return moved === 1 ? [only] : [];
  }
  const settleBy = (way: Way) => {
    const began = Date.now();
    return withClient(pool, (client, keep) =>
      commitAfter(client, () => write(client, attempts, { ...options, way, began }), keep),
    );
  };
  if (!mayCopy(pool)) return settleBy('insert');
  try {
    return await settleBy('copy');
  } catch (error) {
    if (!needsInsert(pool, error)) throw error;
    // Fall back to INSERT. Another process may have inserted one of the messages, or a copied row may already exist.
    return settleBy('insert');
  }
}

/** Like `settle`, but inside a caller-managed transaction. There must be no open savepoint. */
export const settleInTransaction = (
  client: PoolClient,
  attempts: readonly Attempt[],
  sinks: Sinks,
): Promise<Attempt[]> =>
  write(client, attempts, { kinds: new Map(), sinks, way: 'insert', began: Date.now(), hasBegun: true });

/** How new messages are written. COPY is faster, but fails with a unique violation if any message already exists. */
type Way = 'copy' | 'insert';

/**
 * Begins a transaction, writes the outcomes, and resolves with the attempts that took effect. `began` is a timestamp taken just before the
 * call. Statements are pipelined where possible, because PostgreSQL would otherwise sit idle until the consumer reads each response.
 */
async function write(
  client: PoolClient,
  given: readonly Attempt[],
  options: SettleOptions & { way: Way; began: number; hasBegun?: true },
): Promise<Attempt[]> {
  const { way, began, sinks } = options;
  const sorted = given.toSorted((a, b) => byMessageId(a.message, b.message));
  // To avoid deadlocks, every process writes new messages first.
  const first = sorted.filter(isFirst);
  const newer = sorted.filter(isNewer);
  const others = sorted.filter(({ message }) => message.state !== 'new');
  const attempts = [...first, ...newer, ...others];
  const unfinished = unfinishedOf(first);
  // COPY cannot compute due times, so fetch the database time first. This costs an extra round trip.
  const now = unfinished.length > 0 ? await beginWithTime(client, options.hasBegun) : undefined;
  const moves: Statement[] = [];
  if (first.length > 0) {
    const rows = newRowsOf(now ?? NaN, began);
    moves.push(way === 'copy' ? rows.copy('ingestion.messages', first) : insertMessages(rows, first));
  }
  if (newer.length > 0) moves.push(replaceMessages(newer, began));
  if (others.length > 0) moves.push(updateMessages(others, began));
  const bodies = way === 'copy' && unfinished.length > 0 ? [copyBodies(unfinished)] : [];
  const plan = sinks.plan(given, { ...options, mayCopy: way === 'copy' });
  const begin = now === undefined && !options.hasBegun ? [{ text: 'begin' }] : [];
  const counts = (await runTogether(client, [...begin, ...moves, ...plan.checks, ...bodies])).slice(begin.length);

  const moved = counts.splice(0, moves.length).reduce((sum, count) => sum + count, 0);
  const settled = moved === attempts.length ? attempts : await findMoved(client, attempts);
  if (way === 'insert') await keepBodies(client, unfinishedOf(settled.filter(isFirst)));
  if (newer.length > 0) await followWithBodies(client, settled.filter(isNewer));
  await keepProgress(client, settled);
  await keepForRepeats(client, settled);
  await keepContents(client, settled);
  await noteSuccessors(client, settled);
  if (settled === attempts) await plan.write(client, counts);
  else {
    const kept = new Set(settled);
    const rest = given.filter((attempt) => kept.has(attempt));
    await sinks.plan(rest, options).write(client, []);
  }
  await change(client, freeKey, settled.filter(endsUnique).map(messageOf));
  await registerWaits(client, settled);
  await acceptFollowUps(client, settled);
  await followAliases(client, settled);
  return settled;
}

const messageOf = ({ message }: Attempt) => message;
const isNewer = ({ message }: Attempt) => message.replaces !== undefined;
const endsUnique = ({ message: { content }, outcome }: Attempt) =>
  outcome.state !== 'waiting' && content !== undefined && 'message' in content && content.timing?.debounce?.unique;

/** Whether `write` would only update the message's row. A single such attempt, the usual job, needs no second round trip to commit. */
function onlyChangesState(attempt: Attempt, sinks: Sinks): boolean {
  const { message, outcome } = attempt;
  if (message.state !== 'waiting' || message.version || outcome.state !== 'stored') return false;
  const writesMore = outcome.keepsData ?? outcome.keptResult ?? outcome.followUps ?? sinks.statementOf(attempt);
  return writesMore === undefined && !endsUnique(attempt);
}
const isFirst = (attempt: Attempt) => attempt.message.state === 'new' && !isNewer(attempt);

/**
 * Updates the stored bodies after newer versions of source rows are settled. If a message is now waiting or dead, saves its new body.
 * Otherwise, deletes its old body. If a row's deletion was applied to the destination, also erases the row's earlier versions.
 */
async function followWithBodies(client: PoolClient, newer: readonly Attempt[]): Promise<void> {
  const hadBody = ({ message: { replaces } }: Attempt) => (replaces?.largeBytes ?? replaces?.body()) !== undefined;
  const outdated = newer.filter((attempt) => !isUnfinished(attempt) && hadBody(attempt));
  await dropBodies(client, outdated.map(messageOf));
  await replaceBodies(client, unfinishedOf(newer));
  await eraseDeletedRows(
    client,
    newer.flatMap(({ message }) => (message.replaces && isFollowedDeletion(message) ? message.replaces : [])),
  );
}

async function beginWithTime(client: PoolClient, hasBegun = false): Promise<number> {
  const results = await client.query<{ now: Date }>(`${hasBegun ? '' : 'begin; '}select now()`);
  return Number([results].flat().at(-1)?.rows[0]?.now);
}

const MESSAGE = columnsVia(messageOf, { ...ID, ...ARRIVED });
const OUTCOME: Columns<Attempt> = {
  state: ['text', ({ outcome }) => outcome.state],
  ...columnsVia(({ outcome }: Attempt) => outcome, ERROR),
  title: ['text', ({ message, outcome }) => (outcome.state === 'dead' ? outcome.title : keptTitleOf(message))],
  failures: ['text', failureLineOf],
};
const FIRST_ATTEMPT: Columns<Attempt> = { ...MESSAGE, ...OUTCOME, attempt: ['int4', () => 1] };

/** We subtract the time since an attempt ended from its retry delay. A gap of this many ms or more may be a clock jump, so it is not subtracted. */
const MAX_ELAPSED = 500;

/** Returns the ms from the transaction's start until the next attempt. To match the ticket, the delay counts from the last attempt's end. */
function dueIn({ outcome, endedAt }: Attempt, began: number): number | undefined {
  if (outcome.state !== 'waiting') return undefined;
  const delay = Math.round(outcome.delay);
  const elapsed = began - endedAt.getTime();
  return elapsed > 0 && elapsed < Math.min(delay, MAX_ELAPSED) ? delay - elapsed : delay;
}

/** Builds the bulk encoder for new messages. `now` is the database time, needed only for waiting and dead messages. */
function newRowsOf(now: number, began: number) {
  return bulkOf<Attempt>({
    ...FIRST_ATTEMPT,
    due_at: [
      'timestamptz',
      (attempt) => {
        const delay = dueIn(attempt, began);
        return delay === undefined ? undefined : now + delay;
      },
    ],
    died_at: ['timestamptz', ({ outcome }) => (outcome.state === 'dead' ? now : undefined)],
  });
}

const isUnfinished = ({ outcome }: Attempt) => outcome.state === 'waiting' || outcome.state === 'dead';
/** Returns the messages whose bodies must be saved, because their next delivery is a ticket with no payload. */
const unfinishedOf = (attempts: readonly Attempt[]) => attempts.filter(isUnfinished).map(messageOf);

const insertMessages = (rows: ReturnType<typeof newRowsOf>, attempts: readonly Attempt[]): Statement => ({
  name: 'insert_messages',
  text: `
      insert into ingestion.messages as m (${rows.names}) select * from ${rows.unnest()}
      on conflict (message_id) do update
         set state = excluded.state, attempt = 1, deaths = 0, revision = m.revision + 1, changed_at = now(),
             due_at = excluded.due_at, died_at = excluded.died_at, reason = excluded.reason, error_kind = excluded.error_kind,
             error_message = excluded.error_message, error_stack = excluded.error_stack, cause_key = excluded.cause_key,
             title = coalesce(excluded.title, m.title), failures = excluded.failures
       where m.state = 'waiting' and m.cycle = 0 and m.attempt = 0 and m.version is not distinct from excluded.version
         and m.content is not distinct from excluded.content`,
  values: rows.values(attempts),
});

const POSITION: Columns<Attempt> = {
  message_id: ['uuid', ({ message }) => message.messageId],
  // Passed as a column because a constant could make the planner scan all waiting messages.
  was: ['text', () => 'waiting'],
  cycle: ['int4', ({ message }) => message.cycle],
  attempt: ['int4', ({ message }) => message.attempt],
};

/** The SET list that applies an outcome to `messages m`. The input row, aliased `i`, must have the columns from `outcomeSince`. */
const TAKES_OUTCOME = `state = i.state, deaths = 0, ${setList({ ...REVISED, ...copied(ERROR) })},
             due_at = now() + i.delay * interval '1 ms', died_at = case when i.state = 'dead' then now() end,
             title = case when i.state <> 'deleted' then coalesce(i.title, m.title) end,
             failures = case when i.state in ('waiting', 'dead') then ${withFailure('i.failures')} end`;
const outcomeSince = (began: number): Columns<Attempt> => ({
  delay: ['int8', (attempt) => dueIn(attempt, began)],
  ...OUTCOME,
});

function updateMessages(attempts: readonly Attempt[], began: number): Statement {
  const rows = bulkOf<Attempt>({ ...POSITION, ...outcomeSince(began) });
  const isSingle = attempts.length === 1;
  return {
    name: isSingle ? 'update_message' : 'update_messages',
    text: `
      update ingestion.messages m set attempt = m.attempt + 1, ${TAKES_OUTCOME}
        from ${isSingle ? rows.single() : `(select * from ${rows.unnest()} order by message_id) i`}
       where m.message_id = i.message_id and m.state = i.was and m.cycle = i.cycle and m.attempt = i.attempt`,
    values: rows.values(attempts),
  };
}

const REPLACED: Columns<Attempt> = {
  ...MESSAGE,
  was: ['text', ({ message }) => message.replaces?.state],
  cycle: ['int4', ({ message }) => message.replaces?.cycle],
  known: ['int8', ({ message }) => message.replaces?.version?.number ?? 0],
};

/** Overwrites each message's successfully processed older version with the newer version's first attempt. */
function replaceMessages(attempts: readonly Attempt[], began: number): Statement {
  const rows = bulkOf<Attempt>({ ...REPLACED, ...outcomeSince(began) });
  return {
    name: 'replace_messages',
    text: `
      update ingestion.messages m set ${setList(copied(ARRIVED))}, cycle = m.cycle + 1, attempt = 1, follows_failure = null, ${TAKES_OUTCOME}
        from ${rows.unnest()}
       where m.message_id = i.message_id and m.state = i.was and m.cycle = i.cycle and coalesce(m.version, 0) = i.known`,
    values: rows.values(attempts),
  };
}

/** Finds the attempts that this transaction settled. The statements that settle them return no IDs, because it is rare for any to be skipped. */
async function findMoved(client: PoolClient, attempts: readonly Attempt[]): Promise<Attempt[]> {
  const moved = await rowsOf<{ message_id: string }>(
    client,
    // Find the rows written by this transaction. `xmin` alone is not enough, because transaction IDs wrap around.
    `select message_id from ingestion.messages
      where message_id = any ($1::uuid[]) and xmin = pg_current_xact_id()::xid and changed_at = now()`,
    [attempts.map(({ message }) => message.messageId)],
  );
  const ids = new Set(moved.map((row) => row.message_id));
  return attempts.filter(({ message }) => ids.has(message.messageId));
}
