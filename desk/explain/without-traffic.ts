// Says what can be said about dead letters without healthy messages to compare them with. A value that they all have may be the cause, or
// may be what every message has. Only the bindings, the earlier letters and the oddity of the value itself can tell those apart.
import { type Fields, isOfBody, valuesOf } from '../../messages/fields/fields.ts';
import { matcherOf, type Where, writeWhere } from '../../messages/fields/where.ts';
import { mostCommonFields, textOfValue } from './candidates.ts';
import { countsOf, isTime } from './columns.ts';
import { MIN_GROUP } from './evidence.ts';

export interface Background {
  /** Letters from before these. They may have died of the same cause. */
  earlier: readonly Fields[];
  /** The recovered letters and sampled messages, which were too few for a comparison, or showed no difference. */
  traffic: readonly Fields[];
  bound: readonly Where[];
  boundKeys: readonly string[];
}

export interface Hints {
  groups: { where: Where[]; basis: 'earlier' | 'bindings' }[];
  frequent: Where[];
  shared: Where[];
}

const MAX_LISTED = 8;
/** An odd value is notable if this share of the letters has it. */
const NEARLY_ALL = 0.95;
/** It takes this many letters for their common value to stand out. */
const MANY = 10;
/** These properties describe the transport, and are the same for most messages. */
const OF_TRANSPORT = ['delivery_mode', 'content_type', 'content_encoding', 'exchange'];
/** Most of a queue's traffic usually has such a key, so the letters have it, too, whatever they have died of. */
const ORDINARY_KEY = /(^|[._-])(created?|placed|new|added|submitted|received|updated?)($|[._-])/i;
/** The oddest first. */
const ODDITIES = [
  { operator: '<', value: '0' },
  { operator: ':', value: 'empty' },
  { operator: '=', value: '0' },
  { operator: ':', value: 'null' },
] as const;

/** Returns NaN if we cannot tell for any of the messages. */
export function shareOf(where: readonly Where[], messages: readonly Fields[]): number {
  const results = messages.map(matcherOf(where)).filter((result) => result !== undefined);
  return results.filter(Boolean).length / results.length;
}

/** Returns the values that all letters have, those of the body first. */
function commonValues(letters: readonly Fields[], fields: readonly string[]): Where[] {
  const placeOf = (field: string) => (isOfBody(field) ? 0 : field.startsWith('header.') ? 1 : 2);
  return fields
    .toSorted((a, b) => placeOf(a) - placeOf(b))
    .flatMap((field) => {
      const readable = letters.map((one) => valuesOf(one, field)).filter((values) => values !== undefined);
      const [value] = readable[0]?.flatMap((one) => (isTime(one) ? [] : (textOfValue(one) ?? []))) ?? [];
      if (value === undefined || readable.length <= letters.length / 2) return [];
      const where: Where = { field, operator: '=', value };
      return shareOf([where], letters) === 1 ? [where] : [];
    });
}

/** Returns the text that is the whole body of most letters, such as an error page that a publisher has sent on. */
function repeatedBody(letters: readonly Fields[]): Where[] {
  const texts = countsOf(letters.flatMap((one) => valuesOf(one, 'body')?.slice(0, 1).map(textOfValue) ?? []));
  const [value] = [...texts].find(([, count]) => count > letters.length / 2) ?? [];
  return value === undefined ? [] : [{ field: 'body', operator: '=', value }];
}

/** Whether the bindings name other keys, or have a pattern that was written for several. A catch-all says nothing about the traffic. */
const expectsSeveral = (keys: readonly string[]): boolean =>
  new Set(keys).size > 1 || keys.some((key) => /(^|\.)[*#](\.|$)/.test(key) && /[^*#.]/.test(key));

export function hintsOn(letters: readonly Fields[], { earlier, traffic, bound, boundKeys }: Background): Hints {
  const fields = mostCommonFields(letters);
  const forced = new Set(bound.map(writeWhere));
  const isNews = (where: Where) => !forced.has(writeWhere(where)) && shareOf([where], earlier) !== 1;
  const isRareInTraffic = (where: Where) => !(shareOf([where], traffic) > 0.5);
  const isNearlyAll = (where: Where) => shareOf([where], letters) >= NEARLY_ALL;

  const odd = ODDITIES.flatMap((oddity) => fields.filter(isOfBody).map((field): Where => ({ field, ...oddity })));
  const lost = mostCommonFields(earlier).flatMap((field): Where[] => {
    const isUsually = (value: string) => shareOf([{ field, operator: ':', value }], earlier) > 0.5;
    if (!isOfBody(field) || !isUsually('present')) return [];
    return ['missing', ...(isUsually('number') ? ['string'] : [])].map((value) => ({ field, operator: ':', value }));
  });
  const oddities = [...lost, ...odd].filter((where) => isNearlyAll(where) && isNews(where));
  const canUseEarlier = earlier.length >= MIN_GROUP && letters.length >= MIN_GROUP;
  const changed = oddities.find((where) => canUseEarlier && shareOf([where], earlier) === 0);

  const common = commonValues(letters, fields).filter((where) => isNews(where) && !OF_TRANSPORT.includes(where.field));
  /** If the earlier letters all had one other value, that may have been their cause, and this value the usual one. */
  const hasVaried = ({ field, ...rest }: Where) => {
    const share = shareOf([{ field, ...rest }], earlier);
    const values = countsOf(earlier.map((one) => valuesOf(one, field)?.map(textOfValue).join()));
    return (
      canUseEarlier && letters.length >= MANY && share <= 0.5 && (share > 0 || (field === 'key' && values.size > 1))
    );
  };
  // The earlier letters may have died of the same key, so they cannot clear it.
  const key = commonValues(letters, ['key']).find((where) => !forced.has(writeWhere(where)));
  const isUnusualKey = key && isRareInTraffic(key) && !ORDINARY_KEY.test(key.value);
  const isKeyNamed = isUnusualKey && letters.length >= MANY && expectsSeveral(boundKeys);

  const groups: Hints['groups'] = [];
  if (isKeyNamed) groups.push({ where: [key], basis: 'bindings' });
  else if (changed) groups.push({ where: [changed], basis: 'earlier' });
  const varied = common.filter(hasVaried).sort((a, b) => Number(b.field === 'key') - Number(a.field === 'key'));
  const notable = [...oddities, ...repeatedBody(letters).filter(isNews), ...varied].filter(isRareInTraffic);
  const listed = new Set(groups.flatMap(({ where }) => where.map(writeWhere)));
  const unlisted = (all: readonly Where[]) =>
    all.filter((where) => !listed.has(writeWhere(where)) && listed.add(writeWhere(where))).slice(0, MAX_LISTED);
  return { groups, frequent: unlisted(notable), shared: unlisted(common.filter(isRareInTraffic)) };
}
