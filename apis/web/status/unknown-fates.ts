// Reports the letters of other programs that we have sent, and whose next death we could have missed.
import { counted } from '../../../runtime/progress.ts';
import { shellWord } from '../../../runtime/shell.ts';
import { overIf, rule } from './rule.ts';

/** The reason of a send includes its remedy. */
const LISTING = 'To list these letters, run: order-ingestion dead-letters list --fate unknown';

export const fateUnknown = rule({
  severity: 'problem',
  section: 'groups',
  find: ({ unknownFates = [] }) =>
    unknownFates.map(({ kinds, queue, letters, since, why }) => ({
      kinds,
      queue,
      count: letters,
      since: since.toISOString(),
      detail: `${why.replace(/^./, (first) => first.toUpperCase()).replace(/\.?$/, '.')} ${LISTING} --queue ${shellWord(queue)}`,
    })),
  summary: ({ queue, count }) => `The fate of ${counted(count, 'letter')} of queue ${queue} is unknown`,
  absence: (_, { unknownFates }) => overIf(unknownFates),
  over: ({ queue }) => `queue ${queue} no longer has dead letters of unknown fate`,
  many: ['# queues have letters of unknown fate', '# queues no longer have dead letters of unknown fate'],
});
