import { counted } from '../../../runtime/progress.ts';
import { overIf, rule } from './rule.ts';

const adviceFor = (steps: readonly string[]): string =>
  `The consumers lack these steps: ${steps.join(', ')}. Deploy a version that has them, or say in formerSteps what has become of them`;

export const unknownSteps = rule<{ kinds: string[]; kind: string; count: number; message_id: string; detail: string }>({
  severity: 'problem',
  find: ({ declined = [] }) =>
    declined.map(({ kind, messages, example, steps }) => ({
      kinds: [kind],
      kind,
      count: messages,
      message_id: example,
      detail: `${adviceFor(steps)}. To see one message: order-ingestion messages show ${example}`,
    })),
  summary: ({ count }) => `No consumer can continue the steps of ${counted(count, 'message', 'messages')}`,
  absence: (_, { declined }) => overIf(declined),
  over: () => 'no message waits for a consumer with its steps',
  many: ['No consumer can continue the steps of # kinds', 'messages of # kinds no longer wait for their steps'],
});
