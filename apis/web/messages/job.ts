// The public state of a message, the actions that it allows, and its data and result.
import Type, { type Static } from 'typebox';
import { MAX_SHOWN_BYTES } from '../../../db/destination/dead-letters/dead-letters.ts';
import type { Found } from '../../../db/destination/messages/found.ts';
import { readKept } from '../../../db/destination/messages/kept.ts';
import type { Pool } from '../../../db/pool.ts';
import { parsedOfKept } from '../../../messages/body.ts';
import { showingOf } from '../../../desk/fields/mask.ts';
import { viewOfLetter } from '../../../desk/fields/view.ts';
import { readLetter } from '../../../desk/store/letters.ts';
import { jsonTextOf, type View, viewOf } from '../../../messages/fields/view.ts';
import { HIDDEN } from '../../../messages/hide.ts';
import { JOB_STATES } from '../../../messages/job-state.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { hashOfRules, maskStoredResult } from '../../../messages/result.ts';
import { keptTimesOf } from '../../../messages/retention.ts';
import { named, nullable, Time } from '../schemas.ts';
import { readWholeBody, shownBytes, sizedOf } from './content.ts';

export const PublicState = Type.Enum([...JOB_STATES], { description: 'The state in view `ingestion.jobs`.' });

export const Job = named('Job', {
  state: PublicState,
  attempt: Type.Integer({ description: 'The running attempt, or else the last finished one.' }),
  progress: nullable(
    Type.Number(),
    'From 0 to 1. What a running job reports, or the share of awaited messages that have ended.',
  ),
  due_at: nullable(Time('When its next attempt is due, or the deadline of its wait'), 'Null once it has ended.'),
  started_at: nullable(Time('When its handler started'), 'Null unless it is running.'),
  ended_at: nullable(Time('When it ended'), 'Null until then.'),
  error: nullable(Type.String(), 'The last error, unless it has succeeded.'),
});
export type Job = Static<typeof Job>;

export const jobOf = ({ jobState, jobAttempt, progress, dueAt, startedAt, endedAt, error }: Found): Job => ({
  state: jobState,
  attempt: jobAttempt,
  progress,
  due_at: dueAt?.toISOString() ?? null,
  started_at: startedAt?.toISOString() ?? null,
  ended_at: endedAt?.toISOString() ?? null,
  error,
});

const JobContent = named('JobContent', {
  text: nullable(Type.String(), 'JSON with exact numbers and without hidden values. Null if it is missing.'),
  cut: Type.Boolean({ description: 'True if `text` has only the first mebibyte.' }),
  missing: nullable(
    Type.Enum(['not_kept', 'expired', 'erased', 'too_large', 'unwritable', 'not_yet', 'binary']),
    'Why there is no text.',
  ),
});
export type JobContent = Static<typeof JobContent>;

const Action = Type.Enum(['cancel', 'run', 'redrive', 'discard', 'restore']);

export const JobDetails = Type.Object({
  job: Type.Optional(Job),
  actions: Type.Optional(Type.Array(Action, { description: 'What its state allows an operator to do.' })),
  data: Type.Optional(JobContent),
  result: Type.Optional(JobContent),
});

/** Outside the scheduler, the SQL commands refuse a message that is due within this many milliseconds, because its ticket may start it. */
const TICKET_MARGIN = 5_000;

export function actionsOf(message: KeptMessage | undefined, found: Found | undefined): Static<typeof Action>[] {
  if (message?.state === 'dead') return ['redrive', 'discard'];
  if (message?.state === 'discarded') return ['canceled', 'erased'].includes(message.reason) ? [] : ['restore'];
  if (message?.state !== 'waiting') return [];
  const cancel = message.version ? [] : (['cancel'] as const);
  if (found?.jobState === 'running') return message.placement ? [...cancel] : [];
  const dueIn = message.dueAt.getTime() - Date.now();
  if (!message.placement && !message.isLetter && dueIn < TICKET_MARGIN) return [];
  return dueIn > 0 ? [...cancel, 'run'] : [...cancel];
}

const missing = (why: JobContent['missing']): JobContent => ({ text: null, cut: false, missing: why });

function present(json: string): JobContent {
  const { text, cut } = shownBytes(Buffer.from(json), MAX_SHOWN_BYTES);
  return { text, cut, missing: null };
}

/** A text without fields becomes a JSON string. */
function dataOf({ body }: View): JobContent {
  if (body.format === 'json') return present(jsonTextOf(body.json));
  if (body.format === 'binary' || body.format === 'too_large') return missing(body.format);
  return present(JSON.stringify('text' in body ? body.text : HIDDEN));
}

/** The caller must require a viewer's login. */
export async function readJobContents(
  pool: Pool,
  kinds: Kinds,
  message: KeptMessage | undefined,
): Promise<Record<'data' | 'result', JobContent>> {
  const neither = (why: JobContent['missing']) => ({ data: missing(why), result: missing(why) });
  if (!message) return neither('not_yet');
  if (message.isErased) return neither('erased');
  if (message.state === 'deleted') return neither('not_kept');
  const letter = !message.body() && (await readLetter(pool, message.messageId));
  if (letter) {
    const data = dataOf(viewOfLetter(showingOf(kinds, message.kind), letter));
    return { data, result: missing(message.state === 'stored' ? 'not_kept' : 'not_yet') };
  }
  const sized = sizedOf(message);
  const body = await readWholeBody(pool, sized);
  const data = () =>
    body ? dataOf(viewOf(kinds, message, body)) : missing(sized.size === null ? 'not_kept' : 'too_large');
  if (message.state !== 'stored') return { data: data(), result: missing('not_yet') };

  const kind = kinds.get(message.kind);
  const gone = (part: 'data' | 'result') => {
    const time = kind ? keptTimesOf(kinds, kind)[part] : 0;
    return missing(time > 0 && message.settledAt.getTime() + time <= Date.now() ? 'expired' : 'not_kept');
  };
  const { hasData, result } = await readKept(pool, message);
  const { json, notKept } =
    result?.json && kind?.hide && result.hidden !== hashOfRules(kind)
      ? maskStoredResult(result.json, kind.hide, body && parsedOfKept(message.messageId, body), message.progress)
      : { ...result };
  return {
    data: hasData ? data() : gone('data'),
    result: !result ? gone('result') : notKept ? missing(notKept) : present(json ?? 'null'),
  };
}
