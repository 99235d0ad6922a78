// A desk that declares no queues, for the virtual hosts `home` and `staging`. Both have the same queues and the same messages.
// The dumps of all releases since 1.8.0 are opened with this config, so keep its flags and the names of the queues and virtual hosts.
import { createHash } from 'node:crypto';
import { createDeskSystem, type RunningDesk } from './desk-system.ts';

/** Only `billing` and `stopped` get retries. */
export const WITHOUT_RETRIES = ['refunds', 'mail', 'retired', 'audit', 'slow', 'busy'];
export const SERVICES = ['billing', 'stopped', ...WITHOUT_RETRIES];

/** The names of the virtual hosts are part of what a desk stores, so a dump is restored under the same names. */
export async function createPlatform(release: string) {
  const stem = `release-${release}-`;
  const flags = { vhost: [`${stem}*`], take: ['*'], retry: ['50ms', '12h'], noRetry: WITHOUT_RETRIES };
  const system = await createDeskSystem(flags, { broker: false, homeName: `${stem}home` });
  const hosts = new Map([
    ['home', system.home],
    ['staging', await system.addHost(`${stem}staging`)],
  ]);
  return { ...system, hosts };
}

export type Platform = Awaited<ReturnType<typeof createPlatform>>;

interface Details {
  kind: string;
  state: string;
  cycle: number;
  died_in?: string;
  error_message: string | null;
  history: { action: string; comment: string | null; to?: string }[];
  sends: { cycle: number; origin: string; state: string; queue: string | null }[];
}

/** Reads the facts about a letter that every later release has to show, too. */
export async function readFacts({ ask, download }: RunningDesk, id: string) {
  const { kind, state, cycle, died_in, error_message, history, sends } = (await ask(`/v0/dead-letters/${id}`))
    .body as Details;
  const original = await download(`/v0/dead-letters/${id}/original`);
  const bytes = Buffer.from(await original.arrayBuffer());
  return {
    kind,
    state,
    cycle,
    died_in,
    error_message,
    body_hash: original.ok ? createHash('sha256').update(bytes).digest('hex') : null,
    history: history.map(({ action, comment, to }) => ({ action, comment, to })),
    // A dump lists only the sends that have started.
    sends: sends
      .filter(({ state }) => state !== 'due')
      .map(({ cycle, origin, state, queue }) => ({ cycle, origin, state, queue })),
  };
}

/** A line of `platform-letters.ndjson`. */
export interface DumpedLetter {
  host: string;
  name: string;
  id: string;
  facts: Awaited<ReturnType<typeof readFacts>>;
}
