import { Command, InvalidArgumentError } from 'commander';
import { readConfiguration } from '../runtime/configuration.ts';
import { print } from './output.ts';
import type { openProject } from './project.ts';

export const recovery = new Command('recovery').description(
  'has the steps to take after you restore, move or copy the database, or after a loss of data',
);

recovery
  .command('take-over')
  .description('lets a restored or moved database use the broker of the database that it replaces')
  .addHelpText(
    'after',
    '\nStop the consumers first. Never run this on a staging copy with the RABBITMQ_URL of production.\n' +
      'To undo it, run it with the previous database. A new, empty database does not need it once the previous consumers have stopped.\n' +
      'After a restore, consumers may warn about tickets for unknown messages, which is harmless.',
  )
  .action(async () => {
    const { pair } = await import('../db/destination/recovery/pairing.ts');
    const { withMarkers } = await import('../rabbitmq/markers.ts');
    const { pool, broker, logger, kinds } = await openDestination();
    if (!(await import('../messages/message-kind.ts')).hasBroker(kinds)) {
      print('We have no queues of our own in RabbitMQ, so there is nothing to take over. You can start the processes.');
      return pool.end();
    }
    const hasReplaced = await withMarkers(broker, (markers) =>
      pair(pool, markers, { logger, takesOver: true }),
    ).finally(() => pool.end());
    print(
      hasReplaced
        ? 'This database has taken over the broker. You can start the processes.'
        : 'The broker belongs to this database.',
    );
  });

recovery
  .command('replace-broker')
  .description(
    "lets other programs' dead letters go to a new broker or virtual host, which replaces the one they came from",
  )
  .argument('<kind>', 'a kind from deadLettersOf, or dead-letters for the command desk, which needs no config')
  .addHelpText(
    'after',
    '\nRun it with the new RABBITMQ_URL. Never run it with the database of production and the broker of staging.\n' +
      'You do not need it for a new address, or for a broker into which you have imported the definitions of the old one.',
  )
  .action(async (name: string) => {
    const { replaceBroker } = await import('../desk/plan/move.ts');
    const { writeAudit } = await import('../db/destination/access/users.ts');
    const project = await (await import('./desk/config.ts')).openProjectWith(name);
    const { pool, broker, actor } = await openDestination(project);
    try {
      const place = await replaceBroker(pool, project.kind, broker);
      await writeAudit(pool, { actor, action: 'replace_broker', detail: { kind: name, place } });
      print(`The letters of ${name} now belong to ${place}.`);
    } finally {
      await pool.end();
    }
  });

recovery
  .command('forget-broker')
  .description(
    'allows broker: false although RabbitMQ is unreachable, and gives up the messages that are only in its queues',
  )
  .action(async () => {
    const { leaveBroker } = await import('../db/destination/recovery/leave-broker.ts');
    const { pool, logger } = await openDestination();
    await leaveBroker(pool, () => Promise.resolve(undefined), logger).finally(() => pool.end());
    print('This database is not tied to a broker. Send the messages again that were only in its queues.');
  });

recovery
  .command('done')
  .description('ends the report that a server has lost data, once you have sent the messages again')
  .action(async () => {
    const { clearLosses } = await import('../db/destination/recovery/losses.ts');
    const { pool } = await openDestination();
    const losses = await clearLosses(pool).finally(() => pool.end());
    for (const { server } of losses) print(`The loss in the ${server} is no longer reported.`);
    if (losses.length === 0) print('No loss is reported.');
  });

recovery
  .command('pause-copy')
  .description(
    'keeps a copy of your database from running jobs: pauses all lanes and operations, and drops undelivered notifications',
  )
  .action(async () => {
    const { pauseCopy } = await import('../db/destination/recovery/pause-copy.ts');
    const { pool, actor } = await openDestination();
    await pauseCopy(pool, actor).finally(() => pool.end());
    print(
      'All lanes and operations are paused. Resume only the lanes whose handlers cannot reach real customers or services.',
    );
  });

function readDifference(text: string): number {
  if (/^-?[1-9]\d{0,14}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('It must be a whole number other than 0, such as 3 or -3.');
}

recovery
  .command('write-off')
  .description('takes lost or surplus messages of a webhook, a queue or an outbox out of the balance')
  .argument('<source>', 'name of the source, as balance lists it')
  .argument('<difference>', 'the number of lost messages, or a negative number for a surplus', readDifference)
  .action(async (source: string, difference: number) => {
    const { writeOff } = await import('../apis/web/balance/write-off.ts');
    const destination = await openDestination();
    await writeOff(source, difference, destination).finally(() => destination.pool.end());
    print(`A difference of ${difference} was written off for ${source}.`);
  });

recovery
  .command('redrive')
  .description('redrives dead letters without a web process')
  .argument('<ids...>', 'their message IDs')
  .action(async (ids: string[]) => {
    const { redriveDirectly } = await import('../apis/web/dead-letters/direct.ts');
    const destination = await openDestination();
    print(
      `Dead letters that were redriven: ${await redriveDirectly(ids, destination).finally(() => destination.pool.end())}`,
    );
  });

async function openDestination(project?: Awaited<ReturnType<typeof openProject>>) {
  const { env, config } = project ?? (await (await import('./desk/config.ts')).openProjectOrDesk());
  const { prepareDestination } = await import('../db/destination/prepare.ts');
  const { createPool } = await import('../db/pool.ts');
  const { brokerOf } = await import('../rabbitmq/declare.ts');
  const { createLogger } = await import('../runtime/logger.ts');
  const { databaseSettings, destinationSettings, rabbitmqSettings } = await import('../runtime/settings.ts');
  const settings = readConfiguration({ ...databaseSettings, ...destinationSettings, ...rabbitmqSettings }, env);
  const logger = createLogger('recovery', { LOG_LEVEL: 'error', LOG_FORMAT: 'auto' });
  (await import('../db/destination/address.ts')).requireAddress(env);
  // A restored backup may lack migrations.
  await prepareDestination(settings.DESTINATION_DATABASE_URL, config.kinds, logger, settings.MIGRATE === 'on');
  return {
    pool: createPool(settings.DESTINATION_DATABASE_URL, { name: 'recovery', logger, max: 2 }),
    broker: brokerOf(settings),
    logger,
    kinds: config.kinds,
    sources: config.sources,
    env,
    actor: `command line (${(await import('../apis/web/access/token-command.ts')).userOfMachine()})`,
  };
}
