// Corrects the letters of an operation, or of its dry run.
import { type Correction, readUploaded } from '../../db/destination/dead-letters/corrections.ts';
import type { Pool, PoolClient } from '../../db/pool.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { createPacer } from '../../runtime/pacer.ts';
import { showingOf } from '../fields/mask.ts';
import type { StoredLetter } from '../letter.ts';
import { saveEdits } from '../store/edits.ts';
import { writeFields } from '../store/fields.ts';
import { BATCH, readLetters } from '../store/letters.ts';
import { type Corrected, correctLetter } from './correct.ts';
import { parseStoredRules, type Rule } from './rules.ts';

interface Context {
  pool: Pool;
  kinds: Kinds;
}

interface OfKind {
  messageId: string;
  kind: string;
}

/** What a line of an upload asks for. */
export type Uploaded = { rules: Rule[] } | { refusal: string };

const GONE = { refusal: 'its content has been deleted' };

/** Yields each letter with its correction, in the given order. It stores nothing. */
export async function* correctEach<Some extends OfKind>(
  { pool, kinds }: Context,
  { rules, upload }: Correction,
  letters: readonly Some[],
): AsyncGenerator<[Some, Corrected]> {
  const forAll = rules && { rules: parseStoredRules(rules) };
  const pace = createPacer();
  const ids = letters.map(({ messageId }) => messageId);
  let next = 0;
  for await (const batch of readLetters(pool, ids)) {
    const stored = new Map(batch.map((letter) => [letter.messageId, letter]));
    const uploaded = upload === null ? undefined : await readUploaded(pool, upload, [...stored.keys()]);

    function correct({ messageId, kind: name }: Some): Corrected {
      const [letter, kind, own] = [stored.get(messageId), kinds.get(name), uploaded?.get(messageId)];
      const asked = forAll ?? (own && (JSON.parse(own.toString()) as Uploaded));
      if (!letter || !asked) return GONE;
      if (!kind) return { refusal: 'the config of the web process lacks its kind' };
      return 'refusal' in asked ? asked : correctLetter(kind, letter, asked.rules);
    }
    const end = ids.indexOf(batch.at(-1)?.messageId ?? '', next) + 1;
    for (const letter of letters.slice(next, end)) {
      await pace();
      yield [letter, correct(letter)];
    }
    next = end;
  }
  for (const letter of letters.slice(next)) yield [letter, GONE];
}

export type CorrectedLetter<Some> = Some & { corrected?: StoredLetter; refusal?: string };

/** A step holds the corrected bodies in memory, and writes them in one statement. */
const STEP_BYTES = 2 * BATCH.bytes;

/** Corrects the first letters, until `wanted` of them are corrected. Refused letters don't count, so they hold up neither a canary nor a rate. */
export async function correctStep<Some extends OfKind>(
  context: Context,
  correction: Correction,
  letters: readonly Some[],
  wanted: number,
): Promise<CorrectedLetter<Some>[]> {
  const step: CorrectedLetter<Some>[] = [];
  let [count, bytes] = [0, 0];
  for await (const [letter, result] of correctEach(context, correction, letters)) {
    if ('refusal' in result) {
      step.push({ ...letter, refusal: result.refusal });
      continue;
    }
    step.push({ ...letter, corrected: result.letter });
    count += 1;
    bytes += result.letter.body.length;
    if (count >= wanted || bytes >= STEP_BYTES) break;
  }
  return step;
}

/** Replaces the content of the letters. Call it in the transaction that has redriven them. */
export async function saveStep(
  client: PoolClient,
  kinds: Kinds,
  operationId: string,
  letters: readonly CorrectedLetter<OfKind>[],
): Promise<void> {
  for (const name of new Set(letters.map(({ kind }) => kind))) {
    const own = letters.flatMap(({ kind, corrected }) => (kind === name && corrected ? corrected : []));
    await saveEdits(
      client,
      operationId,
      own.map((letter) => ({ letter })),
    );
    await writeFields(client, showingOf(kinds, name), own);
  }
}
