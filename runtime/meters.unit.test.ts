import { Registry } from 'prom-client';
import { expect, test } from 'vitest';
import { createMeters } from './meters.ts';

test.each([[[]], [[0, 0.05, 0.1, 0.3, 1, 7]]])('a tally of %j has the same text as a histogram', async (values) => {
  const textOf = (type: 'histogram' | 'tally') => {
    const registry = new Registry();
    registry.setDefaultLabels({ system: 'shop' });
    const meter = createMeters(registry)[type]('wait_seconds', 'Time spent waiting.', [0.1, 1]);
    for (const value of values) meter.observe(value);
    return registry.metrics();
  };
  const text = await textOf('tally');
  expect(text).toContain(`wait_seconds_count{system="shop"} ${values.length}`);
  expect(text).toBe(await textOf('histogram'));
});
