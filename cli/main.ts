#!/usr/bin/env node
import { Command } from 'commander';
import manifest from '../package.json' with { type: 'json' };
import { isDemonstration } from '../runtime/data-folder.ts';
import { attach, detach } from './attach.ts';
import { balance } from './balance.ts';
import { clean } from './clean.ts';
import { consumer } from './consumer.ts';
import { deadLetters } from './dead-letters.ts';
import { deskUser, firstLogin } from './desk-user.ts';
import { doctor } from './doctor.ts';
import { erase } from './erase.ts';
import { grants } from './grants.ts';
import { importQueue } from './import-queue.ts';
import { init } from './init.ts';
import { kafkaRelay } from './kafka-relay.ts';
import { groups, lanes } from './lanes.ts';
import { libraries } from './libraries.ts';
import { logs } from './logs.ts';
import { messages, schedules } from './messages.ts';
import { migrate } from './migrate.ts';
import { notify } from './notify.ts';
import { audit, operations } from './operations.ts';
import { recovery } from './recovery.ts';
import { republish } from './republish.ts';
import { retire } from './retire.ts';
import { source } from './source.ts';
import { describeConfig, start } from './start.ts';
import { status } from './status.ts';
import { stop } from './stop.ts';
import { token } from './token.ts';
import { verify } from './verify.ts';
import { storefront, web } from './web.ts';
import { isError } from '../runtime/errors.ts';

const program = new Command('order-ingestion').description(manifest.description).version(manifest.version);
const COMMANDS = [
  ...[init, start, stop, logs, clean],
  ...[consumer, web, source, kafkaRelay],
  ...[status, deadLetters, operations, lanes, groups, messages, schedules, erase, audit],
  ...[
    attach,
    detach,
    retire,
    importQueue,
    migrate,
    grants,
    doctor,
    notify,
    balance,
    verify,
    republish,
    recovery,
    deskUser,
    token,
    libraries,
  ],
];
for (const command of COMMANDS) program.addCommand(command);
program.addCommand(storefront, { hidden: !isDemonstration() });
for (const command of [firstLogin, describeConfig]) program.addCommand(command, { hidden: true });

try {
  await program.parseAsync();
} catch (error) {
  // Our own errors say what to do. For others, the stack is useful.
  if (!(isError(error) && 'code' in error)) throw error;
  process.stderr.write(`${error.message}\n`);
  process.exit(1);
}
