import { expect, test } from 'vitest';
import { recordingLogger } from '../../test/harness/recording-logger.ts';
import { dead, stored, waiting } from '../../test/harness/settlements.ts';
import { createEvents } from './events.ts';
import { createAttemptsLog } from './log.ts';
import { createConsumerMetrics, metricsListener } from './metrics.ts';

test('each dead letter is logged as a warning with its reason but without its data, and all attempts are counted', async () => {
  const { logger, lines } = recordingLogger();
  logger.level = 'info';
  const metrics = createConsumerMetrics();
  const log = createAttemptsLog(logger);
  const letter = dead({ at: { cycle: 0, attempt: 4 } });
  const message = 'status 550 for Ada Lovelace';
  Object.assign(letter.message, { body: () => Buffer.from('{"data":{"to":["Ada Lovelace"]}}') });
  Object.assign(letter.outcome, { error: { kind: 'transient', message, stack: `Error: ${message}\n    at handle` } });
  createEvents([log, metricsListener(metrics)], logger, []).settled([stored(), waiting(), letter]);
  log.close();
  log.close();
  const { messageId: message_id } = letter;
  expect(lines).toMatchObject([
    {
      ...{ level: 40, message_id, source: 'system_1', cycle: 0, attempt: 5 },
      ...{
        reason: 'attempts_exhausted',
        error: 'status 550 for [hidden]',
        kind: 'order',
        stack: 'Error\n    at handle',
      },
    },
    { level: 30, succeeded: 1, retrying: 1, dead: 1, msg: 'attempts settled' },
  ]);
  const countsOf = async (name: 'attempts' | 'deadLetters') =>
    (await metrics[name].get()).values.filter(({ value }) => value > 0).map(({ value, labels }) => [labels, value]);
  expect(await countsOf('attempts')).toEqual([
    [{ outcome: 'succeeded' }, 1],
    [{ outcome: 'retrying' }, 1],
    [{ outcome: 'dead' }, 1],
  ]);
  expect(await countsOf('deadLetters')).toEqual([[{ reason: 'attempts_exhausted' }, 1]]);
});
