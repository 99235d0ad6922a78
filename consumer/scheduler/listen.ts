import { type Share, withRoom } from '../../db/budget.ts';
import { Client } from '../../db/client.ts';
import { TIMEOUTS } from '../../db/pool.ts';
import { applySettings, isShared } from '../../db/session.ts';
import { inTime, unlessAborted } from '../../runtime/abort.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import type { Task } from '../../runtime/tasks.ts';
import { POLL_INTERVAL } from './keeper.ts';
import type { WakeUps } from './wake-ups.ts';

/** With the smallest budget, and in a shared session, we cannot listen. Lanes then find their work when they next check for it. */
const NEVER = { nextIn: Infinity };

/** Receives the wake-ups of `sendIn` and the cancels of `cancelIn`, which have no broker. A run lasts as long as its connection. */
export const listenTask = (url: string, wakeUps: WakeUps, share: Share): Task => ({
  name: 'listen',
  interval: POLL_INTERVAL,
  runOnce: async (stop) =>
    share.limits[0].max === 0 ? NEVER : withRoom(share, () => receive(url, wakeUps, share, stop)),
});

async function receive(url: string, wakeUps: WakeUps, share: Share, stop: AbortSignal) {
  const { wakeUp, noteCancel } = wakeUps;
  const client = new Client({
    connectionString: url,
    application_name: 'consumer wake-ups',
    connectionTimeoutMillis: responseTimeout(TIMEOUTS.connection),
    keepAlive: true,
    keepAliveInitialDelayMillis: 10_000,
  });
  client.on('notification', ({ channel, payload = '' }) =>
    (channel === 'ingestion_sent' ? wakeUp : noteCancel)(payload),
  );
  const ended = new Promise<void>((resolve) => client.on('end', resolve));
  async function listen() {
    await client.connect();
    await share.budget.connections.inspect(client, url);
    if (isShared(client) || share.limits[0].max === 0) return NEVER;
    await applySettings(client);
    await client.query('listen ingestion_canceled; listen ingestion_sent');
    wakeUps.isListening = !stop.aborted;
    return Promise.race([ended, client.expiry]);
  }
  try {
    return await unlessAborted(listen(), stop);
  } finally {
    wakeUps.isListening = false;
    // A server that hangs must not delay the shutdown.
    await inTime(client.end(), 100).finally(() => client.connection.stream.destroy());
  }
}
