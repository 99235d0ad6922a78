// Previews an operation without changing anything.
import Type, { type Static } from 'typebox';
import {
  type Command,
  type Preview,
  previewCommand,
  readSelected,
} from '../../../db/destination/dead-letters/commands.ts';
import { readMessages, withLargeBody } from '../../../db/destination/messages/messages.ts';
import type { Pool } from '../../../db/pool.ts';
import { parsedOfKept } from '../../../messages/body.ts';
import { causeUnder } from '../../../messages/cause.ts';
import { maskOfMessage } from '../../../messages/content.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { inParts } from '../../../runtime/parts.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { byKind, sumOf } from '../by-kind.ts';
import { webPartsOf } from '../plugin.ts';
import { named, shown } from '../schemas.ts';

export const DryRunAnswer = named('DryRunAnswer', {
  count: Type.Integer({ description: 'Number of selected dead letters.' }),
  sources: Type.Array(Type.Object({ source: Type.String(), count: Type.Integer() })),
  kinds: Type.Array(
    Type.Object({
      kind: Type.String(),
      count: Type.Integer(),
      sends_back: Type.Boolean({
        description: 'True if a redrive sends these messages back to the queues in which they died.',
      }),
    }),
  ),
  causes: Type.Array(Type.Object({ cause_key: Type.String(), cause: Type.String(), count: Type.Integer() }), {
    description: 'The 20 most frequent causes.',
  }),
  refusals: Type.Optional(
    Type.Array(Type.Object({ reason: Type.String(), count: Type.Integer() }), {
      description:
        'Why letters of other programs could not be sent back, and would stay dead. The 20 most frequent reasons.',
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

interface Context {
  kinds: Kinds;
  pool: Pool;
  env: NodeJS.ProcessEnv | undefined;
  logger: Pick<Logger, 'warn'>;
}

/** A dry run checks at most `MAX_CHECKED` dead letters per kind, and stops checking after `CHECK_TIMEOUT` milliseconds. */
const MAX_CHECKED = 50_000;
const CHECK_TIMEOUT = 5_000;
const PAGE_SIZE = 100;

export async function dryRun(command: Command, context: Context, givenUp: AbortSignal): Promise<Answer> {
  const { kinds, pool } = context;
  const { causes, ...counted } = await previewCommand(pool, command, givenUp);
  return {
    ...counted,
    kinds: byKind(counted.kinds, kinds).map(([kind, own]) => ({
      kind,
      count: sumOf(own, 'count'),
      sends_back: kinds.get(kind)?.sendsBack !== undefined,
    })),
    causes: causes.map((cause) => ({ ...shown(cause), cause: causeUnder(cause.causeKey, cause) })),
    ...(command.act === 'redrive' && (await checkLetters(command, counted.kinds, context, givenUp))),
  };
}

async function checkLetters(
  command: Command,
  selected: Preview['kinds'],
  { kinds, pool, env, logger }: Context,
  givenUp: AbortSignal,
): Promise<Pick<Answer, 'refusals' | 'unchecked'>> {
  const parts = await webPartsOf(kinds);
  const deadline = performance.now() + responseTimeout(CHECK_TIMEOUT);
  const counts = new Map<string, number>();
  let unchecked: number | undefined;
  for (const { kind: name, count } of selected) {
    const kind = kinds.get(name);
    const check = kind && env && parts.map((part) => part.checkRedrive?.(kind, env)).find(Boolean);
    if (!check) continue;
    unchecked = (unchecked ?? 0) + count;
    try {
      for await (const letter of withBodies(pool, await readSelected(pool, command, name, MAX_CHECKED))) {
        if (givenUp.aborted || performance.now() > deadline) break;
        const body = letter.body();
        const refusal = await check(body && parsedOfKept(letter.messageId, body));
        const reason = refusal && (maskOfMessage(letter, kinds)?.(refusal) ?? refusal);
        if (reason) counts.set(reason, (counts.get(reason) ?? 0) + 1);
        unchecked -= 1;
      }
    } catch (error) {
      logger.warn({ err: error, kind: name }, 'a dry run could not check whether letters can be sent back');
    }
  }
  if (unchecked === undefined) return {};
  const refusals = [...counts].map(([reason, count]) => ({ reason, count })).sort((a, b) => b.count - a.count);
  return { refusals: refusals.slice(0, 20), unchecked: Math.max(0, unchecked) };
}

async function* withBodies(pool: Pool, messageIds: readonly string[]): AsyncGenerator<KeptMessage> {
  for (const page of inParts(messageIds, PAGE_SIZE))
    for (const letter of (await readMessages(pool, page)).values()) yield await withLargeBody(pool, letter);
}
