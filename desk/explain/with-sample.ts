// Finds the conditions that distinguish dead letters from a sample of the queue's traffic.
import { type Fields, isOfBody, valuesOf } from '../../messages/fields/fields.ts';
import { numberOf, type Where, writeWhere } from '../../messages/fields/where.ts';
import { costOf, IDENTIFIER, LOG_CHANCE_PER_COST, mostCommonFields } from './candidates.ts';
import { burstsOf, type Column, columnOf, maskOf } from './columns.ts';
import { type Contrast, createContrast, type Likeness, oddsRatioOf, surpriseOf } from './contrast.ts';
import { MAX_GROUPS, MIN_GROUP } from './evidence.ts';
import { proposalsOn } from './proposals.ts';

/** About the highest probability that one search reports a coincidence as a cause. */
const RISK = 0.01;
/** Messages with a cause must fail this many times more often than those without any. Drift alone rarely does that. */
const CONTRAST = 12;
/** A cause must occur in this many bursts of dead letters. */
const LEAST_BURSTS = 3;
/** A cause must spare this much of the sample. Otherwise, a few unusual messages in it would make the usual ones look like a cause. */
const SPARED = { share: 0.06, shareOfContent: 0.15, observations: 4, gaps: 4 };
/** Together, the groups must have this share of the letters. A smaller excess is as likely to be an episode in the traffic. */
const LEAST_EXPLAINED = 0.15;
/** We try to narrow this many of the best conditions, up to this many conditions in a group. */
const NARROWED = { bases: 3, conditions: 3 };
/** A steady field hardly changes within a burst. Amounts and texts depend on who orders. A label, such as a routing key, may not. */
const LIKENESS = {
  steady: { assumed: 1, least: 0.25 },
  content: { assumed: 0.25, least: 0.25 },
  label: { assumed: 0.25, least: 0.05 },
};
/** RabbitMQ adds these when a message dies or is redelivered, so live traffic lacks them. */
const OF_DEATH = /^header\.x-((first-|last-)?death|(delivery|acquired)-count)/;

/** A condition, or a set of values of one field. */
interface Term {
  anyOf: Where[];
  column: Column;
  mask: Uint8Array;
  /** The surprise that this term needs, given how many others we could have tried. */
  needed: number;
}

interface Cause {
  terms: Term[];
  mask: Uint8Array;
  score: number;
}

function both(a: Uint8Array, b: Uint8Array): Uint8Array {
  const mask = new Uint8Array(a.length);
  for (let n = 0; n < mask.length; n += 1) mask[n] = (a[n] ?? 0) & (b[n] ?? 0);
  return mask;
}

const either = (a: Uint8Array, b: Uint8Array): Uint8Array => a.map((bit, n) => bit | (b[n] ?? 0));
const byScore = (a: Cause, b: Cause): number => b.score - a.score;

function likenessOf(terms: readonly Term[]): Likeness {
  if (terms.some(({ column }) => column.isSteady)) return LIKENESS.steady;
  const isOfContent = ({ field, operator, value }: Where) =>
    isOfBody(field) && (!['=', '!=', ':'].includes(operator) || numberOf(value) !== undefined);
  return terms.some(({ anyOf }) => anyOf.some(isOfContent)) ? LIKENESS.content : LIKENESS.label;
}

function createSearch(dead: readonly Fields[], live: readonly Fields[]) {
  const messages = [...dead, ...live];
  const isVisible = (field: string) => live.filter((one) => valuesOf(one, field)).length > live.length / 2;
  const columns = [...new Set([...mostCommonFields(dead), ...mostCommonFields(live)])]
    .filter((field) => !OF_DEATH.test(field) && isVisible(field))
    .map((field) => columnOf(field, messages, dead.length))
    .filter(({ entries }) => entries.length > 1);
  const bursts = burstsOf(columns, messages.length, dead.length);
  const masks = new Map<string, Uint8Array>();

  function cachedMask(column: Column, where: Where): Uint8Array {
    const mask = masks.get(writeWhere(where)) ?? maskOf(column, where);
    masks.set(writeWhere(where), mask);
    return mask;
  }

  /** Only the conditions that select at least as many letters compete with a term, so a term that selects all needs the least evidence. */
  function termsIn(contrast: Contrast): Term[] {
    const ofColumns = columns.map((column) => ({ column, ...proposalsOn(column, contrast) }));
    const possible = ofColumns.flatMap((one) => one.possible);
    return ofColumns.flatMap(({ column, proposals }) =>
      proposals.map(({ anyOf, freedom }) => {
        const mask = anyOf.map((where) => cachedMask(column, where)).reduce(either);
        const least = contrast.weigh(mask).dead * 0.9;
        const rivals = possible.reduce((count, weight) => count + (weight >= least ? 1 : 0), 1);
        return { anyOf, column, mask, needed: 1.5 * Math.log(rivals) + freedom - Math.log(RISK) };
      }),
    );
  }

  return {
    all: Int32Array.from(messages.keys()),
    termsIn,
    among: (rows: Int32Array) => createContrast(bursts, dead.length, rows),
  };
}
type Search = ReturnType<typeof createSearch>;

function causeOf(terms: Term[], contrast: Contrast): Cause {
  const mask = terms.map((term) => term.mask).reduce(both);
  const cost = costOf(terms.flatMap(({ anyOf }) => anyOf));
  return { terms, mask, score: surpriseOf(contrast.weigh(mask)) - cost * LOG_CHANCE_PER_COST };
}

function isSignificant(terms: readonly Term[], mask: Uint8Array, contrast: Contrast, leastRatio: number): boolean {
  const likeness = likenessOf(terms);
  const { independent, counted, bursts, gaps } = contrast.observe(mask, likeness);
  if (counted.dead < MIN_GROUP || bursts < LEAST_BURSTS || oddsRatioOf(counted) < leastRatio) return false;
  const spared = likeness === LIKENESS.content ? SPARED.shareOfContent : SPARED.share;
  if (counted.otherLive < spared * (counted.live + counted.otherLive)) return false;
  if (counted.live > counted.otherLive && gaps < (likeness === LIKENESS.label ? SPARED.gaps : 2 * SPARED.gaps))
    return false;
  const mayBeUsual = counted.live > 0 || terms.some(({ anyOf }) => anyOf.length > 1);
  if (mayBeUsual && independent.otherLive < SPARED.observations) return false;
  const needed = terms.reduce((sum, term) => sum + term.needed + Math.log(RISK), -Math.log(RISK));
  return surpriseOf(independent) >= needed;
}

/** Whether each term matters among the messages that meet the other terms. */
function needsEachTerm(search: Search, { terms }: Cause, contrast: Contrast): boolean {
  return terms.every((term) => {
    const rows = contrast.rows.filter((row) => terms.every((other) => other === term || other.mask[row]));
    return isSignificant([term], term.mask, search.among(rows), CONTRAST);
  });
}

/** Adds the term that improves a cause most. It is fitted to the letters of that cause, as a limit may only apply to one currency. */
function narrowed(search: Search, base: Cause, contrast: Contrast): Cause | undefined {
  if (contrast.weigh(base.mask).live === 0) return undefined;
  const isSet = ({ anyOf }: Term) => anyOf.length > 1;
  // A few numbers could be picked to fit any letters, and two sets would make too many groups.
  const isTooFree = (term: Term) =>
    isSet(term) && (base.terms.some(isSet) || term.anyOf.some(({ value }) => numberOf(value) !== undefined));
  return search
    .termsIn(search.among(contrast.rows.filter((row) => base.mask[row])))
    .filter((term) => !isTooFree(term))
    .map((term) => causeOf([...base.terms, term], contrast))
    .filter(({ score }) => score > base.score)
    .sort(byScore)
    .slice(0, NARROWED.bases)
    .find((cause) => needsEachTerm(search, cause, contrast));
}

async function findCause(search: Search, contrast: Contrast, pause: () => Promise<unknown>) {
  const singles = search
    .termsIn(contrast)
    .map((term) => causeOf([term], contrast))
    .sort(byScore);
  const causes = singles.filter(({ score }) => score > 0);
  const isFirstOfField = (one: Cause) => singles.find(({ terms }) => terms[0]?.column === one.terms[0]?.column) === one;
  for (const base of singles.filter((one) => one.score > 0 && isFirstOfField(one)).slice(0, NARROWED.bases)) {
    let cause: Cause | undefined = base;
    while (cause && cause.terms.length < NARROWED.conditions) {
      await pause();
      cause = narrowed(search, cause, contrast);
      if (cause) causes.push(cause);
    }
  }
  // A cause that fits much worse than the best one is only a side effect of that, even if the best one lacks the evidence.
  const [best] = causes.sort(byScore);
  const coverOf = ({ mask }: Cause) => contrast.weigh(mask).dead;
  const rivals = causes.filter((one) => best && (one.score >= 0.8 * best.score || coverOf(one) >= coverOf(best)));
  return rivals.find(({ terms, mask }) => isSignificant(terms, mask, contrast, 1));
}

/** Compares a cause with the messages that have none of the causes, because another cause hides how much it matters. */
function holdsBeside(search: Search, cause: Cause, causes: readonly Cause[]): boolean {
  const contrast = search.among(
    search.all.filter((row) => causes.every((other) => other === cause || !other.mask[row])),
  );
  // A customer may order often on one day and never again, so an ID has to account for most of the letters.
  const isOfId = cause.terms.some(
    ({ column, anyOf }) => anyOf[0]?.operator === '=' && (column.hasIds || IDENTIFIER.test(column.field)),
  );
  const { dead, otherDead } = contrast.weigh(cause.mask);
  return (!isOfId || dead > otherDead) && isSignificant(cause.terms, cause.mask, contrast, CONTRAST);
}

/** A set of values becomes one group for each value. */
const groupsOf = ({ terms }: Cause): Where[][] =>
  terms.reduce<Where[][]>((groups, { anyOf }) => groups.flatMap((group) => anyOf.map((one) => [...group, one])), [[]]);

/** Both lists are in the order of arrival. Resolves with the conditions of each group. */
export async function compareWithSample(
  dead: readonly Fields[],
  live: readonly Fields[],
  pause: () => Promise<unknown>,
): Promise<Where[][]> {
  await pause();
  const search = createSearch(dead, live);
  let causes: Cause[] = [];
  let open = search.among(search.all);
  while (causes.flatMap(groupsOf).length < MAX_GROUPS && open.deadRows.length >= MIN_GROUP) {
    await pause();
    const cause = await findCause(search, open, pause);
    if (!cause) break;
    causes.push(cause);
    open = search.among(open.rows.filter((row) => !cause.mask[row]));
  }
  for (;;) {
    const all = causes;
    const weak = all.findLast((cause) => !holdsBeside(search, cause, all));
    const explained = dead.filter((_, row) => all.some(({ mask }) => mask[row])).length;
    if (explained < LEAST_EXPLAINED * dead.length) return [];
    if (!weak) return all.flatMap(groupsOf).slice(0, MAX_GROUPS);
    causes = all.filter((cause) => cause !== weak);
  }
}
