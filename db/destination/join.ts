// Adds a consumer or a web process to those that use the destination.
import { type ConfigSummary, refusalOf, schemaOf, summarize, warningsOfSchema } from '../../messages/config-summary.ts';
import type { Lanes } from '../../messages/lanes.ts';
import type { Kinds } from '../../messages/message-kind.ts';
import { mistakesOfSenders } from '../../messages/mistakes.ts';
import { unlessAborted } from '../../runtime/abort.ts';
import type { Host } from '../../runtime/lifecycle.ts';
import { mistakesAmong } from '../../runtime/options.ts';
import { createTasks } from '../../runtime/tasks.ts';
import type { Pool } from '../pool.ts';
import { ConfigConflictError, locateLanes, readConfigs, saveConfig, withConfigsLocked } from './configs.ts';
import { applyPauses } from './pauses.ts';
import { type PrefixSettings, readPrefix, registerPrefix } from './prefix.ts';
import { type FormerBroker, leaveBroker } from './recovery/leave-broker.ts';
import { createPresence, PRESENCE_INTERVAL } from './status/presence.ts';

interface JoinOptions {
  role: ConfigSummary['role'];
  pool: Pool;
  destinationUrl: string;
  prefixes: PrefixSettings;
  kinds: Kinds;
  lanes: Lanes;
  channels?: readonly { name: string }[];
  warnings: readonly string[];
  /** Only given for `broker: false`. */
  leaves: FormerBroker | undefined;
}

/**
 * Returns the function that a process calls whenever it has prepared the destination. A consumer passes its setting `LANES`. The first call
 * locates `lanes`, and rejects with a `ConfigConflictError` if this config cannot run beside the others.
 */
export function createJoin(options: JoinOptions, host: Host) {
  const { role, pool, destinationUrl, prefixes, kinds, lanes, channels = [], warnings, leaves } = options;
  for (const warning of warningsOfSchema(destinationUrl)) host.logger.warn(warning);
  const ofProcess = { role, schema: schemaOf(destinationUrl), channels: channels.map(({ name }) => name) };
  const list = createPresence(role, !leaves, pool, host);
  let last: { wanted: readonly string[] | undefined; ofSenders: string[] } | undefined;
  const tasks = createTasks(host.logger);
  host.closers.push('mistakes of senders', tasks.stop);
  tasks.start({
    name: 'mistakes',
    interval: PRESENCE_INTERVAL,
    async runOnce(stop) {
      if (last && last.ofSenders.join() !== mistakesOfSenders(kinds).join())
        await unlessAborted(join(last.wanted), stop);
    },
  });
  return join;

  async function join(wanted?: readonly string[]): Promise<void> {
    const ofSenders = mistakesOfSenders(kinds);
    // A process that is already running may continue beside those that bring a broker.
    if (leaves && !last) await leaveBroker(pool, leaves, host.logger);
    // The first prefix is stored only once the broker has responded, so that a deploy with a wrong URL can be rolled back.
    if (!leaves && (await readPrefix(pool)) !== undefined) await registerPrefix(pool, prefixes);
    await withConfigsLocked(pool, async (client) => {
      if (!last) await locateLanes(client, lanes);
      const summary = {
        ...ofProcess,
        ...summarize(kinds, lanes),
        mistakes: [...mistakesAmong(warnings), ...ofSenders],
      };
      const refusal = !last && refusalOf(summary, await readConfigs(client));
      if (refusal) throw new ConfigConflictError(refusal);
      // A pause that was written directly to a lane belongs to the kinds that had it before this config came.
      await applyPauses(client);
      await list(client, { lanes: wanted ? lanes.select(wanted) : [], config: await saveConfig(client, summary) });
      await applyPauses(client);
    });
    last = { wanted, ofSenders };
  }
}
