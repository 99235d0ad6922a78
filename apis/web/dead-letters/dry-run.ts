// Previews an operation without changing any letter.
import Type, { type Static } from 'typebox';
import type { Command } from '../../../db/destination/dead-letters/commands.ts';
import { countUnknownAmong, hasIdAmong } from '../../../db/destination/dead-letters/fates.ts';
import { isSentAgain } from '../../../db/destination/dead-letters/operations.ts';
import { type Preview, previewCommand, readSelected } from '../../../db/destination/dead-letters/previews.ts';
import { readLosses } from '../../../db/destination/recovery/losses.ts';
import type { Pool } from '../../../db/pool.ts';
import type { StoredLetter } from '../../../desk/letter.ts';
import { readLetters } from '../../../desk/store/letters.ts';
import { causeOf } from '../../../messages/cause.ts';
import { isForeign, type Kinds } from '../../../messages/message-kind.ts';
import { shownName } from '../../../messages/virtual-hosts.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { byKind, sumOf } from '../by-kind.ts';
import { named, shown } from '../schemas.ts';
import { Hint, Unread } from './filter.ts';
import { checkersIn } from '../desk/checkers.ts';
import { Candidates, Caveat, type Forecast, forecastOf, Target } from '../desk/forecast.ts';
import { type Operator, requireTarget } from '../desk/redirect.ts';
import { Corrections, findMisspelledRules, previewCorrection } from '../desk/corrections.ts';
import { RetryingLeftOut, UnknownFates } from './selection.ts';
import { createTally } from './tally.ts';

export const DryRunAnswer = named('DryRunAnswer', {
  count: Type.Integer({ description: 'Number of selected letters.' }),
  retrying: Type.Optional(Type.Integer({ description: 'How many of them are retrying. Missing if 0.' })),
  preview: Type.String({
    description:
      'Add this to `selection`, so that the operation takes only the letters that were counted. It lasts for a day.',
  }),
  unread: Unread,
  unknown_fates: UnknownFates,
  retrying_left_out: RetryingLeftOut,
  hint: Hint,
  corrections: Type.Optional(Corrections),
  sources: Type.Array(Type.Object({ source: Type.String(), count: Type.Integer() })),
  kinds: Type.Array(
    Type.Object({
      kind: Type.String(),
      count: Type.Integer(),
      sends_back: Type.Boolean({ description: "True if a redrive sends these messages to another program's queues." }),
    }),
  ),
  causes: Type.Array(Type.Object({ cause_key: Type.String(), cause: Type.String(), count: Type.Integer() }), {
    description: 'The 20 most frequent causes.',
  }),
  targets: Type.Optional(
    Type.Array(Type.Object({ ...Target, count: Type.Integer() }), {
      description: "The target queues of other programs' letters, the most frequent first.",
    }),
  ),
  hazards: Type.Optional(
    Type.Array(Type.Object({ ...Caveat, count: Type.Integer() }), {
      description:
        'Reasons why those letters would wait or change, and checks that could not run. The 20 most frequent.',
    }),
  ),
  refusals: Type.Optional(
    Type.Array(Type.Object({ reason: Type.String(), candidates: Type.Optional(Candidates), count: Type.Integer() }), {
      description:
        'Why letters of other programs could not be sent back, and would stay dead. The 20 most frequent reasons.',
    }),
  ),
  queues: Type.Optional(
    Type.Array(Type.String(), {
      description:
        'The queues that `to` can name for these letters. Missing if we cannot list them, as without the management API.',
    }),
  ),
  unchecked: Type.Optional(
    Type.Integer({
      description:
        'Number of such letters that were not checked, because they are too many or their broker is unavailable.',
    }),
  ),
});

type Answer = Static<typeof DryRunAnswer>;

interface Context extends Operator {
  kinds: Kinds;
  pool: Pool;
  env: NodeJS.ProcessEnv | undefined;
  logger: Pick<Logger, 'warn'>;
}

/** A dry run checks at most `MAX_CHECKED` dead letters per kind, and stops checking after `CHECK_TIMEOUT` milliseconds, not counting the first letter. */
const MAX_CHECKED = 50_000;
const CHECK_TIMEOUT = 5_000;

const MAY_BE_PROCESSED = {
  verdict: 'go on',
  text: 'its fate is unknown, so its service may have processed it already. Check such letters first, and discard those that it has processed',
} as const;

const MAY_BE_SENT = {
  verdict: 'go on',
  text: 'the database has gone back in time, so we may have sent it since. Check at its service first, and see docs/recovery.md',
} as const;

export async function dryRun(command: Command, context: Context, givenUp: AbortSignal): Promise<Answer> {
  const { kinds, pool } = context;
  const { id, causes, retrying, ...counted } = await previewCommand(pool, command, givenUp);
  if (command.to) await requireTarget(command.to, counted.kinds, context);
  const selection = { scope: command.selection.scope, counted: { by: 'preview', id, listed: counted.count } } as const;
  const { correction } = command;
  const corrections =
    correction &&
    (await previewCorrection({ pool, kinds, signal: givenUp }, { ...command, selection, correction }, counted.kinds));
  const hints = correction ? await findMisspelledRules(correction, selection, { pool, kinds, signal: givenUp }) : [];
  return {
    ...counted,
    ...(hints.length > 0 && { hint: hints.join(' ') }),
    ...(retrying > 0 && { retrying }),
    ...(corrections && { corrections }),
    preview: id,
    kinds: byKind(counted.kinds, kinds).map(([kind, own]) => ({
      kind,
      count: sumOf(own, 'count'),
      sends_back: isForeign(kinds, kind),
    })),
    causes: causes.map((cause) => ({ ...shown(cause), cause: causeOf(cause.errorMessage) })),
    ...(isSentAgain(command.act) && (await checkLetters({ ...command, selection }, counted.kinds, context, givenUp))),
  };
}

async function checkLetters(
  command: Command,
  selected: Preview['kinds'],
  { kinds, pool, env, logger, access }: Context,
  givenUp: AbortSignal,
): Promise<Pick<Answer, 'targets' | 'hazards' | 'refusals' | 'queues' | 'unchecked'>> {
  const checkerOf = checkersIn(kinds, env);
  const own = selected.filter(({ kind }) => env && isForeign(kinds, kind));
  if (own.length === 0) return {};
  const options = { isCanary: command.maxDeadShare !== null, to: command.to ?? undefined };
  const targets = createTally<{ queue: string; consumers: number | null }>(({ queue }) => queue);
  const hazards = createTally<NonNullable<Forecast['hazards']>[number]>(({ text }) => text);
  const refusals = createTally<{ reason: string; candidates?: string[] }>((refusal) => JSON.stringify(refusal));
  const choices: string[][] = [];
  let unchecked = sumOf(own, 'count');
  let deadline: number | undefined;
  if ((await readLosses(pool)).some(({ server }) => server === 'destination')) hazards.add(MAY_BE_SENT, unchecked);
  for (const { kind: name } of own) {
    try {
      const [kind, checker] = [kinds.get(name), await checkerOf(name)];
      if (!kind || !checker) continue;
      choices.push((await checker.targets()).filter((queue) => access.has(shownName(queue, kind))));
      const ids = await readSelected(pool, command, name, MAX_CHECKED);
      const unknown = await countUnknownAmong(pool, hasIdAmong(ids));
      if (unknown > 0) hazards.add(MAY_BE_PROCESSED, unknown);
      for await (const letter of eachLetter(pool, ids)) {
        if (givenUp.aborted || performance.now() > (deadline ?? Infinity)) break;
        const outlook = await checker.check(letter, options);
        const { queue, consumers = null, refusal, candidates, ...found } = forecastOf(kind, letter, outlook, access);
        deadline ??= performance.now() + responseTimeout(CHECK_TIMEOUT);
        if (queue !== undefined) targets.add({ queue, consumers });
        if (refusal !== undefined) refusals.add({ reason: refusal, ...(candidates && { candidates }) });
        for (const hazard of found.hazards ?? []) hazards.add(hazard);
        unchecked -= 1;
      }
    } catch (error) {
      deadline ??= performance.now() + responseTimeout(CHECK_TIMEOUT);
      logger.warn({ err: error, kind: name }, 'a dry run could not check whether letters can be sent back');
    }
  }
  const frequent = { targets: targets.top(Infinity), hazards: hazards.top(20), refusals: refusals.top(20) };
  const queues = commonTo(choices);
  return { ...frequent, ...(queues.length > 0 && { queues }), unchecked: Math.max(0, unchecked) };
}

function commonTo([first = [], ...others]: readonly string[][]): string[] {
  const sets = others.map((list) => new Set(list));
  return first.filter((item) => sets.every((set) => set.has(item)));
}

async function* eachLetter(pool: Pool, messageIds: readonly string[]): AsyncGenerator<StoredLetter> {
  for await (const batch of readLetters(pool, messageIds)) yield* batch;
}
