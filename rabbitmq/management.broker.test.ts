import { describe, expect, test } from 'vitest';
import { eachBroker } from '../test/harness/vhosts.ts';
import { managementOf } from './management.ts';

for (const { title, broker } of eachBroker()) {
  describe.skipIf(broker === undefined)(title, () => {
    test('the management API is found 10,000 ports above an unusual AMQP port', async () => {
      // The client only derives an address from this URL, and never connects to its port.
      const url = new URL(broker?.url ?? '');
      url.port = String(Number(new URL(broker?.managementUrl ?? '').port) - 10_000);
      expect(await managementOf(url.href, '').get('/whoami')).toMatchObject({ name: url.username });
    });
  });
}
