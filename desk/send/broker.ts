// The connection through which dead letters return to their queues, and what we know about their broker.
import type { VirtualHost } from '../store/origins.ts';
import { textOf, Unavailable } from '../../messages/failure.ts';
import { type BrokerConnection, onChannel, replyCodeOf } from '../../rabbitmq/connection.ts';
import type { BrokerSettings } from '../../rabbitmq/declare.ts';
import { type Hazard, hazard } from '../../rabbitmq/hazards/hazard.ts';
import { findMissingToRoute, findMissingToWrite } from '../../rabbitmq/permissions.ts';
import { joinProperties, type SplitProperties } from '../../rabbitmq/raw-properties.ts';
import { reconnecting } from '../../rabbitmq/reconnect.ts';
import type { Surveyor } from '../../rabbitmq/survey.ts';
import { inTime, shareReading } from '../../runtime/abort.ts';
import { isError } from '../../runtime/errors.ts';
import { rememberingAll } from '../../runtime/remembering.ts';
import type { ForeignQueue } from '../../rabbitmq/foreign/queue.ts';
import { connectTo } from '../../rabbitmq/foreign/reader.ts';
import { type Counted, createCounter, withStatistics } from './depth.ts';
import { isAt } from '../plan/origin.ts';
import { createPollerCheck } from './pollers.ts';
import { type Changes, propertiesFor } from './properties.ts';
import {
  createPublisher,
  publishAsUser,
  type Publisher,
  type Publishing,
  publishInOrder,
  refusalOf,
} from './publish.ts';
import { bindRedriveExchange, patternOf, type RedriveExchange } from '../../rabbitmq/redrive-exchange.ts';
import { type Lookups, nameOf, type Plan, type Through } from './route.ts';
import { missingQueue, type Refused } from './target.ts';

/**
 * The broker's answer to a publication. `warning` describes a change that we had to make to it. After an `error`, it may or may not be in
 * its queue.
 */
export type Answer = { isConfirmed: true; warning?: string } | Refused | { waitsFor: Hazard } | { error: unknown };

export interface Outgoing {
  plan: Plan;
  properties: SplitProperties;
  body: Buffer;
  changes: Omit<Changes, 'keepsUser'>;
}

/** The lookups share one deadline, and reject with `Unavailable` once it has passed. */
export interface Broker extends Lookups {
  /** Counts that began before `since`, a value of `performance.now()`, are not reused. */
  depthOf: (queue: string, since?: number) => Promise<Counted>;
  /** Resolves with an answer for each letter, and never rejects. It waits for as long as the connection lasts. */
  send: (letters: readonly Outgoing[], keepsOrder: boolean) => Promise<Answer[]>;
  /** Whether our connection leads to this virtual host. */
  isAt: (host: VirtualHost) => Promise<boolean>;
  deadline: number;
}

interface Session extends Publisher {
  connection: BrokerConnection;
  /** Resolves when the broker accepts messages. */
  isOpen: Promise<unknown>;
  cache?: ReturnType<typeof cacheOf>;
}

/** The connection's idle timeout, in milliseconds. Sends are rare, so we don't keep it open between them. */
const LINGER = 2_000;
/** How long a survey and the counts of a queue are reused, in milliseconds. */
const SURVEY_INTERVAL = 2_000;
const COUNT_INTERVAL = 1_000;

/** `timeout` is in milliseconds. */
export function createBrokerAccess(queue: ForeignQueue, rabbitmq: BrokerSettings, surveyor: Surveyor, timeout: number) {
  const open = () =>
    reconnecting(async () => sessionOf(await connectTo(queue, rabbitmq, `sending back ${queue.source}`)));
  let sessions = open();
  let running = 0;
  let idle: NodeJS.Timeout | undefined;
  /** Cached answers from before this time are stale. */
  let validSince = performance.now();
  /** The other program's exchanges that have refused or returned a letter, although the survey and our permissions allow them. */
  const avoided = new Set<string>();
  /** The ways that our user may take. Each probe leaves errors in the broker's log, and a later refusal of a letter is reported anyway. */
  const permitted = new Set<string>();
  const pollerCheckOf = rememberingAll(createPollerCheck);
  const close = () => {
    void sessions.close();
    sessions = open();
  };

  async function request<T>(deadline: number, work: (cache: Cache, session: Session) => Promise<T>): Promise<T> {
    running += 1;
    clearTimeout(idle);
    try {
      const working = sessions.use(async (session) => {
        await session.isOpen;
        if (session.connection.isBlocked()) return 'blocked';
        if (performance.now() >= deadline) return undefined;
        if (!session.cache || session.cache.since < validSince) session.cache = cacheOf(session.connection);
        return { result: await work(session.cache, session) };
      });
      const done = await (deadline === Infinity ? working : inTime(working, Math.max(0, deadline - performance.now())));
      if (done === undefined) throw new Error(`it did not answer within ${timeout} ms`);
      if (done === 'blocked') throw new Error('it blocks publishing because of a memory or disk alarm');
      return done.result;
    } catch (error) {
      throw new Unavailable(`the broker of ${queue.source}`, { cause: error });
    } finally {
      running -= 1;
      if (running === 0) idle = setTimeout(close, LINGER).unref();
    }
  }

  return {
    /** Call this for a new redrive. Its operator has probably just fixed something in the broker. */
    forget(): void {
      validSince = performance.now();
      avoided.clear();
      permitted.clear();
    },
    /** Never rejects. */
    close(): Promise<void> {
      clearTimeout(idle);
      return sessions.close();
    },
    /** Returns the broker operations for one batch of letters. */
    async begin(): Promise<Broker> {
      const deadline = performance.now() + timeout;
      const found = await request(deadline, () => surveyor.read(validSince, SURVEY_INTERVAL));
      // An old survey would be wrong about consumers and bindings, and we are more cautious without one.
      const view = found.error === undefined ? found : { error: found.error };
      return {
        ...{ view, deadline },
        async depthOf(name, since) {
          const counts = await request(deadline, ({ counter }) => counter(name)(since));
          return withStatistics(counts, name, view.survey, pollerCheckOf(name)(view.survey));
        },
        async missingPermissions(through) {
          if (typeof through === 'string' && avoided.has(through)) return [`write exchange ${through}`];
          const key = JSON.stringify(through);
          const missing = permitted.has(key)
            ? []
            : await request(deadline, (cache) => cache.missingPermissions(through));
          if (missing.length === 0) permitted.add(key);
          return missing;
        },
        isAt: (host) => request(deadline, (cache) => cache.isAt(host)),
        async send(letters, keepsOrder) {
          const answers: Answer[] = [];
          const sending = { hasBegun: false };
          const sendAll = async (cache: Cache, session: Session) => {
            const plans = [...new Set(letters.map(({ plan }) => plan))];
            const senders = new Map<Plan, Awaited<ReturnType<typeof prepare>>>();
            for (const plan of plans) senders.set(plan, await prepare(session, cache, plan, avoided));
            sending.hasBegun = true;
            // We wait for all answers, because a letter that the broker has confirmed must not be sent again.
            const all = letters.map((one, n) => {
              const { mayOvertake, start } = senders.get(one.plan)?.(one) as Publishing<Answer>;
              return {
                mayOvertake: () => keepsOrder && mayOvertake(),
                start: async () => (answers[n] = await start()),
              };
            });
            for (const end of await publishInOrder(all)) if (end.status === 'rejected') throw end.reason;
          };
          const error: unknown = await request(Infinity, sendAll).catch((cause: unknown) => cause);
          const unanswered = sending.hasBegun ? { error } : waitFor(textOf(error), 'Letters continue once it is back');
          return letters.map((_, n) => answers[n] ?? unanswered);
        },
      };
    },
  };
}

function sessionOf(connection: BrokerConnection): Session {
  const { publish, isAlone } = createPublisher(connection);
  // During a resource alarm, the broker accepts a connection's first message but does not confirm it, and only then reports the alarm. Make
  // that message an empty probe, because an unconfirmed dead letter would be sent twice.
  const empty = { exchange: '', routingKey: '', properties: joinProperties({}), body: Buffer.alloc(0) };
  return { connection, publish, isAlone, isOpen: publish(empty) };
}

type Cache = ReturnType<typeof cacheOf>;

const cacheOf = (connection: BrokerConnection) => ({
  since: performance.now(),
  counter: rememberingAll((queue: string) => shareReading(createCounter(connection, queue), () => COUNT_INTERVAL)),
  missingPermissions: cached(async (through: Through): Promise<string[]> => {
    if (typeof through === 'string') return findMissingToWrite(connection, [through]);
    const { name, queue, original, siblings } = through;
    const lists = await Promise.all([
      ...[name, ...siblings.map((one) => one.name)].map((own, n) =>
        findMissingToRoute(connection, own, n ? undefined : queue),
      ),
      findMissingToWrite(connection, [original, ...siblings.map((one) => one.original)]),
    ]);
    return lists.flat();
  }),
  isAt: cached((host: VirtualHost) => isAt(connection, host)),
  bind: cached((exchange: RedriveExchange, pattern: string) =>
    onChannel(connection, (channel) => bindRedriveExchange(channel, exchange, pattern)).catch((error: unknown) => {
      if (isError(error) && replyCodeOf(error) !== undefined) return refusalOf(error);
      throw error;
    }),
  ),
  /** The `user_id` values that the broker has rejected. */
  refusedUsers: new Set<string>(),
});

function cached<Args extends unknown[], T>(ask: (...args: Args) => Promise<T>): (...args: Args) => Promise<T> {
  const answer = rememberingAll((key: string) => ask(...(JSON.parse(key) as Args)));
  return (...args) => answer(JSON.stringify(args));
}

/** Returns a function that prepares to publish a letter along the plan. */
async function prepare(
  session: Session,
  { bind, refusedUsers }: Cache,
  { route, through }: Plan,
  avoided: Set<string>,
) {
  const { queue, routingKey = queue } = route;
  const pattern = patternOf(routingKey);
  const unbound = typeof through === 'object' && (await bind(through, pattern));
  const exchange = nameOf(through);
  const sortOf = ({ properties, changes }: Outgoing, keepsUser: boolean) =>
    JSON.stringify([exchange, pattern, keepsUser && properties.userId?.toString(), changes.cc]);

  function mayOvertake(letter: Outgoing): boolean {
    const keepsUser = !refusedUsers.has(letter.properties.userId?.toString() ?? '');
    return session.isAlone({ body: letter.body, sort: sortOf(letter, keepsUser) });
  }

  async function publish(letter: Outgoing): Promise<Answer> {
    if (unbound) return unbound;
    const { properties, body, changes } = letter;
    const user = properties.userId?.toString();
    const { outcome, keepsUser } = await publishAsUser(session.publish, user, refusedUsers, (keeps) => ({
      exchange,
      routingKey,
      mark: changes.mark,
      sort: sortOf(letter, keeps),
      properties: joinProperties(propertiesFor(properties, { ...changes, keepsUser: keeps })),
      body,
    }));
    if (outcome === 'confirmed') return keepsUser ? CONFIRMED : { ...CONFIRMED, warning: withoutUser(user) };
    if (outcome === 'rejected')
      return waitFor(
        `queue ${queue} rejects messages, probably because it is full`,
        'Letters continue once it has room',
      );
    // No probe shows topic permissions, and a binding may have changed since the survey. The next try uses our own exchange.
    const isBarred = outcome === 'returned' || /ACCESS_REFUSED|NOT_FOUND/.test(outcome.refusal);
    if (typeof through === 'string' && through !== '' && isBarred) {
      avoided.add(through);
      return waitFor(`queue ${queue} cannot be reached through exchange ${through}`, 'Letters take another way');
    }
    return outcome === 'returned' ? missingQueue(queue) : outcome;
  }
  return (letter: Outgoing): Publishing<Answer> => ({
    mayOvertake: () => mayOvertake(letter),
    start: () => publish(letter),
  });
}

const CONFIRMED = { isConfirmed: true } as const;

const waitFor = (text: string, remedy: string): Answer => ({ waitsFor: hazard('wait', text, remedy) });

const withoutUser = (user = '') =>
  `its user_id ${user} is now in a header. To keep it, give our RabbitMQ user the tag impersonator`;
