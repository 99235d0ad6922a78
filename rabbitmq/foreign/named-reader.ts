// Reads one queue that the config names, for a kind with `from` or for the desk. The caller's `Receiver` stores the deliveries.
import type { Message } from 'amqplib';
import type { Batch } from '../../messages/inlet.ts';
import { follow, inTime, pause, unlessAborted } from '../../runtime/abort.ts';
import { keepRunning } from '../../runtime/keep-running.ts';
import type { Logger } from '../../runtime/logger.ts';
import { type BrokerConnection, replyCodeOf } from '../connection.ts';
import { declareBindings, declareTopology } from '../declare.ts';
import { describeHazard } from '../hazards/hazard.ts';
import type { Surveyor } from '../survey.ts';
import { realName } from '../topology.ts';
import { isRefusedVirtualHost } from '../virtual-hosts.ts';
import type { ReaderContext } from './context.ts';
import type { HazardMonitor, Outlook } from './hazard-monitor.ts';
import { surveyorOf } from './inspect.ts';
import { topologyOf } from './queue.ts';
import { connectTo, queueInlet } from './reader.ts';
import type { ReportProblem } from './readiness.ts';
import { createStallMonitor } from './stalls.ts';
import { createSteps, type Step, type Steps } from './steps.ts';
import type { TalliedQueue } from './tally.ts';

/** How long to reuse a check of the lane, in milliseconds. */
export const CHECK_INTERVAL = 50;
/** How often to check whether the lane was paused or has reopened, in milliseconds. */
export const WATCH_INTERVAL = 500;
/** How often to look for new hazards while we read, in milliseconds. */
const LOOK_INTERVAL = 2_000;
/** How often to redeclare our bindings, in milliseconds. Bindings are lost if the exchange is deleted and recreated. */
const BIND_INTERVAL = 5_000;
/** How long to keep deliveries unacknowledged while the lane is full, in milliseconds. Must stay below the broker's `consumer_timeout`. */
const LONGEST_HOLD = 10_000;

/** `closed` means that the lane is paused, or that the consumer is waiting for a server. */
export type Room = 'open' | 'full' | 'closed';

/** The reader passes these to the function that creates its receiver. */
export interface ReaderTools {
  queueName: string;
  logger: Logger;
  steps: Steps;
  surveyor: Surveyor;
}

/** A receiver stores the deliveries of a queue, and decides when this consumer may read it. */
export interface Receiver {
  hazardMonitor: HazardMonitor;
  /** Set if the deliveries must be stored in the order of the queue. */
  keepsOrder?: boolean;
  /** Rejects if a server is unavailable. */
  room(): Promise<Room>;
  /** Stores the batch, and acknowledges it. */
  store(batch: Batch<Message>): Promise<void>;
  /** Tells retention that the queue is being read. Returns undefined if no heartbeat is due. */
  heartbeat(): Promise<void> | undefined;

  onConnected?(connection: BrokerConnection): void;
  /** Called before a connection is closed. Must not reject. */
  onClosing?(): Promise<void>;
  /** Called before each inspection of a queue that we are not reading, even while the lane is closed. */
  beforeLook?(connection: BrokerConnection): Promise<void>;
  /** Called before each read. `taken` means that another of our consumers reads the queue, which is not an error. */
  mayBegin(connection: BrokerConnection): Promise<'yes' | 'ask again' | 'taken'>;
  /** Called during a read, each time we check the lane. The read ends if this resolves with false. Must not reject. */
  renewClaim?(connection: BrokerConnection, polls: boolean): Promise<boolean>;
  /** Called during a read, each time we have found no hazard. The read ends if this resolves with false. */
  isStillOurs?(connection: BrokerConnection): Promise<boolean>;
  /** Called after each read, and after a connection has been closed. Must not reject. */
  releaseClaim?(): Promise<void>;
  /** Called if the queue or its virtual host is missing. If this resolves with true, the consumer stays ready. */
  wasDeleted?(): Promise<boolean>;
  /** Called once, when the consumer stops. */
  close(): Promise<void>;
}

/** Reads the queue until the consumer stops, and restarts with backoff after any error. */
export async function readNamedQueue(
  read: TalliedQueue,
  context: ReaderContext,
  onProblem: ReportProblem,
  createReceiver: (tools: ReaderTools) => Receiver,
): Promise<void> {
  const { queue } = read;
  const { stop } = context;
  const { rabbitmq, batchSize, batchWait } = context.configuration;
  const queueName = realName(rabbitmq, queue.name);
  const logger = context.logger.child({ source: queue.source });

  let isDeleted = false;
  const steps = createSteps(`queue ${queueName}`, { ...context, logger }, (problem) => onProblem(problem, isDeleted));
  const { problems, report, fails, succeeds, tryOnce } = steps;
  const receiver = createReceiver({ queueName, logger, steps, surveyor: surveyorOf(rabbitmq, queue, rabbitmq) });
  const stalls = createStallMonitor({ ...context, logger }, { isFailing: () => problems.size > 0 });
  const hazardMonitor = stalls.watch(queueName, receiver.hazardMonitor);
  const roomOfLane = async (): Promise<Room> => (await tryOnce('checking the lane', receiver.room())) ?? 'closed';

  async function sendHeartbeat(): Promise<void> {
    if (problems.has('reading') || problems.has('storing')) return;
    const sending = receiver.heartbeat();
    if (sending) await tryOnce('reporting to retention', sending);
  }

  /** Reads until the lane closes or stays full, a hazard appears, or the receiver loses its claim. Leaves no deliveries unacknowledged. */
  async function readWhileOpen(connection: BrokerConnection, outlook: Outlook, works: () => void): Promise<void> {
    const enough = new AbortController();
    const { signal, release } = follow(stop, enough.signal);
    const watch = async () => {
      while (!signal.aborted) {
        const isClosed = (await roomOfLane()) === 'closed';
        if (isClosed || (await receiver.renewClaim?.(connection, outlook.polls)) === false) enough.abort();
        else await sendHeartbeat();
        await pause(WATCH_INTERVAL, signal);
      }
      // We may still be subscribed, but that is safe, because the next reader waits for us to leave.
      await receiver.releaseClaim?.();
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
      return !obstacle && polls === outlook.polls && (await receiver.isStillOurs?.(connection)) !== false;
    };
    const keepLooking = async () => {
      for (;;) {
        await pause(LOOK_INTERVAL, signal);
        if (signal.aborted) return;
        // If an inspection fails, so does the reader, which reports the error.
        if (!(await isStillSafe().catch(() => true))) enough.abort();
      }
    };
    const watching = watch();
    void keepLooking();
    const inlet = queueInlet(connection, queue.name, {
      ...outlook,
      batchSize,
      batchWait,
      keepsOrder: receiver.keepsOrder === true,
      tally: read.tallies.of(queueName),
      onOpen,
    });
    const store = async (batch: Batch<Message>) => {
      const [room] = await Promise.all([roomOfLane(), stalls.watchStoring(queueName, receiver.store(batch))]);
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

  async function readIfAllowed(connection: BrokerConnection, outlook: Outlook, works: () => void): Promise<void> {
    const answer = await receiver.mayBegin(connection);
    if (answer === 'yes') await readWhileOpen(connection, outlook, works);
    else if (answer === 'ask again') await pause(CHECK_INTERVAL, stop);
    else {
      // Clear any read error now. Another consumer has taken over, so this one may never read again.
      succeeds('reading');
      works();
      await pause(WATCH_INTERVAL, stop);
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
    const connection = await connectTo(queue, rabbitmq, `consumer: ${queue.source}`);
    receiver.onConnected?.(connection);
    const closing = new AbortController();
    let binding: Promise<void> | undefined;
    try {
      if (queue.binding) await unlessAborted(hazardMonitor.checkBinding(queue.binding.exchange), stop);
      const replication = queue.url === undefined ? rabbitmq.replication : undefined;
      if (queue.binding) await declareTopology(connection, topologyOf(queue, connection), logger, replication);
      binding = keepBound(connection, closing.signal);
      while (!stop.aborted) {
        step = 'opening';
        await receiver.beforeLook?.(connection);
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
        else await readIfAllowed(connection, outlook, works);
      }
    } finally {
      closing.abort();
      await receiver.onClosing?.();
      await connection.close();
      await binding;
      await receiver.releaseClaim?.();
    }
  }

  async function checkForDeletion(error: unknown): Promise<never> {
    const isMissing = replyCodeOf(error) === 404 || (queue.url !== undefined && isRefusedVirtualHost(error));
    if (!isMissing || !receiver.wasDeleted) isDeleted = false;
    else isDeleted ||= await unlessAborted(receiver.wasDeleted(), stop).catch(() => false);
    throw error;
  }

  try {
    await keepRunning((works) => session(works).catch(checkForDeletion), {
      stop,
      onFailure: (error) => fails(step, error),
    });
  } finally {
    await receiver.close();
  }
}
