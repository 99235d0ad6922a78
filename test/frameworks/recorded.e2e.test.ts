// Runs the acceptance test against each recording.
import { test } from 'vitest';
import { checkFramework, PROMISE } from './acceptance.ts';
import { readRecordings } from './recording.ts';
import { startStandIn } from './stand-in.ts';
import { openWorld } from './world.ts';

for (const recording of readRecordings())
  test.concurrent(`${recording.name}, as recorded: ${PROMISE}`, async (context) => {
    const world = await openWorld(context);
    await checkFramework(world, await startStandIn(world, recording), recording);
  });
