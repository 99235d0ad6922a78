import type pg from 'pg';
import { NO_DESK_URL } from '../apis/web/notifications/notifier.ts';
import { type ConfiguredChannel, faultsOfCredentials } from '../messages/channels.ts';
import { readChannels } from '../db/destination/notifications/outbox.ts';
import type { Report } from './finding.ts';

/** Validates each channel's URL and secret without sending a notification. */
export function checkChannelSettings(
  report: Report,
  channels: readonly ConfiguredChannel[],
  deskUrl: string | undefined,
): void {
  const faults = channels.flatMap(faultsOfCredentials);
  for (const fault of faults) report.problem('channels', `the web process cannot start: ${fault}`);
  if (faults.length === 0)
    report.ok(
      'channels',
      `they go to ${channels.map(({ name }) => name).join(', ')}; order-ingestion notify test tries that`,
    );
  if (deskUrl === undefined) report.warning('links', NO_DESK_URL);
}

/** Reports channels whose most recent notification failed. */
export async function checkDeliveries(
  report: Report,
  client: pg.Client,
  channels: readonly ConfiguredChannel[],
): Promise<void> {
  if (channels.length === 0) return;
  for (const { name, problem, waiting } of await readChannels(client)) {
    if (problem === null || !channels.some((channel) => channel.name === name)) continue;
    if (waiting === 0) report.warning('notifications', `the last notification for ${name} was dropped: ${problem}`);
    else
      report.problem('notifications', `notifications for ${name} are not delivered (${waiting} waiting): ${problem}`);
  }
}
