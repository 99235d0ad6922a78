import { expect, test } from 'vitest';
import { parseDuration, readConfiguration, splitUrls } from './configuration.ts';
import {
  consumerSettings,
  destinationSettings,
  processSettings,
  rabbitmqSettings,
  sourceSettings,
  webSettings,
} from './settings.ts';

const settings = {
  ...processSettings,
  ...rabbitmqSettings,
  ...destinationSettings,
  ...consumerSettings,
  ...sourceSettings,
};

test('missing and empty settings have their defaults', () => {
  expect(readConfiguration(settings, { LOG_LEVEL: '' })).toMatchObject({
    MAX_ATTEMPTS: 5,
    RETRY_DELAYS: '10s',
    LOG_LEVEL: 'info',
  });
});

test('one message lists all faults', () => {
  const env = { MAX_ATTEMPTS: 'many', LOG_LEVEL: 'loud', RETRY_DELAYS: '10', RABBITMQ_URL: 'http://user:secret@x' };
  let message = '';
  try {
    readConfiguration(settings, env, [() => 'not checked if single settings are invalid']);
  } catch (error) {
    message = String(error);
  }
  for (const name of Object.keys(env)) expect(message).toContain(name);
  expect(message).not.toContain('secret');
});

test('all faults are listed regardless of their number', () => {
  const wrong = Object.keys(settings).filter((name) =>
    /_(DELAYS|WAIT|HOLD|TIMEOUT|TTL|SIZE|INTERVAL|LEASE|OVERDUE)$/.test(name),
  );
  expect(wrong.length).toBeGreaterThan(8);
  const read = () => readConfiguration(settings, Object.fromEntries(wrong.map((name) => [name, 'soon'])));
  for (const name of wrong) expect(read).toThrow(name);
});

test('the error for a short secret names the setting but not the secret', () => {
  const env = { DESK_SIGNING_SECRET: 'hush-hush', DESK_OPERATOR_PASSWORD: 'hush' };
  const read = () => readConfiguration(webSettings, env);
  expect(read).toThrow('DESK_SIGNING_SECRET');
  expect(read).toThrow('DESK_OPERATOR_PASSWORD');
  expect(read).not.toThrow('hush');
});

test('the error for a list of URLs names the setting but not the URLs', () => {
  const read = () => readConfiguration(webSettings, { SOURCE_API_URLS: 'system_1=ftp://user:hush@host' });
  expect(read).toThrow('SOURCE_API_URLS');
  expect(read).not.toThrow('hush');
});

test('settings that contradict each other are a fault', () => {
  expect(() => readConfiguration(settings, {}, [({ MAX_ATTEMPTS }) => `not ${MAX_ATTEMPTS}`])).toThrow('not 5');
});

test.each([
  [{ OUTAGE_HOLD: '0s' }, 'OUTAGE_HOLD is "0s" but must be from 1s to 10m'],
  [{ HANDLER_TIMEOUT: '600h' }, 'HANDLER_TIMEOUT is "600h" but must be from 1ms to 24h'],
  [{ LOG_LEVEL: 'loud' }, 'LOG_LEVEL is "loud" but must be equal to one of the allowed values (trace, debug, info'],
  [{ RETRY_DELAYS: '10' }, 'RETRY_DELAYS is "10" but must look like 10s'],
  [{ DESTINATION_DATABASE_URL: 'mysql://x' }, 'DESTINATION_DATABASE_URL must look like postgres://user:password@'],
  [{ ALLOWED_ORIGINS: 'shop' }, 'ALLOWED_ORIGINS is not valid. Origins under which the processes are reached'],
  [{ RABBITMQ_URL: 'amqp://[' }, 'RABBITMQ_URL is not a valid URL'],
  [{ SOURCE_DATABASE_URL: 'postgres://[' }, 'SOURCE_DATABASE_URL is not a valid URL'],
])('%o is a fault', (env, fault) => {
  expect(() => readConfiguration(settings, env)).toThrow(fault);
});

test('a configuration cannot be changed', () => {
  expect(Object.isFrozen(readConfiguration(settings, {}))).toBe(true);
});

test('durations are converted to milliseconds', () => {
  expect(['250ms', '10s', '2m', '1h', '0s'].map(parseDuration)).toEqual([250, 10_000, 120_000, 3_600_000, 0]);
  expect(() => parseDuration('10')).toThrow('"10" is not a duration');
});

test('several URLs are separated by commas, and a password can contain a comma', () => {
  expect(splitUrls('amqp://a')).toEqual(['amqp://a']);
  expect(splitUrls('amqp://a:1, amqps://user:x,y@b:2/v ,amqp://c')).toEqual([
    'amqp://a:1',
    'amqps://user:x,y@b:2/v',
    'amqp://c',
  ]);
});

test.each([
  ['amqp://a:secret@h,http://b:secret@i', '(URL 2 of 2) does not begin with amqp:// or amqps://'],
  ['amqp://a:secret@h1,amqp://b:secret@[', '(URL 2 of 2) is not a valid URL'],
  ['amqp://a:secret@h1,amqp:///v', '(URL 2 of 2) has no host'],
  ['amqp://a:secret@h1,h2', 'has a comma in its host'],
  ['amqp://a:secret@h1:1,h2:2', 'is not a valid URL'],
  ['amqp://a:secret@h1,', 'has a comma in its host'],
  ['amqp://[,amqp://x,amqp://[', '(URL 1 of 3) is not a valid URL, (URL 3 of 3) is not a valid URL'],
  ['amqp://a:secret@h/one,amqp://a:secret@i/two', 'has URLs with different paths'],
])('%s is a fault, and the message identifies the URL without showing a password', (RABBITMQ_URL, fault) => {
  const read = () => readConfiguration(rabbitmqSettings, { RABBITMQ_URL });
  expect(read).toThrow(`RABBITMQ_URL ${fault}`);
  expect(read).not.toThrow('secret');
});

test('the default virtual host can be written as / or left out', () => {
  const RABBITMQ_URL = 'amqp://a, amqp://b/';
  expect(readConfiguration(rabbitmqSettings, { RABBITMQ_URL })).toMatchObject({ RABBITMQ_URL });
});
