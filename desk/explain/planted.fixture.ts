// Plants faults in order lines, explains the letters that die of them, and judges the answer.
import { type Fields, fieldsIn } from '../../messages/fields/fields.ts';
import { matcherOf, writeWhere } from '../../messages/fields/where.ts';
import { type Evidence, explain, type Findings } from './explain.ts';
import { type Line, seededRandom } from './order-lines.fixture.ts';

export interface Message {
  key: string;
  headers: Record<string, unknown>;
  body: Record<string, unknown>;
}

/** Returns the number of the cause that a message dies of, counted from 1, or whether it dies of the only one. It may change the message. */
export type Plant = (message: Message, line: Line, random: () => number) => boolean | number;

/** Changes a share of the messages, and those die. */
export const spoil =
  (share: number, change: (message: Message, line: Line) => unknown): Plant =>
  (message, line, random) => {
    const isHit = random() < share;
    if (isHit) change(message, line);
    return isHit;
  };

export const when =
  (...causes: ((line: Line) => boolean)[]): Plant =>
  (_, line) =>
    causes.findIndex((cause) => cause(line)) + 1;

export const PLANTS = {
  'a value': when(({ body }) => body.customer.country === 'Germany'),
  'a rare value': spoil(0.005, ({ body }) => (body.currency = 'SFR')),
  'a routing key': when(({ key }) => key === 'order.refunded'),
  'half of the traffic': when(({ key }) => key === 'order.placed'),
  'nine tenths of the traffic': spoil(0.9, ({ headers }) => (headers.version = 3)),
  'a header': when(({ tenant }) => tenant === 'initech'),
  'a missing field': when(({ body }) => body.customer.id === undefined),
  'a renamed field': spoil(0.2, ({ body }, line) =>
    Object.assign(body, { quantity: undefined, qty: line.body.quantity }),
  ),
  'a type': spoil(0.03, ({ body }, line) => (body.price = String(line.body.price))),
  null: spoil(0.02, ({ body }) => (body.code = null)),
  'an empty text': spoil(0.02, ({ body }) => (body.currency = '')),
  'a negative number': when(({ body }) => Number(body.quantity) < 0),
  zero: spoil(0.02, ({ body }) => (body.quantity = 0)),
  'a limit': when(({ body }) => Number(body.quantity) >= 48),
  'a special character': when(({ body }) => body.name.includes(',')),
  'a prefix': spoil(0.03, ({ body }, line) => (body.code = `Z${line.body.code}`)),
  'a set of values': when(
    ({ tenant }) => tenant === 'acme',
    ({ tenant }) => tenant === 'globex',
  ),
  'two conditions': when(({ tenant, key }) => tenant === 'acme' && key === 'order.refunded'),
  'a limit for one tenant': when(({ tenant, body }) => tenant === 'globex' && body.price > 4.5),
  'two faults': when(
    ({ key }) => key === 'order.paid',
    ({ body }) => Number(body.quantity) < 0,
  ),
} satisfies Record<string, Plant>;

export interface Scene {
  seed: number;
  /** The lines that the service has handled, from the first to before the second. */
  handled: readonly [number, number];
  /** The lines that the sample has seen. */
  sampled?: readonly [number, number];
  /** The share of the messages that fail by chance. With 1, the service is down. */
  chance?: number;
}

/** The explanation gets at most this many dead letters. */
const MAX_DEAD = 3_500;

export function stage(lines: readonly Line[], plant: Plant, { seed, handled, sampled = [0, 0], chance = 0 }: Scene) {
  const random = seededRandom(seed);
  let sent = 0;
  const send = (line: Line) => {
    const body = { ...line.body, currency: 'GBP' };
    const message: Message = { key: line.key, headers: { tenant: line.tenant, version: 2 }, body };
    const cause = Number(plant(message, line, random));
    sent += 1;
    const fields = fieldsIn({
      properties: { key: message.key, exchange: 'orders', app_id: 'shop', message_id: `m-${sent}` },
      headers: message.headers,
      body: { format: 'json', json: { data: message.body }, bytes: 0 },
      hide: [],
    });
    return { fields, cause };
  };
  const failed = lines
    .slice(...handled)
    .map(send)
    .filter(({ cause }) => cause > 0 || random() < chance);
  const dead = failed.filter((_, n) => n % Math.ceil(failed.length / MAX_DEAD) === 0);
  const evidence: Evidence = {
    letters: dead.map(({ fields }, failedAt) => ({ fields, failedAt, isRecovered: false })),
    live: lines.slice(...sampled).map((line) => send(line).fields),
    bound: [{ field: 'exchange', operator: '=', value: 'orders' }],
    boundKeys: ['order.*'],
  };
  return { dead, evidence };
}

export type Verdict = 'right' | 'wrong' | 'none';

/**
 * The lead is the largest group, or else the first frequent value. It is right if it selects the letters of one cause, give or take a
 * twentieth, and if it does not select many more of `unseen`, which has other messages, than that cause does.
 */
function judge(findings: Findings, dead: readonly { fields: Fields; cause: number }[], unseen: typeof dead) {
  const sized = findings.groups.map((group) => ({
    group,
    size: dead.map(({ fields }) => fields).filter(matcherOf(group.where)).length,
  }));
  const lead = sized.sort((a, b) => b.size - a.size)[0]?.group ?? findings.frequent[0];
  if (!lead) return { verdict: 'none' as Verdict, lead: '' };
  const matches = matcherOf(lead.where);
  const selected = dead.filter(({ fields }) => matches(fields));
  const isWhole = (cause: number) =>
    selected.filter((one) => one.cause === cause).length >= 0.95 * dead.filter((one) => one.cause === cause).length;
  const isPure = (some: typeof dead, share: number) =>
    some.filter(({ cause }) => cause > 0).length >= share * some.length;
  const causes = [...new Set(selected.map(({ cause }) => cause))].filter((cause) => cause > 0);
  const isRight =
    causes.some(isWhole) &&
    isPure(selected, 0.95) &&
    isPure(
      unseen.filter(({ fields }) => matches(fields)),
      0.6,
    );
  return { verdict: (isRight ? 'right' : 'wrong') as Verdict, lead: lead.where.map(writeWhere).join(' ') };
}

export async function tryFault(lines: readonly Line[], plant: Plant, scene: Scene) {
  const { dead, evidence } = stage(lines, plant, scene);
  const began = performance.now();
  const findings = await explain(evidence, () => Promise.resolve());
  const milliseconds = performance.now() - began;
  const unseen = stage(lines, plant, { seed: scene.seed, handled: scene.handled, chance: 1 }).dead;
  const planted = dead.filter(({ cause }) => cause > 0).length;
  return { ...judge(findings, dead, unseen), findings, planted, milliseconds };
}
