// Asks the plugins what a redrive would do with the dead letters of other programs.
import Type, { type Static } from 'typebox';
import { parsedOfKept } from '../../../messages/body.ts';
import { maskOfMessage } from '../../../messages/content.ts';
import type { Kinds } from '../../../messages/message-kind.ts';
import type { KeptMessage } from '../../../messages/message.ts';
import { describeHazard } from '../../../rabbitmq/hazards/hazard.ts';
import { foreignLettersIn, type RedriveChecker } from '../plugin.ts';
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

/** The function that this returns resolves with undefined for the kinds of this program. It rejects if a broker is unavailable. */
export function createForecaster(kinds: Kinds, env: NodeJS.ProcessEnv | undefined) {
  const lettersOf = foreignLettersIn(kinds, env);
  return async (letter: KeptMessage, options: Parameters<RedriveChecker>[1]): Promise<Forecast | undefined> => {
    const letters = await lettersOf(letter.kind);
    const body = letters && letter.body();
    const found = await letters?.check(body && parsedOfKept(letter.messageId, body), options);
    if (!found) return undefined;
    const mask = maskOfMessage(letter, kinds) ?? String;
    if ('refusal' in found) {
      // A name with a hidden value must not be shown, and would be useless with a mask.
      const candidates = found.candidates?.filter((queue) => mask(queue) === queue) ?? [];
      return { refusal: mask(found.refusal), ...(candidates.length > 0 && { candidates }) };
    }
    const hazards = found.hazards.map((one) => ({
      verdict: one.verdict === 'wait' ? one.verdict : ('go on' as const),
      text: mask(describeHazard(one)),
    }));
    return { ...found, queue: mask(found.queue), hazards };
  };
}
