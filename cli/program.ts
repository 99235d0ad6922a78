import { Command } from 'commander';
import manifest from '../package.json' with { type: 'json' };
import { attach, detach } from './attach.ts';
import { balance } from './balance.ts';
import { clean } from './clean.ts';
import { consumer } from './consumer.ts';
import { deadLetters } from './dead-letters.ts';
import { desk } from './desk.ts';
import { deskUser, firstLogin } from './desk-user.ts';
import { doctor } from './doctor.ts';
import { erase } from './erase.ts';
import { grants } from './grants.ts';
import { importQueue } from './import-queue.ts';
import { init } from './init.ts';
import { kafkaRelay } from './kafka-relay.ts';
import { known } from './known.ts';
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
import { retries } from './retries.ts';
import { source } from './source.ts';
import { describeConfig, start } from './start.ts';
import { status } from './status.ts';
import { stop } from './stop.ts';
import { token } from './token.ts';
import { verify } from './verify.ts';
import { web } from './web.ts';

/** The help and the reference show these groups, with the everyday commands first. */
export const GROUPS = {
  'On your machine': [init, start, stop, logs, clean],
  'On call': [status, deadLetters, retries, known, operations, lanes, groups, messages, schedules, erase, audit],
  Processes: [consumer, web, desk, source, kafkaRelay],
  'Tables and queues': [attach, detach, verify, republish, balance, retire, importQueue],
  Administration: [doctor, migrate, grants, notify, deskUser, token, recovery, libraries],
};

export const program = new Command('order-ingestion').description(manifest.description).version(manifest.version);
for (const [title, commands] of Object.entries(GROUPS)) {
  program.commandsGroup(`${title}:`);
  for (const command of commands) program.addCommand(command);
}
// This puts `help` into the last group. Otherwise, it would get a separate heading.
program.helpCommand(true);
for (const command of [firstLogin, describeConfig]) program.addCommand(command, { hidden: true });
