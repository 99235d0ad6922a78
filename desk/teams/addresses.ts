// Finds the virtual host of another program's queue, and its name there, from the name under which we show it.
import { readVirtualHostNames } from '../store/origins.ts';
import type { Database } from '../../db/pool.ts';
import { isForeign, type Kinds, namesOfForeign } from '../../messages/message-kind.ts';
import { nameInBroker, type QueueAddress } from '../../messages/virtual-hosts.ts';

export type LocatedQueue = QueueAddress & { kind: string };

export interface QueueAddresses {
  /** The kinds that hold the letters of other programs, including those of virtual hosts that this process has not listed yet. */
  foreignKinds: string[];
  /** Returns an empty string for the virtual host of a URL that no consumer has read yet. */
  virtualHostOf: (kind: string) => string;
  /** `candidates` are the kinds to which the queue may belong. If the list is empty, it may belong to any. */
  addressOf: (shown: string, candidates: readonly string[]) => LocatedQueue;
}

export async function readQueueAddresses(database: Database, kinds: Kinds): Promise<QueueAddresses> {
  const names = await readVirtualHostNames(database);
  const foreignKinds = [...new Set([...namesOfForeign(kinds), ...names.keys()])].filter((one) => isForeign(kinds, one));
  const virtualHostOf = (kind: string) => kinds.get(kind)?.virtualHost ?? names.get(kind) ?? '';

  function addressOf(shown: string, candidates: readonly string[]): LocatedQueue {
    const fitting = (candidates.length > 0 ? candidates : foreignKinds).flatMap((kind) => {
      const name = nameInBroker(shown, kinds.get(kind));
      return name === undefined ? [] : { name, virtualHost: virtualHostOf(kind), kind };
    });
    // Every name fits the virtual host of the URL, so prefer the one that explains the longest suffix.
    const [best] = fitting.toSorted((a, b) => a.name.length - b.name.length);
    const [kind = ''] = candidates;
    return best ?? { name: shown, virtualHost: virtualHostOf(kind), kind };
  }
  return { foreignKinds, virtualHostOf, addressOf };
}
