import { expect, test } from 'vitest';
import { brokerOf } from '../declare.ts';
import { readConfiguration } from '../../runtime/configuration.ts';
import { rabbitmqSettings } from '../../runtime/settings.ts';
import { managementOfQueue } from './inspect.ts';

test.each([
  ['', { addresses: ['http://a:17000', 'http://b:17000'], isGuessed: true }],
  ['http://api:80', { addresses: ['http://api'], isGuessed: false }],
])(
  'a queue with its own URL on our broker inherits whether the management API at "%s" is guessed',
  (given, expected) => {
    const env = { RABBITMQ_URL: 'amqp://a:7000,amqp://b:7000', RABBITMQ_MANAGEMENT_URL: given };
    const queue = { source: 'q', name: 'q', url: 'amqp://other:secret@a:7000/staging' };
    const management = managementOfQueue(queue, brokerOf(readConfiguration(rabbitmqSettings, env)));
    expect(management).toMatchObject({ ...expected, vhost: 'staging' });
  },
);
