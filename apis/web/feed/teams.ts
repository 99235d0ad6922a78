// The feeds of members of teams. The main feed counts everything, so each combination of teams gets a feed of its own, which only has
// the outcomes of their retries and redrives.
import { randomUUID } from 'node:crypto';
import { accessOfMember } from '../../../desk/teams/access.ts';
import type { OwnershipReader } from '../../../desk/teams/ownership.ts';
import type { Teams } from '../../../messages/teams.ts';
import type { Task } from '../../../runtime/tasks.ts';
import { createSendsReader } from '../desk/feed.ts';
import { cleanFeed } from '../erasure/feed.ts';
import type { FeedContext } from '../plugin.ts';
import { addAttempts } from './attempts.ts';
import { createFeed, type Feed } from './feed.ts';
import type { FeedClients } from './socket.ts';

/** A feed without a socket is kept for this many milliseconds, for clients that poll or reconnect. */
const KEPT_FOR = 60_000;

interface TeamFeed {
  teams: readonly string[];
  feed: Feed;
  readSends?: ReturnType<typeof createSendsReader>;
  usedAt: number;
}

export function createTeamFeeds(maxAttempts: number) {
  const open = new Map<string, TeamFeed>();
  return {
    open,
    /** Returns the feed of these teams, and opens it if necessary. */
    of: (teams: readonly string[]): Feed => {
      const key = teams.toSorted().join();
      const own = open.get(key) ?? {
        teams,
        feed: createFeed({ copyId: randomUUID(), maxAttempts, now: Date.now() }),
        usedAt: 0,
      };
      own.usedAt = performance.now();
      open.set(key, own);
      return own.feed;
    },
  };
}
export type TeamFeeds = ReturnType<typeof createTeamFeeds>;

type Context = FeedContext & { clients: FeedClients; teams: Teams; readOwnership: OwnershipReader };

export function teamFeedsTask({ open }: TeamFeeds, context: Context): Task {
  const { pool, clients, teams, readOwnership, feed: main } = context;

  async function fill(own: TeamFeed): Promise<void> {
    const { scope } = accessOfMember(own.teams, teams, await readOwnership());
    own.readSends ??= createSendsReader(context);
    const { records, count } = await own.readSends(scope);
    addAttempts(records, { ...context, feed: own.feed }, count);
    await cleanFeed(pool, own.feed);
  }

  function flush({ feed }: TeamFeed): void {
    for (const name of ['endput', 'broker'] as const) feed.connection(name, main.stateOf(name), Date.now());
    const frame = feed.flush(Date.now(), performance.now());
    if (frame) clients.broadcast(frame.bytes, feed);
  }

  return {
    name: 'feeds of teams',
    interval: 1_000,
    restFactor: 2,
    async runOnce() {
      for (const [key, { feed, usedAt }] of open)
        if (!clients.isFollowed(feed) && performance.now() - usedAt > KEPT_FOR) open.delete(key);
      try {
        for (const own of open.values()) await fill(own);
      } finally {
        // The frames also report that the database is unavailable.
        for (const own of open.values()) flush(own);
      }
    },
  };
}
