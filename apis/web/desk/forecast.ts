// Says what a redrive would do with the dead letters of other programs.
import Type, { type Static } from 'typebox';
import type { Outlook } from '../../../desk/edit/checker.ts';
import { maskOrOutline } from '../../../desk/fields/mask.ts';
import type { StoredLetter } from '../../../desk/letter.ts';
import { hintAt, NOT_OF_TEAM } from '../../../desk/send/target.ts';
import type { Access } from '../../../desk/teams/access.ts';
import type { AnyKind } from '../../../messages/message-kind.ts';
import { shownName } from '../../../messages/virtual-hosts.ts';
import { describeHazard } from '../../../rabbitmq/hazards/hazard.ts';
import { nullable } from '../schemas.ts';

export const Target = {
  queue: Type.String(),
  consumers: nullable(Type.Integer(), 'A program that polls the queue counts as one. Null if unknown.'),
};
export const Caveat = {
  verdict: Type.Enum(['go on', 'wait'], { description: 'wait: it can hold the letter back until the queue is ready.' }),
  text: Type.String({ description: 'Includes the remedy.' }),
};

export const Candidates = Type.Array(Type.String(), {
  description: 'The queues that a letter may have come from, if we cannot tell which. Pass one as `to` in a redrive.',
});

export const Forecast = Type.Partial(
  Type.Object({
    ...Target,
    hazards: Type.Array(Type.Object(Caveat)),
    refusal: Type.String({ description: 'Why it would stay dead. The fields above are then absent.' }),
    candidates: Candidates,
  }),
  { description: "Predicts the redrive of another program's dead letter. It does not check permissions." },
);
export type Forecast = Static<typeof Forecast>;

/** Turns the result of a check into what an operator may see. */
export function forecastOf(kind: AnyKind, letter: StoredLetter, outlook: Outlook, { has }: Access): Forecast {
  const mask = maskOrOutline(kind, letter);
  const isOwn = (queue: string) => has(shownName(queue, kind));
  if ('refusal' in outlook) {
    const { candidates: all = [] } = outlook;
    const own = all.filter(isOwn);
    const refusal = outlook.refusal.replace(hintAt(all), () => hintAt(own));
    // A name with a hidden value must not be shown, and would be useless with a mask.
    const candidates = own.filter((queue) => mask(queue) === queue);
    return { refusal: mask(refusal), ...(candidates.length > 0 && { candidates }) };
  }
  if (!isOwn(outlook.queue)) return { refusal: NOT_OF_TEAM };
  const hazards = outlook.hazards.map((one) => ({
    verdict: one.verdict === 'wait' ? one.verdict : ('go on' as const),
    text: mask(describeHazard(one)),
  }));
  return { ...outlook, queue: mask(shownName(outlook.queue, kind)), hazards };
}
