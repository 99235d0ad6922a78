import { Command, InvalidArgumentError } from 'commander';
import type { ReadySystem } from '../local/running.ts';
import { openProject } from './project.ts';

function readPort(text: string): number {
  if (/^\d+$/.test(text) && Number(text) >= 1024 && Number(text) <= 65_535) return Number(text);
  throw new InvalidArgumentError('It must be a port from 1024 to 65535.');
}

export const start = new Command('start')
  .description('runs a consumer, the dashboard and the servers that they need. Ctrl-C stops them and keeps the data')
  .option(
    '--watch',
    'restarts our processes, but not the servers, when the config, its imports or its SQL files change',
  )
  .option('--inspect [port]', 'lets a debugger attach to the consumer on 127.0.0.1, by default on port 9229', readPort)
  .addHelpText(
    'after',
    `
With --watch, the processes keep running if a changed config cannot be loaded. After a change to packages, .env, ports
or the number of consumers, run the command again. Both options run without Docker.`,
  )
  .action(async ({ watch = false, inspect }: { watch?: boolean; inspect?: number | true }) => {
    const { config, env } = await openProject(true);
    const launcher = await import('../local/start.ts');
    const hasTables = Object.values(config.sources).some(({ attached }) => attached);
    const copies = hasTables ? await import('./start/copies.ts') : undefined;
    await copies?.refuseCopyOntoItself(config, env.DESTINATION_DATABASE_URL);
    const onReady = (system: ReadySystem) => void copies?.showFirstCopy(config, system);
    // Exit explicitly, so that an open client connection can't keep the process alive.
    process.exit(
      await launcher.start(process.env, config, { watch, inspect: inspect === true ? 9229 : inspect, onReady }),
    );
  });

/** `start --watch` runs this command after each change. */
export const describeConfig = new Command('describe-config').action(async () => {
  const { config } = await openProject(true, { isQuiet: true });
  const watch = await import('../local/watch.ts');
  process.stdout.write(watch.describeConfig(config), () => process.exit(0));
});
