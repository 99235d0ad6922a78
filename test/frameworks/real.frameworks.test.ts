// Runs the acceptance test against real frameworks, on each broker. With RECORD=1, it first writes their recordings.
import { test } from 'vitest';
import { allBrokers } from '../harness/vhosts.ts';
import { checkFramework, PROMISE } from './acceptance.ts';
import { prepareService } from './real-driver.ts';
import { REAL_SERVICES } from './real-services.ts';
import { record } from './record.ts';
import { openWorld } from './world.ts';

for (const real of REAL_SERVICES) {
  const missing = await real.toolchain.whyMissing();
  const skipped = missing === undefined ? '' : ` (SKIPPED: ${missing})`;
  for (const [n, { title, broker }] of allBrokers().entries())
    test
      .skipIf(skipped || !broker)
      .concurrent(`${title}, ${real.expected.name}: ${PROMISE}${skipped}`, async (context) => {
        if (process.env.RECORD && n === 0) await record(await openWorld(context, broker), real);
        const world = await openWorld(context, broker);
        const service = await prepareService(world, real);
        service.start();
        await checkFramework(world, service, real.expected);
      });
}
