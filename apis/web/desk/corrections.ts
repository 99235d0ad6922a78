// The parts of an edit of many letters that a redrive lacks: its rules, and the differences in its dry run.
import Type, { type Static } from 'typebox';
import type { Correction } from '../../../db/destination/dead-letters/corrections.ts';
import { readSelected } from '../../../db/destination/dead-letters/previews.ts';
import type { Selection } from '../../../db/destination/dead-letters/selection.ts';
import type { Selecting } from '../../../db/destination/dead-letters/taken.ts';
import type { Pool } from '../../../db/pool.ts';
import { describeRule, parseStoredRules, readRules, RuleError, type RuleTexts } from '../../../desk/edit/rules.ts';
import type { SearchContext } from '../../../desk/search/current.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import { responseTimeout } from '../../../runtime/response-timeout.ts';
import { invalidRequest } from '../../http/errors.ts';
import { sumOf } from '../by-kind.ts';
import { createTally } from '../dead-letters/tally.ts';
import { plainText } from '../requests.ts';
import { nullable, Uuid } from '../schemas.ts';
import { findMisspelledFields } from './known-fields.ts';

const rulesLike = (description: string) =>
  Type.Optional(Type.Array(Type.String({ minLength: 1, maxLength: 10_000 }), { maxItems: 50, description }));

export const correctionFields = {
  rename: rulesLike('Such as `body.qty=body.quantity`. These rules apply first, then `set`, and then `unset`.'),
  set: rulesLike('Such as `body.currency=CHF`, which keeps the type of the value, or `body.quantity:=2` with JSON.'),
  unset: rulesLike('Such as `header.x-test`.'),
  upload: Type.Optional(
    Uuid('Instead of rules: the `upload` of POST /v0/dead-letters/uploads. Only its changed letters are selected.'),
  ),
};

/** Rejects with an `ApiError` if the rules are invalid, or if no kind would accept them. */
export async function readCorrection(
  asked: RuleTexts & { upload?: string; selection: unknown },
  kinds: Kinds,
): Promise<Correction> {
  const { upload, rename = [], set = [], unset = [] } = asked;
  if (upload !== undefined) {
    if (rename.length + set.length + unset.length > 0) throw invalidRequest('Give either rules or an upload.');
    return { rules: null, upload: upload.toLowerCase(), changes: [] };
  }
  try {
    const rules = readRules({ rename, set, unset });
    const { faultOfRules } = await import('../../../desk/edit/correct.ts');
    const faults = [...kinds.values()].flatMap((kind) => (kind.sendsBack ? [faultOfRules(kind, rules)] : []));
    if (faults.length === 0)
      throw invalidRequest('Only the letters of other programs can be edited by rules. Edit a job by its ID.');
    if (faults.every(Boolean)) throw invalidRequest(`The edit is refused, because ${faults[0]}.`);
    const changes = rules.flatMap((rule) => plainText('A field', describeRule(rule)) ?? []);
    return { rules: Buffer.from(JSON.stringify(rules)), upload: null, changes };
  } catch (error) {
    throw error instanceof RuleError ? invalidRequest(error.message) : error;
  }
}

/** Resolves with a hint for each `set` rule whose field seems misspelled. Skips a field that a `rename` rule creates. */
export function findMisspelledRules(
  { rules: json }: Correction,
  selection: Selection,
  context: SearchContext,
): Promise<string[]> {
  const rules = json ? parseStoredRules(json) : [];
  const newNames = rules.flatMap((rule) => (rule.action === 'rename' ? rule.to : []));
  const fields = rules.flatMap(({ action, field }) => (action === 'set' && !newNames.includes(field) ? field : []));
  return findMisspelledFields(fields, selection, context);
}

const Difference = Type.Object({
  field: Type.String(),
  before: nullable(Type.String(), 'JSON, which may be shortened or masked. Null if the field is missing.'),
  after: nullable(Type.String(), 'Like `before`.'),
});

export const Corrections = Type.Object(
  {
    corrected: Type.Integer({ description: 'How many of the letters would change.' }),
    examples: Type.Array(Type.Object({ message_id: Type.String(), differences: Type.Array(Difference) }), {
      description: 'The differences in a few letters. Those that differ in other fields are preferred.',
    }),
    refusals: Type.Array(Type.Object({ reason: Type.String(), count: Type.Integer() }), {
      description: 'Why letters would stay dead and unchanged. The 20 most frequent reasons.',
    }),
    refused: Type.Integer({ description: 'How many letters would stay so.' }),
    unchecked: Type.Integer({ description: 'How many letters were not tried, because they are too many.' }),
  },
  { description: 'What an edit would change.' },
);
export type Corrections = Static<typeof Corrections>;

/** A dry run tries this many letters of each kind, for this many milliseconds in all. */
const TRIED = { letters: 50_000, time: 5_000 };
/** We choose the examples among the first `among` corrected letters. */
const EXAMPLES = { letters: 5, differences: 20, among: 500 };

type Example = Corrections['examples'][number];

function chooseExamples(examples: readonly Example[]): Example[] {
  const seen = new Set<string>();
  const distinct = examples.filter(({ differences }) => {
    const fields = differences.map(({ field }) => field.replace(/\[\d+\]/g, '')).sort();
    const key = JSON.stringify([...new Set(fields)]);
    return !seen.has(key) && seen.add(key);
  });
  return [...new Set([...distinct, ...examples])].slice(0, EXAMPLES.letters);
}

export async function previewCorrection(
  context: { pool: Pool; kinds: Kinds; signal: AbortSignal },
  command: Selecting & { correction: Correction },
  selected: readonly { kind: string; count: number }[],
): Promise<Corrections> {
  const { correctEach } = await import('../../../desk/edit/bulk.ts');
  const deadline = performance.now() + responseTimeout(TRIED.time);
  const refusals = createTally<{ reason: string }>(({ reason }) => reason);
  const examples: Example[] = [];
  let [corrected, refused] = [0, 0];
  for (const { kind } of selected) {
    const ids = await readSelected(context.pool, command, kind, TRIED.letters);
    const letters = ids.map((messageId) => ({ messageId, kind }));
    for await (const [{ messageId }, result] of correctEach(context, command.correction, letters)) {
      if ('refusal' in result) {
        refused += 1;
        refusals.add({ reason: result.refusal });
      } else {
        corrected += 1;
        if (examples.length < EXAMPLES.among)
          examples.push({ message_id: messageId, differences: result.differences().slice(0, EXAMPLES.differences) });
      }
      if (context.signal.aborted || performance.now() > deadline) break;
    }
  }
  const unchecked = Math.max(0, sumOf(selected, 'count') - corrected - refused);
  return { corrected, examples: chooseExamples(examples), refusals: refusals.top(20), refused, unchecked };
}
