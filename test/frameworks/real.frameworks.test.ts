// Runs the acceptance test against real frameworks. With RECORD=1, it first writes their recordings.
import { test } from 'vitest';
import { checkFramework, PROMISE } from './acceptance.ts';
import { prepareService } from './real-driver.ts';
import { REAL_SERVICES } from './real-services.ts';
import { record } from './record.ts';
import { openWorld } from './world.ts';

for (const real of REAL_SERVICES) {
  const missing = await real.toolchain.whyMissing();
  const skipped = missing === undefined ? '' : ` (SKIPPED: ${missing})`;
  test.skipIf(skipped).concurrent(`${real.expected.name}: ${PROMISE}${skipped}`, async (context) => {
    if (process.env.RECORD) await record(await openWorld(context), real);
    const world = await openWorld(context);
    const service = await prepareService(world, real);
    service.start();
    await checkFramework(world, service, real.expected);
  });
}
