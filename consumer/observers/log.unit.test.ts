import { expect, onTestFinished, test, vi } from 'vitest';
import { ON_TERMINAL_VARIABLE } from '../../runtime/logger.ts';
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
  createEvents([log, metricsListener(metrics)], logger).settled([stored(), waiting(), letter]);
  log.close();
  log.close();
  const { messageId: message_id } = letter;
  expect(lines).toMatchObject([
    { level: 40, msg: 'the attempt failed and will be retried' },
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

const NO_TYPE = 'the message has no type by which "on" could choose a handler. Set from.type';
const undecoded = (payload: string, error: string) => ({ received: { queue: 'events', bytes: btoa(payload), error } });

test.each<[string, (error: string) => object, string?]>([
  [NO_TYPE, (error) => undecoded('{"pattern":"user.created"}', error)],
  ['queue mails-2 does not exist', () => ({ data: {}, received: { headers: { 'x-death': [{ queue: 'mails-2' }] } } })],
  ['the row has 300000 bytes', (refused) => ({ key: { id: '7' }, refused })],
  [
    'from.key failed: Ada is unknown',
    (error) => undecoded('{"to":"Ada"}', error),
    'from.key failed: [hidden] is unknown',
  ],
  [
    'from.decode failed at "ovel" of Lovelace',
    (error) => undecoded('<to>Lovelace</to>', error),
    'from.decode failed at … of [hidden]',
  ],
])('the log masks only the values of the payload in: %s', (message, bodyOf, error = message) => {
  const { logger, lines } = recordingLogger();
  const log = createAttemptsLog(logger);
  const letter = dead();
  Object.assign(letter.message, { content: undefined, body: () => Buffer.from(JSON.stringify(bodyOf(message))) });
  Object.assign(letter.outcome, { error: { kind: 'invalid_message', message } });
  log.settled([letter]);
  log.close();
  expect(lines[0]).toMatchObject({ error });
});

function failure(message: string, { kind = 'charge', line = 1 } = {}) {
  const attempt = waiting();
  Object.assign(attempt.message, { kind, body: () => Buffer.from('{"data":{"cents":1250}}') });
  Object.assign(attempt.outcome, { error: { kind: 'transient', message, stack: `TypeError\n    at a.ts:${line}` } });
  return attempt;
}

test('the first failure of each kind, cause and line is logged at once, up to a limit, and again after ten minutes', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { logger, lines } = recordingLogger();
  logger.level = 'warn';
  const log = createAttemptsLog(logger);
  log.settled([failure('1250 is odd'), failure('7 is odd'), failure('no card'), failure('no card', { kind: 'mail' })]);
  expect(lines.splice(0)).toMatchObject([
    { kind: 'charge', error: '[hidden] is odd', stack: 'TypeError\n    at a.ts:1' },
    { kind: 'charge', error: 'no card' },
    { kind: 'mail', error: 'no card' },
  ]);
  log.settled(Array.from({ length: 200 }, (_, line) => failure('no card', { line })));
  expect(lines.at(-1)?.msg).toContain('too many causes');
  expect(lines.splice(0)).toHaveLength(99);
  vi.advanceTimersByTime(600_000);
  log.settled([failure('no card')]);
  expect(lines).toHaveLength(1);
});

test.each(['', '1'])('only a line for the terminal of start has the values (%j)', (flag) => {
  vi.stubEnv(ON_TERMINAL_VARIABLE, flag);
  onTestFinished(() => void vi.unstubAllEnvs());
  const { logger, lines } = recordingLogger();
  const log = createAttemptsLog(logger);
  log.settled([failure('1250 is odd')]);
  log.close();
  expect(lines[0]).toMatchObject({ error: '[hidden] is odd' });
  expect(JSON.stringify(lines).includes('1250 is odd')).toBe(flag === '1');
});
