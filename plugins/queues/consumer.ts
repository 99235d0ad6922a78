// Consumes other programs' queues and stores the messages in the destination, to be processed in their lanes.
import type { ConsumerPart, PartContext } from '../../consumer/plugin.ts';
import { noteHeartbeat } from '../../db/destination/retention/horizons.ts';
import { needsSendOrder } from '../../messages/message-kind.ts';
import { hasRetention, heartbeatIntervalOf } from '../../messages/retention.ts';
import { type BrokerConnection, replyCodeOf } from '../../rabbitmq/connection.ts';
import { declareBindings, declareTopology } from '../../rabbitmq/declare.ts';
import { describeHazard } from '../../rabbitmq/hazards/hazard.ts';
import { realName } from '../../rabbitmq/topology.ts';
import { isRefusedVirtualHost } from '../../rabbitmq/virtual-hosts.ts';
import { follow, inTime, pause, unlessAborted } from '../../runtime/abort.ts';
import { keepRunning } from '../../runtime/keep-running.ts';
import { createMeters } from '../../runtime/meters.ts';
import { createTasks } from '../../runtime/tasks.ts';
import { createOwnership } from '../../desk/read/ownership.ts';
import type { Books } from '../../desk/read/bookkeeping.ts';
import { createFloodLimit } from '../../desk/read/flood.ts';
import { surveyorOf } from '../../rabbitmq/foreign/inspect.ts';
import { CHECK_INTERVAL, openLaneAccess, type Room } from './lane-access.ts';
import { createHazardMonitor, type Outlook } from '../../rabbitmq/foreign/hazard-monitor.ts';
import { createBatchStore } from './batch.ts';
import { readersOf } from '../../desk/plan/selection.ts';
import { brokerUrlOf, queuesOf, type ReadQueue, readQueueOf, topologyOf } from '../../rabbitmq/foreign/queue.ts';
import { connectTo, queueInlet } from '../../rabbitmq/foreign/reader.ts';
import { createSoleReader } from './sole-reader.ts';
import { createStallMonitor } from '../../rabbitmq/foreign/stalls.ts';
import { createSteps, type Step } from '../../rabbitmq/foreign/steps.ts';
import { createTallies, type Tallies } from '../../rabbitmq/foreign/tally.ts';
import { consumeVirtualHosts } from '../../desk/read/virtual-hosts.ts';

/** How often to check whether the lane was paused or has reopened, in milliseconds. */
const WATCH_INTERVAL = 500;
/** How often to look for new hazards while we read, in milliseconds. */
const LOOK_INTERVAL = 2_000;
/** How often to redeclare our bindings, in milliseconds. Bindings are lost if the exchange is deleted and recreated. */
const BIND_INTERVAL = 5_000;
/** How long to keep deliveries unacknowledged while the lane is full, in milliseconds. Must stay below the broker's `consumer_timeout`. */
const LONGEST_HOLD = 10_000;

export const createFailingGauge = (registry: PartContext['registry']) =>
  createMeters(registry).gauge(
    'consumer_queue_failing',
    '1 while an error keeps a queue from being read, otherwise 0.',
    'source',
  );

export const consumeQueues: ConsumerPart = async (context) => {
  const { configuration, kinds, lanes, registry, onState } = context;
  const served = queuesOf(kinds).filter(({ kind }) => lanes.select(configuration.lanes).includes(lanes.of(kind.name)));
  // Fail fast on a missing URL, which is a config error.
  for (const { queue } of served) brokerUrlOf(queue, configuration.rabbitmq);

  const failing = createFailingGauge(registry);
  const problems = new Map<string, string | undefined>();
  // The consumer is not ready until it has tried each queue, because an exchange drops messages until our queue is bound.
  const report = () => {
    if (problems.size === served.length) onState([...problems.values()].find(Boolean));
  };
  report();
  const readings = served.map(({ kind }) => ({
    ...readQueueOf(kinds, kind, configuration.rabbitmq),
    tallies: createTallies(),
  }));
  const tasks = createTasks(context.logger);
  for (const one of readings) tasks.start((await one.watcher?.())?.(one, one.tallies, context));
  const onFailing = (source: string, isFailing: boolean) => failing.set({ source }, Number(isFailing));
  await Promise.all(
    readings.map((one) => {
      const { source, patterns } = one.queue;
      function onProblem(problem: string | undefined, staysReady = false): void {
        onFailing(source, problem !== undefined);
        problems.set(source, problem && !staysReady ? `${source}: ${problem}` : undefined);
        report();
      }
      return patterns ? consumeVirtualHosts(one, context, onProblem, onFailing) : consumeQueue(one, context, onProblem);
    }),
  ).finally(tasks.stop);
};

/** Reads one queue until the consumer stops, restarting with backoff after any error. */
async function consumeQueue(
  read: ReadQueue & { tallies: Tallies },
  context: PartContext,
  onProblem: (problem: string | undefined, staysReady: boolean) => void,
): Promise<void> {
  const { kind, queue } = read;
  const { configuration, kinds, pool, stop } = context;
  const { rabbitmq, batchSize, batchWait } = configuration;
  const { source } = queue;
  const queueName = realName(rabbitmq, queue.name);
  const surveyor = surveyorOf(rabbitmq, queue, rabbitmq);
  const logger = context.logger.child({ source });
  const laneName = context.lanes.of(kind.name);
  const lane = openLaneAccess(laneName, `consumer: tickets of ${source}`, context);
  const soleReader = needsSendOrder(kind) ? createSoleReader(queue, pool) : undefined;

  /** A team may delete its dead-letter queue or its virtual host. That is reported, but must not make the consumer of all other teams unready. */
  let isDeleted = false;
  const steps = createSteps(`queue ${queueName}`, { ...context, logger }, (problem) => onProblem(problem, isDeleted));
  const { problems, report, fails, succeeds, tryOnce } = steps;
  const stalls = createStallMonitor({ ...context, logger }, { isFailing: () => problems.size > 0 });
  const withFloodLimit = createFloodLimit(kind, context);
  const hazardMonitor = stalls.watch(
    queueName,
    withFloodLimit(
      source,
      createHazardMonitor(read, surveyor, logger, (view) => readersOf(read, rabbitmq, view)),
    ),
  );
  const pass = stalls.watchStoring(await createBatchStore(read, context, { steps, lane, logger }));
  const ownership = kind.sendsBack && createOwnership(read, { ...context, logger }, steps);
  let books: Books | undefined;
  const roomOfLane = async (): Promise<Room> => (await tryOnce('checking the lane', lane.room())) ?? 'closed';
  const isAllowed = async (check: Promise<boolean> | undefined): Promise<boolean> =>
    check === undefined || (await tryOnce('becoming its only reader', check)) === true;

  /** Resolves with true if we may read a dead-letter queue whose hazards allow it, and with false if we have to look again first. */
  async function takeOwnership(connection: BrokerConnection): Promise<boolean> {
    if (!ownership) return true;
    if (!context.isConsuming() || !(await ownership.settle(connection))) return false;
    await unlessAborted(ownership.announce(queueName), stop);
    const { survey, error } = surveyor.last();
    if (survey && !(await ownership.isAlone(survey))) {
      await pause(WATCH_INTERVAL, stop);
      return false;
    }
    if (!survey || error !== undefined || !(await ownership.claim(connection, survey, [queueName]))) return true;
    // The next survey shows whether our claim came first.
    await unlessAborted(surveyor.read(performance.now()), stop);
    return false;
  }

  let reportedAt = -Infinity;
  /**
   * Sends a heartbeat so that retention can proceed. Retention pauses while the queue is not being read, because a stored but
   * unacknowledged message will be redelivered and must still be recognized as a duplicate.
   */
  async function reportReading(): Promise<void> {
    if (!hasRetention(kinds) || performance.now() - reportedAt < heartbeatIntervalOf(kinds)) return;
    reportedAt = performance.now();
    await tryOnce('reporting to retention', noteHeartbeat(pool, { source, at: Date.now() }));
  }

  /** Reads until the lane closes or stays full, a hazard appears, or another reader joins an ordered queue. Leaves no deliveries unacknowledged. */
  async function readWhileOpen(connection: BrokerConnection, outlook: Outlook, works: () => void): Promise<void> {
    const enough = new AbortController();
    const { signal, release } = follow(stop, enough.signal);
    const watch = async () => {
      while (!signal.aborted) {
        if ((await roomOfLane()) === 'closed' || !(await isAllowed(soleReader?.mayContinue(connection, outlook.polls))))
          enough.abort();
        else if (!problems.has('reading') && !problems.has('storing')) await reportReading();
        await pause(WATCH_INTERVAL, signal);
      }
      // Give up our exclusive right to read the queue. We may still be subscribed, but that is safe because the next reader waits for us to leave.
      await soleReader?.release();
    };
    const untilRoom = async () => {
      while (!signal.aborted && (await roomOfLane()) !== 'open') await pause(CHECK_INTERVAL, signal);
      return true;
    };
    const onOpen = () => {
      succeeds('reading');
      works();
    };
    const isStillSafe = async () => {
      const { obstacle, polls } = await unlessAborted(hazardMonitor.look(connection, outlook), stop);
      return !obstacle && polls === outlook.polls && (await takeOwnership(connection));
    };
    const keepLooking = async () => {
      for (;;) {
        await pause(LOOK_INTERVAL, signal);
        if (signal.aborted) return;
        // If a look fails, so does the reader, which reports the error.
        if (!(await isStillSafe().catch(() => true))) enough.abort();
      }
    };
    const watching = watch();
    void keepLooking();
    const inlet = queueInlet(connection, queue.name, {
      ...outlook,
      batchSize,
      batchWait,
      keepsOrder: !!soleReader,
      tally: read.tallies.of(queueName),
      onOpen,
    });
    const store = async (batch: Parameters<typeof pass>[0]) => {
      const [room] = await Promise.all([
        roomOfLane(),
        pass(batch, { source, queueName, virtualHost: ownership?.virtualHost(), books }),
      ]);
      if (room !== 'open' && !(await inTime(untilRoom(), LONGEST_HOLD))) enough.abort();
    };
    try {
      await hazardMonitor.read(connection, outlook, inlet.read({ signal }), store, () => enough.abort());
    } finally {
      enough.abort();
      release();
      await watching;
    }
  }

  async function keepBound(connection: BrokerConnection, closing: AbortSignal): Promise<void> {
    while (queue.binding && !closing.aborted) {
      await declareBindings(connection, topologyOf(queue, connection)).then(
        () => succeeds('binding'),
        (error: unknown) => {
          if (!closing.aborted) fails('binding', error);
        },
      );
      await pause(BIND_INTERVAL, closing);
    }
  }

  let step: Step = 'opening';
  async function session(works: () => void): Promise<void> {
    step = 'opening';
    const connection = await connectTo(queue, rabbitmq, `consumer: ${source}`);
    books = ownership?.openBooks(connection);
    const closing = new AbortController();
    let binding: Promise<void> | undefined;
    try {
      if (queue.binding) await unlessAborted(hazardMonitor.checkBinding(queue.binding.exchange), stop);
      const replication = queue.url === undefined ? rabbitmq.replication : undefined;
      if (queue.binding) await declareTopology(connection, topologyOf(queue, connection), logger, replication);
      binding = keepBound(connection, closing.signal);
      while (!stop.aborted) {
        step = 'opening';
        // Letters can be sent back while we cannot read, and they need to know their virtual host.
        if (context.isConsuming()) await ownership?.settle(connection);
        // This also notices a lost connection or a deleted queue while we are not reading.
        const outlook = await unlessAborted(hazardMonitor.look(connection), stop);
        const { obstacle } = outlook;
        isDeleted = false;
        succeeds('opening');
        if (obstacle?.verdict === 'refuse') fails('checking it', new Error(describeHazard(obstacle)));
        else succeeds('checking it');
        if (obstacle?.verdict === 'wait') succeeds('reading');
        report();
        step = 'reading';
        if (obstacle || (await roomOfLane()) !== 'open') await pause(WATCH_INTERVAL, stop);
        else if (!(await takeOwnership(connection))) await pause(CHECK_INTERVAL, stop);
        else if (await isAllowed(soleReader?.mayBegin(connection))) await readWhileOpen(connection, outlook, works);
        else {
          // Clear any read error now. Another consumer has taken over, so this one may never read again.
          succeeds('reading');
          works();
          await pause(WATCH_INTERVAL, stop);
        }
      }
    } finally {
      closing.abort();
      await books?.close();
      await connection.close();
      await binding;
      await soleReader?.release();
    }
  }

  async function checkForDeletion(error: unknown): Promise<never> {
    const isMissing = replyCodeOf(error) === 404 || (queue.url !== undefined && isRefusedVirtualHost(error));
    // A name that has never worked is more likely a typo.
    if (!isMissing || !ownership) isDeleted = false;
    else isDeleted ||= await unlessAborted(ownership.hasRead(queueName), stop).catch(() => false);
    throw error;
  }

  try {
    await keepRunning((works) => session(works).catch(checkForDeletion), {
      stop,
      onFailure: (error) => fails(step, error),
    });
  } finally {
    await Promise.all([lane.close(), ownership?.leave()]);
  }
}
