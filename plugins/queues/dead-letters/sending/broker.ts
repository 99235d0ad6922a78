// The connection through which dead letters return to their queues, and what we know about their broker.
import type { VirtualHost } from '../../../../db/destination/dead-letters/origins.ts';
import { Unavailable } from '../../../../messages/failure.ts';
import { countsOn, mayBeUnreal } from '../../../../rabbitmq/confirmed-counts.ts';
import { type BrokerConnection, onChannel, replyCodeOf } from '../../../../rabbitmq/connection.ts';
import type { BrokerSettings } from '../../../../rabbitmq/declare.ts';
import { type Hazard, hazard } from '../../../../rabbitmq/hazards/hazard.ts';
import { findMissingToRoute, findMissingToWrite } from '../../../../rabbitmq/permissions.ts';
import { joinProperties, splitProperties } from '../../../../rabbitmq/raw-properties.ts';
import { reconnecting } from '../../../../rabbitmq/reconnect.ts';
import { STATISTICS_LAG, type Survey, type Surveyor } from '../../../../rabbitmq/survey.ts';
import { inTime, shareReading } from '../../../../runtime/abort.ts';
import { isError } from '../../../../runtime/errors.ts';
import { rememberingAll } from '../../../../runtime/remembering.ts';
import { unlessRefused } from '../../inspect.ts';
import type { ForeignQueue } from '../../queue.ts';
import { connectTo } from '../../reader.ts';
import type { TimedDepth } from './gate.ts';
import { isAt } from '../origin.ts';
import { type Changes, propertiesFor } from './properties.ts';
import { createPublisher, type Publisher, refusalOf } from './publish.ts';
import { bindRedriveExchange, patternOf, type RedriveExchange } from '../../../../rabbitmq/redrive-exchange.ts';
import type { Lookups, Plan, Through } from './route.ts';
import { missingQueue, type Refused } from './target.ts';

interface Return extends Plan {
  rawProperties: Buffer;
  body: Buffer;
  changes: Omit<Changes, 'keepsUser'>;
}

/** `warning` describes a change that had to be made to the message. */
export type Sent = { warning?: string } | Refused | { waitsFor: Hazard };

/** These share one deadline, and reject with `Unavailable` once it has passed. A send that times out may still have been delivered. */
export interface Broker extends Lookups {
  /** Counts that began before `since`, a value of `performance.now()`, are not reused. */
  depthOf: (queue: string, since?: number) => Promise<TimedDepth | 'missing' | 'down' | undefined>;
  send: (letter: Return) => Promise<Sent>;
  /** Whether our connection leads to this virtual host. */
  isAt: (host: VirtualHost) => Promise<boolean>;
  deadline: number;
}

interface Session {
  connection: BrokerConnection;
  publish: Publisher['publish'];
  /** Resolves when the broker accepts messages. */
  isOpen: Promise<unknown>;
  cache?: ReturnType<typeof cacheOf>;
}

/** The connection's idle timeout, in milliseconds. Redrives are rare, and handlers have no shutdown hook to close the connection. */
const LINGER = 2_000;
/** How long a survey and the counts of a queue are reused, in milliseconds. */
const SURVEY_INTERVAL = 2_000;
const COUNT_INTERVAL = 1_000;

/** `timeout` is in milliseconds. */
export function createSender(queue: ForeignQueue, rabbitmq: BrokerSettings, surveyor: Surveyor, timeout: number) {
  const open = () =>
    reconnecting(async () => sessionOf(await connectTo(queue, rabbitmq, `sending back ${queue.source}`)));
  let sessions = open();
  let running = 0;
  let idle: NodeJS.Timeout | undefined;
  /** Cached answers from before this time are stale. */
  let validSince = performance.now();
  /** The other program's exchanges that have refused or returned a letter, although the survey and our permissions allow them. */
  const avoided = new Set<string>();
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
      const done = await inTime(working, Math.max(0, deadline - performance.now()));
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
    },
    /** Returns the broker operations for one dead letter. */
    async begin(): Promise<Broker> {
      const deadline = performance.now() + timeout;
      const { major, found } = await request(deadline, async (_, { connection }) => ({
        major: connection.major,
        found: await surveyor.read(validSince, SURVEY_INTERVAL),
      }));
      // An old survey would be wrong about consumers and bindings, and we are more cautious without one.
      const view = found.error === undefined ? found : { error: found.error };
      return {
        ...{ view, major, deadline },
        depthOf: (name, since) =>
          request(deadline, async ({ counter }) => withStatistics(await counter(name)(since), name, view.survey)),
        missingPermissions: async (through) =>
          typeof through === 'string' && avoided.has(through)
            ? [`write exchange ${through}`]
            : request(deadline, (cache) => cache.missingPermissions(through)),
        isAt: (host) => request(deadline, (cache) => cache.isAt(host)),
        send: (letter) => request(deadline, (cache, session) => send(session, cache, letter, avoided)),
      };
    },
  };
}

function sessionOf(connection: BrokerConnection): Session {
  const { publish } = createPublisher(connection);
  // During a resource alarm, the broker accepts a connection's first message but does not confirm it, and only then reports the alarm. Make
  // that message an empty probe, because an unconfirmed dead letter would be sent twice.
  const empty = { exchange: '', routingKey: '', properties: joinProperties({}), body: Buffer.alloc(0) };
  return { connection, publish, isOpen: publish(empty) };
}

type Cache = ReturnType<typeof cacheOf>;

const cacheOf = (connection: BrokerConnection) => ({
  since: performance.now(),
  counter: rememberingAll((queue: string) => {
    let isRefused = false;
    const read = async () => {
      // Each refusal leaves an error in the broker's log, so we ask only once.
      const counts = isRefused ? 'refused' : await count(connection, queue);
      isRefused = counts === 'refused';
      return counts;
    };
    return shareReading(read, () => COUNT_INTERVAL);
  }),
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

async function count(
  connection: BrokerConnection,
  queue: string,
): Promise<TimedDepth | 'missing' | 'down' | 'refused'> {
  const at = performance.now();
  try {
    return await onChannel(connection, async (channel) => {
      const openedAt = performance.now();
      const counts = await countsOn(channel, queue);
      const delay = performance.now() - openedAt - (openedAt - at);
      return { ...counts, at, ...(mayBeUnreal(counts, delay) && { ready: Infinity }) };
    });
  } catch (error) {
    // The broker also returns 404 when the queue's node is down, so check the error text.
    if (replyCodeOf(error) === 404) return String(error).includes('no queue') ? 'missing' : 'down';
    return unlessRefused(error);
  }
}

/** Adds the programs that poll the queue. If the broker refuses to count, falls back on the survey, which lags. */
function withStatistics(counts: Awaited<ReturnType<typeof count>>, name: string, survey: Survey | undefined) {
  const { statistics, consumers = [] } = survey?.queues.get(name) ?? {};
  const pollers = Number(statistics?.isPolled ?? 0);
  if (typeof counts === 'object') return { ...counts, consumers: counts.consumers + pollers };
  if (counts !== 'refused') return counts;
  if (!survey || !statistics) return undefined;
  return { ready: statistics.ready, consumers: consumers.length + pollers, at: survey.takenAt - STATISTICS_LAG };
}

async function send(
  session: Session,
  { bind, refusedUsers }: Cache,
  letter: Return,
  avoided: Set<string>,
): Promise<Sent> {
  const { route, through, body, changes } = letter;
  const { queue, routingKey = queue } = route;
  const unbound = typeof through === 'object' && (await bind(through, patternOf(routingKey)));
  if (unbound) return unbound;
  const properties = splitProperties(letter.rawProperties);
  const user = properties.userId?.toString();
  const exchange = typeof through === 'string' ? through : through.name;
  const publishAs = (keepsUser: boolean) =>
    session.publish({
      ...{ exchange, routingKey, mark: changes.mark },
      sort: JSON.stringify([exchange, patternOf(routingKey), keepsUser && user, changes.cc]),
      properties: joinProperties(propertiesFor(properties, { ...changes, keepsUser })),
      body,
    });
  let keepsUser = user === undefined || !refusedUsers.has(user);
  let outcome = await publishAs(keepsUser);
  if (user !== undefined && typeof outcome === 'object' && outcome.refusal.includes('user_id property')) {
    refusedUsers.add(user);
    outcome = await publishAs((keepsUser = false));
  }
  if (outcome === 'confirmed')
    return keepsUser
      ? {}
      : { warning: `its user_id ${user} is now in a header. To keep it, give our RabbitMQ user the tag impersonator` };
  if (outcome === 'rejected')
    return {
      waitsFor: hazard(
        'wait',
        `queue ${queue} rejects messages, probably because it is full`,
        'Letters continue once it has room',
      ),
    };
  // No probe shows topic permissions, and a binding may have changed since the survey. The next try uses our own exchange.
  if (
    typeof through === 'string' &&
    through !== '' &&
    (outcome === 'returned' || /ACCESS_REFUSED|NOT_FOUND/.test(outcome.refusal))
  ) {
    avoided.add(through);
    return {
      waitsFor: hazard(
        'wait',
        `queue ${queue} cannot be reached through exchange ${through}`,
        'Letters take another way',
      ),
    };
  }
  return outcome === 'returned' ? missingQueue(queue) : outcome;
}
