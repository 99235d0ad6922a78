// Chooses which queues of a pattern to count in each round. A round counts a limited number, so its cost does not grow with the number of
// queues.
import type { BrokerConnection } from '../../rabbitmq/connection.ts';
import type { Survey } from '../../rabbitmq/survey.ts';
import type { StallMonitor } from '../../rabbitmq/foreign/stalls.ts';

/** A round counts up to this many quiet queues, and as many busy ones, which have had letters in the last `LATELY` milliseconds. */
const PER_ROUND = 25;
const LATELY = 900_000;
/** How long we skip a queue after we could not count it, or could not take a letter from it, in milliseconds. */
const REST = 2_000;

export function createRoundRobin(stalls: StallMonitor) {
  /** Maps each queue to the time when it last had letters. The one that has waited longest for its turn comes first. */
  let queues = new Map<string, number>();
  const restsUntil = new Map<string, number>();
  const rest = (name: string) => void restsUntil.set(name, performance.now() + REST);

  function next(): string[] {
    const now = performance.now();
    const lists: [quiet: string[], busy: string[]] = [[], []];
    for (const [name, until] of restsUntil) if (until < now) restsUntil.delete(name);
    for (const [name, at] of queues) {
      const list = lists[now - at < LATELY ? 1 : 0];
      if (list.length < PER_ROUND && !restsUntil.has(name) && !stalls.skips(name)) list.push(name);
    }
    return lists.flat();
  }

  function asked(name: string, hasLetters: boolean): void {
    const at = queues.get(name) ?? -Infinity;
    queues.delete(name);
    queues.set(name, hasLetters ? performance.now() : at);
  }

  return {
    rest,
    /** Replaces the list of queues. Returns true if it has changed. */
    set(names: readonly string[]): boolean {
      const [before, wanted] = [queues, new Set(names)];
      stalls.keepOnly(wanted);
      const added = names.flatMap((name): [string, number][] => (before.has(name) ? [] : [[name, -Infinity]]));
      queues = new Map([...added, ...[...before].filter(([name]) => wanted.has(name))]);
      return added.length > 0 || queues.size !== before.size;
    },
    /** Skips a queue until `set` lists it again. */
    remove: (name: string) => void queues.delete(name),
    /** Counts this round's queues. `consumed` lists those with a consumer, and `filled` the others that have letters. */
    async ask(connection: BrokerConnection, survey: Survey | undefined) {
      const { counts, refusals } = await stalls.count(connection, next());
      const [filled, consumed]: [string[], string[]] = [[], []];
      for (const [name, { ready, consumers }] of counts) {
        if (consumers > 0) consumed.push(name);
        else if (ready > 0) filled.push(name);
        asked(name, ready > 0);
      }
      for (const [name, code] of refusals) {
        // If our user may not count the queue, we rely on the statistics.
        if (code === 403 && survey?.queues.get(name)?.statistics?.ready) filled.push(name);
        asked(name, false);
        rest(name);
      }
      return { filled, consumed };
    },
  };
}
