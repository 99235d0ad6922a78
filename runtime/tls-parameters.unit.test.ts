import { expect, test } from 'vitest';
import { readConfiguration } from './configuration.ts';
import { rabbitmqSettings } from './settings.ts';
import { withoutPassword } from './url-login.ts';

test.each([
  'amqp://broker?auth_mechanism=plain&frameMax=8192',
  'amqps://broker?cacertfile=/ca.pem&verify=verify_peer',
  'amqps://broker/shop?certfile=/both.pem&password=hush',
  'amqps://desk@a?certfile=/c&keyfile=/k&auth_mechanism=EXTERNAL, amqps://desk@b?certfile=/c&auth_mechanism=external',
])('RABBITMQ_URL can be %s', (url) => {
  expect(readConfiguration(rabbitmqSettings, { RABBITMQ_URL: url }).RABBITMQ_URL).toBe(url);
});

test.each([
  ['RABBITMQ_URL', 'amqp://broker?certfile=/c&password=hush', 'Begin the URL with amqps://'],
  ['RABBITMQ_URL', 'amqps://a?cacertfile=/ca,amqp://b?cacertfile=/ca', 'Begin the URL with amqps://'],
  ['RABBITMQ_URL', 'amqps://broker?keyfile=/k', 'Add certfile'],
  ['RABBITMQ_URL', 'amqps://broker?password=hush', 'Add certfile'],
  ['RABBITMQ_URL', 'amqps://broker?certfile=', 'certfile without a value'],
  ['RABBITMQ_URL', 'amqps://broker?server_name_indication=disable', "we always check the server's name"],
  ['RABBITMQ_URL', 'amqps://broker?auth_mechanism=amqplain', 'Use plain or external'],
  ['RABBITMQ_URL', 'amqp://desk@broker?auth_mechanism=external', 'needs a client certificate'],
  ['RABBITMQ_URL', 'amqps://broker?certfile=/c&auth_mechanism=external', 'but no user'],
  ['RABBITMQ_MANAGEMENT_URL', 'http://broker?certfile=/c', 'Begin the URL with https://'],
  ['RABBITMQ_MANAGEMENT_URL', 'https://broker?certfile=/c&auth_mechanism=external', 'needs a user and a password'],
])('%s cannot be %s', (name, url, advice) => {
  const read = () => readConfiguration(rabbitmqSettings, { [name]: url });
  expect(read).toThrow(advice);
  expect(read).toThrow(new RegExp(`^${name} has (?!.*hush)`));
});

test.each(['hush', 'a&hush', 'a#hush'])('the password %s of a key is redacted', (password) => {
  expect(withoutPassword(`amqps://broker?certfile=c&password=${password}`)).toBe(
    'amqps://broker?certfile=c&password=***',
  );
});
