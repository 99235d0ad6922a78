#!/usr/bin/env node
import { isError } from '../runtime/errors.ts';
import { program } from './program.ts';

// Only the help needs the examples, so a running process does not load them.
if (process.argv.some((word) => ['help', '--help', '-h'].includes(word)))
  (await import('./examples.ts')).addExamples(program);

try {
  await program.parseAsync();
} catch (error) {
  // Our own errors say what to do. For others, the stack is useful.
  if (!(isError(error) && 'code' in error)) throw error;
  const settings = error.code === 'CONFIGURATION_INVALID' ? await import('../config/settings.ts') : undefined;
  process.stderr.write(`${settings?.withPrefixHints(error.message, process.env) ?? error.message}\n`);
  process.exit(1);
}
