import { expect, test } from 'vitest';
import { parseComposeFile } from './compose.ts';
import { parseLogLine, whatIsWrong } from './docker-form.ts';

const CONFIG = JSON.stringify({
  name: 'order-ingestion',
  services: {
    'api-system-1': {
      build: { context: '/checkout', dockerfile: 'Dockerfile', target: 'source-api' },
      ports: [{ mode: 'ingress', host_ip: '127.0.0.1', target: 8001, published: '18001', protocol: 'tcp' }],
    },
    consumer: { build: { context: '/checkout', target: 'consumer' }, deploy: { replicas: 3, resources: {} } },
    mongo: {
      image: 'mongo:8',
      ports: [
        { target: 27017, published: '0', protocol: 'tcp' },
        { target: 27018, protocol: 'tcp' },
      ],
    },
  },
});

test('published ports and images to build are read from the output of Compose', () => {
  const file = parseComposeFile(CONFIG);
  expect(file.project).toBe('order-ingestion');
  expect([...file.ports]).toEqual([
    ['api-system-1:8001', 18001],
    ['mongo:27017', 0],
  ]);
  expect(file.images).toEqual(['order-ingestion-api-system-1', 'order-ingestion-consumer']);
});

test('log lines get the same names as without Docker, and those of servers lose their colors', () => {
  expect(parseLogLine('api-system-1-1   | {"msg":"a | b"}')).toEqual({
    name: 'system_1',
    isOurs: true,
    text: '{"msg":"a | b"}',
  });
  expect(parseLogLine('consumer-2  | ')).toMatchObject({ name: 'consumer_2', text: '' });
  const error = 'rabbitmq-1  | \x1b[38;5;160m[error] oh\x1b[0m';
  expect(parseLogLine(error)).toEqual({ name: 'rabbitmq', isOurs: false, text: '[error] oh' });
  const end = '\x1b[Kdb1-1 exited with code 137';
  expect(parseLogLine(end)).toEqual({ name: 'db1', isOurs: false, text: 'exited with code 137' });
  expect(parseLogLine('teams-desk-1  | {}', ['teams_desk'])).toMatchObject({ name: 'teams_desk', isOurs: true });
  expect(parseLogLine('')).toBeUndefined();
});

test.each([
  [{ State: 'restarting', ExitCode: 1 }, 'ended with exit code 1'],
  [{ State: 'exited', ExitCode: 137, Health: '' }, 'ended with exit code 137'],
  [{ State: 'running', Health: 'unhealthy' }, 'is unhealthy'],
  [{ State: 'running', Health: 'starting' }, undefined],
  [{ State: 'running', Health: '' }, undefined],
  [{ State: 'created', Health: '' }, undefined],
] as const)('a container in state %j is reported as: %s', (state, wrong) => {
  expect(whatIsWrong({ ID: '1', ...state })).toBe(wrong);
});
