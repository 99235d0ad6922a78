// All waiters of a pool or transaction share one polling statement. Unlike LISTEN, that holds no connection and works through any pooler.
import { setTimeout as sleep } from 'node:timers/promises';
import type { MessageOutcome } from '../../../messages/job-state.ts';
import type { Target } from '../../../messages/outcome.ts';
import { bindClient, type QueryValue, type SqlClient } from '../../foreign-client.ts';
import { JOB, type JobRow, JOIN_JOBS, outcomeOf, readJson, requireView, STORED_ID } from './read.ts';

/** The pause between polls is as long as the last one took, within these limits in milliseconds. */
const PAUSE = { shortest: 20, longest: 250 };
/** Bounds the size of an answer, because results can be large. */
const MAX_ROWS = 500;

/** Returns the messages that have ended or whose time is up. Unlike an array, the text hides its length, which would trigger JIT compilation. */
const POLL = `
  with i as materialized (
    select w.id as asked, ${STORED_ID} as id, due as is_due from json_to_recordset($1::text::json) as w (id uuid, alias uuid, due boolean))
  select json_build_object(
    'rows', array(select json_build_array(${JOB}, j.ended_at is not null, i.asked) from (
      select id, asked from i where is_due or (select ended_at is not null from ingestion.jobs where id = i.id limit 1) limit ${MAX_ROWS}) i ${JOIN_JOBS}),
    'uncommitted', array(select asked from i where current_setting('ingestion.calls', true) <> '' and ingestion.is_uncommitted(asked)),
    'snapshot', case when current_setting('transaction_isolation') in ('repeatable read', 'serializable') then now() end)::text`;

interface Poll {
  rows: [row: JobRow, hasEnded: boolean, askedId: string][];
  uncommitted: string[];
  /** When the transaction began, if it keeps its snapshot. Outside a transaction, each poll has another time. */
  snapshot: string | null;
}

const UNCOMMITTED = 'outcome: this transaction has sent the message, so it cannot run yet. Wait after the commit';
const FROZEN =
  'outcome: a repeatable read or serializable transaction would never see the message end. Wait outside the transaction';

interface Waiter {
  id: string;
  alias: string | undefined;
  until: number;
  resolve: (row: JobRow) => void;
  reject: (error: unknown) => void;
}
const waitersByScope = new WeakMap<object, Set<Waiter>>();

/** `wait` is in milliseconds. */
export async function waitForOutcome(
  client: SqlClient,
  { id, alias, kind }: Target,
  wait: number,
): Promise<MessageOutcome> {
  const query = bindClient(client, 'outcome');
  const row = await new Promise<JobRow>((resolve, reject) => {
    const waiter = { id, alias, until: performance.now() + wait, resolve, reject };
    const others = waitersByScope.get(query.scope);
    if (others) others.add(waiter);
    else void keepPolling(query, new Set([waiter]));
  });
  return outcomeOf(row, kind);
}

async function keepPolling(query: QueryValue, waiters: Set<Waiter>): Promise<void> {
  waitersByScope.set(query.scope, waiters);
  try {
    await requireView(query, 'outcome');
    let snapshot: Poll['snapshot'] = null;
    while (waiters.size > 0) {
      const began = performance.now();
      snapshot = await poll(query, waiters, snapshot);
      if (waiters.size > 0) await sleep(Math.min(Math.max(performance.now() - began, PAUSE.shortest), PAUSE.longest));
    }
  } catch (error) {
    for (const { reject } of waiters) reject(error);
  } finally {
    waitersByScope.delete(query.scope);
  }
}

/** Answers and removes the waiters that are done. Resolves with the snapshot. */
async function poll(query: QueryValue, waiters: Set<Waiter>, lastSnapshot: string | null): Promise<string | null> {
  const now = performance.now();
  // A waiter that joins during the statement must not get an answer from before its call.
  const asking = [...waiters];
  const asked: Record<string, Pick<Waiter, 'id' | 'alias'> & { due: boolean }> = {};
  for (const { id, alias, until } of asking) {
    const entry = (asked[id] ??= { id, alias, due: false });
    entry.alias ??= alias;
    entry.due ||= until <= now;
  }
  const { rows, uncommitted, snapshot } = await readJson<Poll>(query, POLL, [JSON.stringify(Object.values(asked))]);
  const byId = new Map(rows.map((found) => [found[2], found]));
  for (const waiter of asking) {
    const [row, hasEnded] = byId.get(waiter.id) ?? [];
    if (uncommitted.includes(waiter.id)) waiter.reject(new Error(UNCOMMITTED));
    else if (row && (hasEnded || waiter.until <= now)) waiter.resolve(row);
    else if (snapshot !== null && snapshot === lastSnapshot && rows.length < MAX_ROWS) waiter.reject(new Error(FROZEN));
    else continue;
    waiters.delete(waiter);
  }
  return snapshot;
}
