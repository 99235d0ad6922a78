import { expect, test } from 'vitest';
import { installedBroker } from '../test/harness/vhosts.ts';
import { isBrokerRunning } from './outage.ts';

test.each([
  ['our login', { password: 'wrong' }],
  ['our virtual host', { pathname: '/missing' }],
])('a broker that refuses %s is running', async (_what, change) => {
  const url = Object.assign(new URL(installedBroker().url), change).href;
  expect(await isBrokerRunning({ url, heartbeat: 60, prefix: '' }, 'test')).toBe(true);
});
