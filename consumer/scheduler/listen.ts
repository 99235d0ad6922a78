import { type Share, withRoom } from '../../db/budget.ts';
import { Client } from '../../db/client.ts';
import { TIMEOUTS } from '../../db/pool.ts';
import { applySettings } from '../../db/server-settings.ts';
import { withFormat } from '../../rabbitmq/formats.ts';
import { inTime, unlessAborted } from '../../runtime/abort.ts';
import { responseTimeout } from '../../runtime/response-timeout.ts';
import type { Task } from '../../runtime/tasks.ts';
import { POLL_INTERVAL } from './keeper.ts';
import type { WakeUps } from './wake-ups.ts';

/** Concurrent senders share a notification, and some commit after it. So a lane polls again this many milliseconds after the last one. */
const SECOND_POLL = 50;

/** Receives the wake-ups of `sendIn` and the cancels of `cancelIn`, which have no broker. A run lasts as long as its connection. */
export const listenTask = (url: string, { wakeUp, noteCancel }: WakeUps, share: Share): Task => ({
  name: 'listen',
  interval: POLL_INTERVAL,
  runOnce: (stop) =>
    withRoom(share, async () => {
      const client = new Client({
        connectionString: url,
        application_name: withFormat('consumer wake-ups'),
        connectionTimeoutMillis: responseTimeout(TIMEOUTS.connection),
        keepAlive: true,
        keepAliveInitialDelayMillis: 10_000,
      });
      const timers = new Map<string, NodeJS.Timeout>();
      const onSent = (lane: string) => {
        wakeUp(lane);
        timers.set(lane, timers.get(lane)?.refresh() ?? setTimeout(wakeUp, SECOND_POLL, lane).unref());
      };
      client.on('notification', ({ channel, payload = '' }) =>
        (channel === 'ingestion_sent' ? onSent : noteCancel)(payload),
      );
      const ended = new Promise<void>((resolve) => client.on('end', resolve));
      const listening = client
        .connect()
        .then(() => applySettings(client))
        .then(() => client.query('listen ingestion_canceled; listen ingestion_sent'));
      try {
        await unlessAborted(Promise.all([listening, Promise.race([ended, client.expiry])]), stop);
      } finally {
        // A server that hangs must not delay the shutdown.
        await inTime(client.end(), 100).finally(() => client.connection.stream.destroy());
      }
    }),
});
