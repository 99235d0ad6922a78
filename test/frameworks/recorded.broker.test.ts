// Runs the acceptance test against each recording.
import { describe, test } from 'vitest';
import { eachBroker } from '../harness/vhosts.ts';
import { checkFramework, PROMISE } from './acceptance.ts';
import { readRecordings } from './recording.ts';
import { startStandIn } from './stand-in.ts';
import { openWorld } from './world.ts';

for (const { title, broker } of eachBroker())
  describe.skipIf(broker === undefined)(title, () => {
    for (const recording of readRecordings())
      test.concurrent(`${recording.name}, as recorded: ${PROMISE}`, async (context) => {
        const world = await openWorld(context, broker);
        await checkFramework(world, await startStandIn(world, recording), recording);
      });
  });
