import { expect, test } from 'vitest';
import { explainFailure } from './failure.ts';
import { ProcessError } from './services/process.ts';

const explain = (process: string, output: string) =>
  explainFailure(new ProcessError(process, 'ended with exit code 1', output), '/data');

test.each([
  [
    'rabbitmq',
    '=CRASH REPORT==== {listen_error,{127,0,0,1},eaddrinuse}\n  {stack,[{ranch,...',
    'taken one of its ports',
  ],
  [
    'redis',
    '12:M # Warning: Could not create server TCP listening socket 127.0.0.1:1: bind: Address already in use',
    'ports',
  ],
  ['db1: initdb', 'initdb: error: could not write to file "x": No space left on device', 'the disk is full'],
])('%s: a known cause becomes a sentence with a remedy, without the output', (process, output, cause) => {
  const [name = ''] = process.split(':');
  expect(explain(process, output)).toMatch(
    new RegExp(
      `^${name} did not start, because .*${cause}\\. .*\\.\nIts full output is in /data/logs/${name}\\.log\\.$`,
    ),
  );
});

test('otherwise the fatal error of PostgreSQL or of our process is quoted, if there is one', () => {
  const log = (name: string) => `\nIts full output is in /data/logs/${name}.log.`;
  expect(explain('db1', 'LOG:  starting\nFATAL:  data directory "/x" has invalid permissions\nDETAIL:  no')).toBe(
    `db1 ended with exit code 1: data directory "/x" has invalid permissions.${log('db1')}`,
  );
  const fatal = [{ msg: 'a reason.' }, { err: { message: 'a reason' }, msg: 'cannot go on' }];
  for (const line of fatal)
    expect(explain('consumer', `${JSON.stringify({ level: 60, ...line })}\n{"level":30,"msg":"stopped"}`)).toBe(
      `consumer ended with exit code 1: a reason.${log('consumer')}`,
    );
  expect(explain('redis', '1:M 22 Dec 18:00 # Fatal error loading the DB, check server logs. Exiting.')).toBe(
    `redis ended with exit code 1: Fatal error loading the DB, check server logs. Exiting.${log('redis')}`,
  );
  expect(explain('rabbitmq', '{error,{badmatch,\n  {stack')).toBe(
    `rabbitmq ended with exit code 1. Its output ends with:\n  {error,{badmatch,\n    {stack${log('rabbitmq')}`,
  );
  expect(explain('rabbitmq', '')).toBe('rabbitmq ended with exit code 1, without any output.');
  expect(explainFailure(new Error('something else'), '/data')).toBe('something else');
});
