import { Registry } from 'prom-client';
import { expect, test, vi } from 'vitest';
import { lanesOf } from '../../../messages/lanes.ts';
import { kindsOf } from '../../../messages/message-kind.ts';
import { createClosers } from '../../../runtime/lifecycle.ts';
import { recordingLogger } from '../../../test/harness/recording-logger.ts';
import { order } from '../kind.ts';
import { ordersSource } from './source.ts';

vi.mock(import('./lease.ts'), async (original) => ({ ...(await original()), connectToRedis: vi.fn() }));

test.each([
  [undefined, 1],
  ['', 1],
  ['on', 0],
  ['off', 0],
])('with SIMULATED_FAILURES=%j, a source of orders logs %i warnings about it', (SIMULATED_FAILURES, count) => {
  const { logger, warnings } = recordingLogger();
  const kinds = kindsOf(order);
  ordersSource({
    system: 'shop',
    env: { REDIS_URL: 'redis://127.0.0.1:1', SIMULATED_FAILURES },
    settings: {},
    kinds,
    lanes: lanesOf(kinds),
    registry: new Registry(),
    closers: createClosers(logger),
    logger,
  } as never);
  expect(warnings().filter((text) => text.includes('SIMULATED_FAILURES'))).toHaveLength(count);
});
