// A one-time import of a queue into the destination. Deliveries are acknowledged only after they are stored, so it is safe to interrupt.
import { userInfo } from 'node:os';
import type { Message } from 'amqplib';
import { createDeskBroker } from '../../../apis/web/transport/broker.ts';
import { locateLanes } from '../../../db/destination/configs.ts';
import { noteOwnReading } from '../../../desk/store/seen-queues.ts';
import { readMessages, withLargeBody } from '../../../db/destination/messages/messages.ts';
import { createDestinationPool } from '../../../db/destination/pool.ts';
import { registerPrefix } from '../../../db/destination/prefix.ts';
import { prepareDestination } from '../../../db/destination/prepare.ts';
import { writeAudit } from '../../../db/destination/access/users.ts';
import { type ReceivedMessage, receivedMessageOf, type Incoming } from '../../../messages/incoming.ts';
import { fieldsOf, idOfBytes, parsedOfKept } from '../../../messages/body.ts';
import { hasBroker, type Kinds } from '../../../messages/message-kind.ts';
import { lanesOf } from '../../../messages/lanes.ts';
import type { Arrived } from '../../../messages/message.ts';
import { receivedOf } from '../../../messages/received.ts';
import type { BrokerConnection } from '../../../rabbitmq/connection.ts';
import { isDrained } from '../../../rabbitmq/confirmed-counts.ts';
import { describeHazard } from '../../../rabbitmq/hazards/hazard.ts';
import { readQueue } from '../../../rabbitmq/management.ts';
import { ticketsNow } from '../../../rabbitmq/tickets.ts';
import { follow, pause } from '../../../runtime/abort.ts';
import { ConfigurationError, readConfiguration } from '../../../runtime/configuration.ts';
import { createLogger } from '../../../runtime/logger.ts';
import { databaseSettings, destinationSettings } from '../../../runtime/settings.ts';
import { type Inspection, readCounts } from '../../../rabbitmq/foreign/inspect.ts';
import { OWN_READING_LASTS } from '../../../desk/plan/observer.ts';
import { hashOfQueue } from '../../../rabbitmq/foreign/queue.ts';
import { queueInlet } from '../../../rabbitmq/foreign/reader.ts';
import { incomingOf, receiveAll } from '../store.ts';
import { messageOf } from '../../../desk/frameworks/message.ts';
import { deathOf } from '../../../desk/read/death.ts';
import { deadOf } from '../../../desk/read/identity.ts';
import { withQueue } from './open.ts';
import type { ImportOptions, ImportReport } from './options.ts';
import { holderOf, settleOrigin } from '../../../desk/plan/origin.ts';
import { createBookkeeping } from '../../../desk/read/bookkeeping.ts';
import type { LetterStoreOptions } from '../../../desk/read/delivery.ts';
import { storeLetters } from '../../../desk/read/store.ts';
import { requireAddress } from '../../../db/destination/address.ts';

const BATCH = { batchSize: 200, batchWait: 50 };
/** Idle timeouts in milliseconds. After `QUIET`, check whether the queue is empty. After `STUCK`, fail the import. */
const QUIET = 1_000;
const STUCK = 30_000;

/** Imports the messages currently in the queue. If the import fails, any messages not yet stored remain in the queue. */
export function importQueue(env: NodeJS.ProcessEnv, kinds: Kinds, options: ImportOptions): Promise<ImportReport> {
  const settings = readConfiguration({ ...databaseSettings, ...destinationSettings }, env);
  const logger = createLogger('import-queue', { LOG_LEVEL: 'warn', LOG_FORMAT: 'auto' });
  return withQueue(env, kinds, options, 'import', async (opened) => {
    const { connection, kind, rabbitmq, inspection } = opened;
    const { source } = opened.foreign;
    for (const one of inspection.hazards) logger.warn(describeHazard(one));
    const { queue, as, signal = new AbortController().signal } = options;
    requireAddress(env);
    // Confirming that a queue is empty can return a message to it, which a delivery limit of 0 would drop.
    const mayConfirm = opened.found === 0 && inspection.deliveryLimit !== 0;
    const found = mayConfirm ? (await readCounts(connection, queue)).ready : opened.found;
    await prepareDestination(settings.DESTINATION_DATABASE_URL, kinds, logger, settings.MIGRATE === 'on');
    const pool = createDestinationPool(settings.DESTINATION_DATABASE_URL, { name: 'import-queue', logger, max: 1 });
    const lanes = await locateLanes(pool, lanesOf(kinds)).catch(async (error: unknown) => {
      await pool.end();
      throw error;
    });
    // This only connects for the first ticket, and letters need none.
    const ownBroker = createDeskBroker(rabbitmq, lanes, logger);
    const lane = lanes.of(kind.name);
    const storing: LetterStoreOptions = { kind, source, queueName: queue, pool, retry: (step) => step() };
    const report: ImportReport = { source, found, taken: 0, received: 0, duplicates: 0, ignored: 0, deadAgain: 0 };
    const audit = (action: string, detail: object) =>
      writeAudit(pool, { actor: actorOf(), action, detail: { queue, kind: kind.name, as, source, ...detail } });
    try {
      if (hasBroker(kinds)) await registerPrefix(pool, { prefix: rabbitmq.prefix, previous: '' });
      if (found === 0) return report;
      await noteOwnReading(pool, [hashOfQueue(opened.foreign, queue)], OWN_READING_LASTS);
      if (kind.sendsBack) {
        const { id, marker } = await settleOrigin(pool, connection, holderOf(kind));
        const placeOf = () => ({ marker, survey: opened.survey });
        storing.virtualHost = id;
        storing.books = createBookkeeping({ pool, logger, placeOf })(connection);
      }
      // Log the start, too, so that a killed import still leaves an audit entry.
      await audit('import', { found });
      await readUntil(connection, { ...inspection, queue }, found, signal, async (deliveries, confirm) => {
        const { due = [], ...counts } = await store(deliveries, storing, options);
        await confirm();
        storing.books?.receipts.noteAcknowledgment();
        for (const name of ['received', 'ignored', 'deadAgain'] as const) report[name] += counts[name] ?? 0;
        report.taken += deliveries.length;
        report.duplicates = report.taken - report.received - report.ignored - report.deadAgain;
        options.onProgress?.(report);
        // If this fails, the sweeper publishes the tickets.
        if (due.length > 0)
          await ownBroker.publishAll(ticketsNow(due.map((id) => ({ id, cycle: 0, attempt: 0, lane }))));
      });
      const { received, duplicates, ignored, deadAgain } = report;
      await audit('import_ended', { received, duplicates, ignored, dead_again: deadAgain });
      return report;
    } finally {
      await storing.books?.close();
      await Promise.all([ownBroker.close(), pool.end()]);
    }
  });
}

function actorOf(): string {
  try {
    return `import-queue (${userInfo().username})`;
  } catch {
    // In a container, the current user may have no name.
    return 'import-queue';
  }
}

/** Reads `count` deliveries, plus any that were prefetched. Stops early if another consumer empties the queue. */
async function readUntil(
  connection: BrokerConnection,
  { queue, polls, deliveryLimit, counts: lastCounts }: Inspection & { queue: string },
  count: number,
  stop: AbortSignal,
  take: (deliveries: Message[], confirm: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const enough = new AbortController();
  const { signal, release } = follow(stop, enough.signal);
  let waitsSince = performance.now();
  const watch = async () => {
    for (;;) {
      await pause(QUIET, signal);
      if (signal.aborted) return;
      const waited = performance.now() - waitsSince;
      if (waited < QUIET) continue;
      const counts = await readQueue(connection, queue);
      if (polls ? counts.ready === 0 : isDrained(counts)) return;
      if (waited > STUCK)
        throw new ConfigurationError(
          `Queue ${queue} delivers nothing. Stop its other consumer, which may be the only active one`,
        );
    }
  };
  const watching = watch().finally(() => enough.abort());
  watching.catch(() => undefined);
  try {
    let taken = 0;
    const startsNarrow = deliveryLimit !== undefined;
    const way = { ...BATCH, polls, deliveryLimit, counts: lastCounts, startsNarrow };
    for await (const batch of queueInlet(connection, queue, way).read({ signal })) {
      waitsSince = Infinity;
      taken += batch.size;
      await take(batch.messages(), batch.confirm);
      if (taken >= count) enough.abort();
      waitsSince = performance.now();
    }
  } finally {
    enough.abort();
    release();
  }
  await watching;
}

async function store(
  deliveries: readonly Message[],
  options: LetterStoreOptions,
  { as, errorHeader }: ImportOptions,
): Promise<Partial<ImportReport> & { due?: string[] }> {
  const { kind, pool } = options;
  if (kind.sendsBack) return storeLetters(deliveries, options);
  const incoming = deliveries.map((delivery): Incoming => {
    const one = incomingOf(delivery, kind, options);
    if (as === 'waiting') return one;
    const death = deathOf(messageOf(one.metadata, one.bytes), { errorHeader });
    return { ...one, dead: deadOf(death) };
  });
  const messages = incoming.map((one) => receivedMessageOf(one));
  const receipts = await receiveAll(messages, options);

  // A dead letter may share its key with an existing message but have a different payload. Store both, and let the operator decide whether both run.
  const repeated = as === 'dead' ? receipts.filter(({ status }) => status === 'duplicate') : [];
  const rows = await readMessages(
    pool,
    repeated.map(({ messageId }) => messageId),
  );
  const different: ReceivedMessage[] = [];
  for (const [n, one] of incoming.entries()) {
    const [receipt, message] = [receipts[n], messages[n]];
    const row = receipt?.status === 'duplicate' ? rows.get(receipt.messageId) : undefined;
    const stored = row && payloadOf(await withLargeBody(pool, row));
    if (message && stored !== undefined && stored !== payloadOf(message))
      different.push(receivedMessageOf({ ...one, key: JSON.stringify([one.key, idOfBytes(one.bytes)]) }));
  }
  receipts.push(...(await receiveAll(different, options)));
  return {
    due: receipts.flatMap(({ messageId, needsTicket }) => (needsTicket ? messageId : [])),
    received: receipts.filter(({ status }) => status === 'new').length,
    ignored: receipts.filter(({ status }) => status === 'ignored').length,
  };
}

/** Returns undefined if retention has already deleted the body. */
function payloadOf({ messageId, body }: Arrived): string | undefined {
  const bytes = body();
  const parsed = bytes && parsedOfKept(messageId, bytes);
  return bytes && JSON.stringify([fieldsOf(parsed).data, receivedOf(parsed)?.bytes]);
}
